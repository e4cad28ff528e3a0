//! Resolves names, and orders their addresses for a race.

use std::net::SocketAddr;

use rove_client_core::error::Outage;

use crate::Error;

/// Returns the addresses of `at` (`host:port`), in the order of the attempts.
pub(super) async fn resolve(at: &str) -> Result<Vec<SocketAddr>, Error> {
    let found = tokio::net::lookup_host(at).await.map(interleaved);
    found.map_err(|error| Outage::name_not_resolved(at, &error.to_string()).into())
}

/// Lets the families alternate, beginning with the system's choice (RFC 8305, section 4). So many
/// addresses of a broken family neither delay the other one, nor push it out of a limited list.
pub(super) fn interleaved(addresses: impl IntoIterator<Item = SocketAddr>) -> Vec<SocketAddr> {
    let mut addresses = addresses.into_iter().peekable();
    let prefers_ipv6 = addresses.peek().is_some_and(SocketAddr::is_ipv6);
    let (preferred, others): (Vec<_>, Vec<_>) = addresses.partition(|address| address.is_ipv6() == prefers_ipv6);
    let mut others = others.into_iter();
    let mut ordered = Vec::new();
    for address in preferred {
        ordered.push(address);
        ordered.extend(others.next());
    }
    ordered.extend(others);
    ordered
}

#[cfg(test)]
mod tests {
    use std::net::{Ipv4Addr, Ipv6Addr};

    use super::*;
    use crate::net::routes::Routes;

    /// Returns addresses whose ports are their positions. Each digit is a family.
    fn found(families: &str) -> Vec<SocketAddr> {
        let address = |(family, port)| match family {
            '4' => SocketAddr::from((Ipv4Addr::LOCALHOST, port)),
            _ => SocketAddr::from((Ipv6Addr::LOCALHOST, port)),
        };
        families.chars().zip(0..).map(address).collect()
    }

    #[test]
    fn the_families_alternate_and_keep_their_order() {
        let cases: [(&str, &[u16]); 4] =
            [("", &[]), ("66", &[0, 1]), ("666644", &[0, 4, 1, 5, 2, 3]), ("46664", &[0, 1, 4, 2, 3])];
        for (families, order) in cases {
            assert_eq!(interleaved(found(families)).iter().map(SocketAddr::port).collect::<Vec<_>>(), order);
        }
    }

    #[test]
    fn probes_reach_ipv4_behind_many_addresses_of_ipv6() {
        let routes = Routes::new();
        routes.resolved("chat:1", &interleaved(found("666666664")));
        assert!(routes.addresses("chat:1").unwrap().iter().any(SocketAddr::is_ipv4));
    }
}
