//! Decides which IP addresses a URL supplied by a user may lead to.

use std::net::IpAddr;

use ipnet::IpNet;
use rove_protocol::address::is_public;

/// An entry of `allow` that is neither a network nor a host name.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{0:?} is neither a network such as 10.1.0.0/16 nor a host such as push.example.internal")]
pub(crate) struct AllowedError(String);

/// Non-public networks and hosts that the operator allows.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct Allowed {
    networks: Vec<IpNet>,
    hosts: Vec<String>,
}

impl Allowed {
    /// Parses the entries: `10.1.0.0/16`, `fd00::/8`, `10.1.2.3`, or `push.example.internal`.
    pub(crate) fn parse<S: AsRef<str>>(entries: &[S]) -> Result<Self, AllowedError> {
        let mut allowed = Self::default();
        for entry in entries {
            let entry = entry.as_ref();
            if let Ok(network) = entry.parse().or_else(|_| entry.parse::<IpAddr>().map(IpNet::from)) {
                allowed.networks.push(network);
            } else if entry.contains(|c: char| c.is_ascii_alphabetic()) && !entry.contains([' ', ':', '/']) {
                allowed.hosts.push(entry.to_ascii_lowercase());
            } else {
                return Err(AllowedError(entry.to_owned()));
            }
        }
        Ok(allowed)
    }

    /// Returns whether `host` is allowed at every address.
    pub(crate) fn names(&self, host: &str) -> bool {
        self.hosts.iter().any(|name| name == host)
    }

    /// Returns whether a connection to `host` at `address` is allowed.
    pub(crate) fn permits(&self, host: &str, address: IpAddr) -> bool {
        let within = |network: &IpNet| network.contains(&address);
        is_public(address) || self.names(host) || self.networks.iter().any(within)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_operator_can_allow_networks_and_hosts() {
        let allowed = Allowed::parse(&["127.0.0.0/8", "10.1.2.3", "fd00::/8", "Push.Example.internal"]).unwrap();
        let permits = |host: &str, address: &str| allowed.permits(host, address.parse().unwrap());
        assert!(permits("a", "127.3.2.1") && permits("a", "10.1.2.3") && permits("a", "fd01::1"));
        assert!(permits("push.example.internal", "192.168.0.1") && permits("a", "1.1.1.1"));
        assert!(!permits("a", "192.168.0.1") && !permits("a", "10.1.2.4") && !permits("a", "::1"));
        assert!(!permits("a.push.example.internal", "192.168.0.1"));
        for entry in ["10.0.0.0/33", "10.0.0.0/x", "", "10.0.0", "a b", "example.org/8", "https://example.org"] {
            assert!(Allowed::parse(&[entry]).is_err(), "{entry}");
        }
        let everything = Allowed::parse(&["0.0.0.0/0"]).unwrap();
        assert!(everything.permits("a", "10.0.0.1".parse().unwrap()));
    }
}
