//! The addresses under which a node tells others to reach it.

use std::net::SocketAddr;

/// The advice for an address with a path. Links and the addresses of nodes have no place for one.
pub const NO_SUB_PATH: &str = "Rove cannot run under a sub-path; give it a host name or a port of its own";

/// Returns whether an address, with or without a scheme, continues after a slash.
pub fn has_path(text: &str) -> bool {
    text.split_once("://").map_or(text, |(_, rest)| rest).trim_end_matches('/').contains('/')
}

/// Returns a host name or address at which clients can reach `listen`, as far as this machine
/// knows.
pub fn reachable(listen: SocketAddr) -> String {
    if listen.ip().is_unspecified() {
        rove_server_node::tls::host_name().unwrap_or_else(|| "localhost".to_owned())
    } else {
        listen.ip().to_string()
    }
}

/// Formats `host:port`, with brackets around an IPv6 address.
pub fn authority(host: &str, port: u16) -> String {
    if host.contains(':') { format!("[{host}]:{port}") } else { format!("{host}:{port}") }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn addresses_are_formatted_for_urls() {
        assert_eq!(authority("::1", 5), "[::1]:5");
        assert_eq!(authority("chat.example", 5), "chat.example:5");
        assert_eq!(reachable("127.0.0.1:5".parse().unwrap()), "127.0.0.1");
    }
}
