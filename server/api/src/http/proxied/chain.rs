//! Finds the client in `X-Forwarded-For`.
//!
//! Each proxy appends the address of its peer. So the list is read from the right, and only as long
//! as a named proxy has written the entry. The client can write all entries before its own.
//! `Forwarded` and `X-Real-IP` never count: a proxy that does not set them passes the client's on.

use std::net::{IpAddr, Ipv4Addr, SocketAddr};

use http::HeaderMap;
use rove_server_node::limits::Network;

pub(super) const FORWARDED_FOR: &str = "x-forwarded-for";

/// The sender of a request that a named proxy has forwarded.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Sender {
    /// The address for logs: that of the client, or else of the last known proxy.
    pub(super) address: IpAddr,
    /// The address for limits. It is on loopback only if the client is on this machine.
    pub(super) counted_as: IpAddr,
}

pub(super) fn sender(proxy: IpAddr, fields: &HeaderMap, is_proxy: impl Fn(IpAddr) -> bool) -> Sender {
    let is_local = |address| Network::of(address).is_local();
    let mut address = proxy.to_canonical();
    let mut is_local_client = false;
    let mut has_local_path = true;
    for next in from_the_right(fields) {
        has_local_path &= is_local(address);
        // A proxy on loopback that names itself may have got the request from a further one there.
        is_local_client = has_local_path && next != address;
        address = next;
        if !is_proxy(address) {
            break;
        }
    }
    let is_stranger = is_local(address) && !is_local_client;
    Sender { address, counted_as: if is_stranger { Ipv4Addr::UNSPECIFIED.into() } else { address } }
}

/// Returns the entries of all fields, from the last one to the first that is no address.
pub(super) fn from_the_right(fields: &HeaderMap) -> impl Iterator<Item = IpAddr> {
    // Split as bytes, so that a client cannot make the proxy's entry unreadable.
    let lists = fields.get_all(FORWARDED_FOR).into_iter().rev();
    lists.flat_map(|list| list.as_bytes().rsplit(|byte| *byte == b',')).map_while(parse)
}

fn parse(entry: &[u8]) -> Option<IpAddr> {
    let text = std::str::from_utf8(entry).ok()?.trim();
    // A link-local address may have a zone.
    let bare = text.trim_matches(['[', ']']).split('%').next()?;
    let address = bare.parse::<IpAddr>().or_else(|_| text.parse::<SocketAddr>().map(|it| it.ip()));
    address.ok().map(|address| address.to_canonical()).filter(|address| !address.is_unspecified())
}

#[cfg(test)]
mod tests {
    use http::HeaderValue;

    use super::*;

    fn found(proxy: &str, lists: &[&[u8]]) -> [String; 2] {
        let mut fields = HeaderMap::new();
        fields.insert("forwarded", HeaderValue::from_static("for=192.0.2.66"));
        fields.insert("x-real-ip", HeaderValue::from_static("192.0.2.66"));
        for list in lists {
            fields.append(FORWARDED_FOR, HeaderValue::from_bytes(list).unwrap());
        }
        let is_proxy = |address: IpAddr| ["127.0.0.1", "::1", "10.0.0.9"].contains(&address.to_string().as_str());
        let Sender { address, counted_as } = sender(proxy.parse().unwrap(), &fields, is_proxy);
        [address, counted_as].map(|address| address.to_string())
    }

    #[test]
    fn no_field_of_a_client_changes_its_forwarded_address() {
        let v4 = ["192.0.2.7", "192.0.2.7:4711", "::ffff:192.0.2.7", "[::ffff:c000:207]:1"].map(|it| (it, "192.0.2.7"));
        let v6 = ["2001:DB8::7", "[2001:db8::7]", "[2001:db8::7]:1", "2001:db8::7%eth0"].map(|it| (it, "2001:db8::7"));
        let claims: [&[u8]; 6] = [b"", b"192.0.2.66", b"127.0.0.1", b"192.0.2.66, 10.0.0.9,", b"\"[%", b"\xff"];
        for (written, client) in v4.into_iter().chain(v6) {
            for claim in claims {
                let entries = [claim, written.as_bytes(), b"10.0.0.9:80", b"\t::ffff:127.0.0.1"];
                // Chains of one to three proxies, in fields of one to four entries.
                for (length, in_field) in (2..=4).flat_map(|length| (1..=4).map(move |count| (length, count))) {
                    let lists: Vec<_> = entries[..length].chunks(in_field).map(|it| it.join(&b", "[..])).collect();
                    let lists: Vec<_> = lists.iter().map(Vec::as_slice).collect();
                    assert_eq!(found("::ffff:127.0.0.1", &lists), [client; 2], "{lists:?}");
                }
            }
        }
    }

    #[test]
    fn a_stranger_behind_a_proxy_never_counts_as_this_machine() {
        assert_eq!(found("::1", &[]), ["::1", "0.0.0.0"]);
        for (proxy, list, expected) in [
            ("127.0.0.1", "192.0.2.66, unknown", ["127.0.0.1", "0.0.0.0"]),
            ("127.0.0.1", "192.0.2.66,", ["127.0.0.1", "0.0.0.0"]),
            ("127.0.0.1", "127.0.0.1", ["127.0.0.1", "0.0.0.0"]),
            ("127.0.0.1", "127.0.0.2, 10.0.0.9", ["127.0.0.2", "0.0.0.0"]),
            ("10.0.0.9", "::1", ["::1", "0.0.0.0"]),
            ("10.0.0.9", "::", ["10.0.0.9"; 2]),
            ("127.0.0.1", "127.0.0.2", ["127.0.0.2"; 2]),
        ] {
            assert_eq!(found(proxy, &[list.as_bytes()]), expected, "{proxy}: {list}");
        }
    }
}
