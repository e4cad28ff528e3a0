//! Decides which IP addresses a URL from a stranger may lead to: the URL of a push service on a
//! server, and that of a web page in a client.

use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};

/// IPv4 networks that are not public (IANA's registry of special-purpose addresses).
const NOT_PUBLIC_V4: [(Ipv4Addr, u8); 15] = [
    (Ipv4Addr::UNSPECIFIED, 8),           // This network
    (Ipv4Addr::new(10, 0, 0, 0), 8),      // Private
    (Ipv4Addr::new(100, 64, 0, 0), 10),   // Behind a carrier's NAT
    (Ipv4Addr::new(127, 0, 0, 0), 8),     // Loopback
    (Ipv4Addr::new(169, 254, 0, 0), 16),  // Link-local, and metadata of clouds with credentials
    (Ipv4Addr::new(172, 16, 0, 0), 12),   // Private
    (Ipv4Addr::new(192, 0, 0, 0), 24),    // Protocol assignments
    (Ipv4Addr::new(192, 0, 2, 0), 24),    // Documentation
    (Ipv4Addr::new(192, 88, 99, 0), 24),  // Relays of 6to4
    (Ipv4Addr::new(192, 168, 0, 0), 16),  // Private
    (Ipv4Addr::new(198, 18, 0, 0), 15),   // Benchmarks
    (Ipv4Addr::new(198, 51, 100, 0), 24), // Documentation
    (Ipv4Addr::new(203, 0, 113, 0), 24),  // Documentation
    (Ipv4Addr::new(224, 0, 0, 0), 4),     // Multicast
    (Ipv4Addr::new(240, 0, 0, 0), 4),     // Reserved, and broadcast
];

/// The IPv6 range for global unicast. Loopback, link-local, unique-local, multicast, IPv4-mapped
/// and NAT64 addresses are outside.
const GLOBAL_V6: (Ipv6Addr, u8) = (Ipv6Addr::new(0x2000, 0, 0, 0, 0, 0, 0, 0), 3);
/// Networks inside [`GLOBAL_V6`] that are not public.
const NOT_PUBLIC_V6: [(Ipv6Addr, u8); 4] = [
    (Ipv6Addr::new(0x2001, 0, 0, 0, 0, 0, 0, 0), 23), // Protocol assignments, including Teredo
    (Ipv6Addr::new(0x2001, 0xdb8, 0, 0, 0, 0, 0, 0), 32), // Documentation
    (Ipv6Addr::new(0x2002, 0, 0, 0, 0, 0, 0, 0), 16), // 6to4: any IPv4 address may be inside
    (Ipv6Addr::new(0x3fff, 0, 0, 0, 0, 0, 0, 0), 20), // Documentation
];

/// Returns whether an address is in the network with this prefix length.
pub fn is_within(address: IpAddr, (network, prefix): (impl Into<IpAddr>, u8)) -> bool {
    let equal_bits = match (address, network.into()) {
        (IpAddr::V4(address), IpAddr::V4(network)) => (address.to_bits() ^ network.to_bits()).leading_zeros(),
        (IpAddr::V6(address), IpAddr::V6(network)) => (address.to_bits() ^ network.to_bits()).leading_zeros(),
        _ => return false,
    };
    equal_bits >= u32::from(prefix)
}

/// Returns whether an address belongs to the public internet.
pub fn is_public(address: IpAddr) -> bool {
    match address {
        IpAddr::V4(_) => !NOT_PUBLIC_V4.into_iter().any(|network| is_within(address, network)),
        IpAddr::V6(_) => {
            is_within(address, GLOBAL_V6) && !NOT_PUBLIC_V6.into_iter().any(|network| is_within(address, network))
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_addresses_of_the_public_internet_are_public() {
        for address in ["1.1.1.1", "9.255.255.255", "100.63.0.1", "100.128.0.1", "172.32.0.1", "17.188.1.1"] {
            assert!(is_public(address.parse().unwrap()), "{address}");
        }
        for address in ["2606:4700::1111", "2a00:1450:4001::200e", "2620:149:208::1"] {
            assert!(is_public(address.parse().unwrap()), "{address}");
        }
        for address in [
            "0.0.0.0",
            "0.1.2.3",
            "10.0.0.1",
            "100.64.0.1",
            "100.127.255.255",
            "127.0.0.1",
            "127.9.9.9",
            "169.254.169.254",
            "172.16.0.1",
            "172.31.255.255",
            "192.0.0.8",
            "192.0.2.1",
            "192.168.1.1",
            "198.19.0.1",
            "198.51.100.1",
            "203.0.113.9",
            "224.0.0.1",
            "240.0.0.1",
            "255.255.255.255",
            "::",
            "::1",
            "::ffff:1.1.1.1",
            "::ffff:127.0.0.1",
            "::7f00:1",
            "64:ff9b::7f00:1",
            "64:ff9b:1::1",
            "100::1",
            "2001::1",
            "2001:db8::1",
            "2002:7f00:1::",
            "3fff::1",
            "5f00::1",
            "fc00::1",
            "fd12::1",
            "fe80::1",
            "fec0::1",
            "ff02::1",
        ] {
            assert!(!is_public(address.parse().unwrap()), "{address}");
        }
    }
}
