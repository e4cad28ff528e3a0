//! The address of a server: `https://host[:port]`, `http://` on this computer, or `rove://…`.

use rove_client_core::connection::address::{self, Address, authority, canonical};
use rove_client_core::error::Error;

#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Origin {
    /// A URL in the form of a browser's `location.origin`, or an address with `rove://`.
    pub(crate) server: String,
    is_plain: bool,
    /// The first node, as `host:port`.
    pub(crate) node: String,
    others: Vec<String>,
}

impl Origin {
    pub(crate) fn parse(text: &str) -> Result<Self, Error> {
        let url = rove_text::unquote(text).to_ascii_lowercase();
        if let Some(rest) = url.strip_prefix("http://") {
            let (host, port) = address::node(rest.trim_end_matches('/'), 80)?;
            if !is_loopback(host) {
                return Err(Error::Address("http:// works only with localhost".to_owned()));
            }
            return Ok(Self::of_url(true, authority(host, port)));
        }
        let server = canonical(text)?;
        let Address { host, port, others, query } = Address::parse(&server)?;
        let node = authority(host, port);
        if url.starts_with("https://") && others.is_empty() && query.is_empty() {
            return Ok(Self::of_url(false, node));
        }
        Ok(Self { server, is_plain: false, node, others })
    }

    fn of_url(is_plain: bool, node: String) -> Self {
        let origin = Self { server: String::new(), is_plain, node, others: Vec::new() };
        Self { server: origin.of(&origin.node), ..origin }
    }

    /// Returns the nodes that the address names.
    pub(crate) fn nodes(&self) -> Vec<String> {
        [std::slice::from_ref(&self.node), &self.others].concat()
    }

    /// Returns the server for join links. A browser does not trust the certificate of a server that
    /// it reaches without TLS, so such links have `http://` too.
    pub(crate) fn of_links(&self) -> &str {
        if self.is_plain { &self.server } else { &self.node }
    }

    /// Returns the URL of the web chat.
    pub(crate) fn of_page(&self) -> String {
        self.of(&self.node)
    }

    /// Returns the URL of a node of the cluster. Secrets never leave this computer without TLS.
    pub(crate) fn of(&self, node: &str) -> String {
        let is_plain = self.is_plain && address::node(node, 80).is_ok_and(|(host, _)| is_loopback(host));
        let (scheme, default_port) = if is_plain { ("http://", ":80") } else { ("https://", ":443") };
        [scheme, node.strip_suffix(default_port).unwrap_or(node)].concat()
    }
}

fn is_loopback(host: &str) -> bool {
    ["localhost", "127.0.0.1", "::1"].contains(&host)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_url_gets_the_port_of_its_scheme() {
        for (url, node, origin) in [
            ("https://Chat.example/", "chat.example:443", "https://chat.example"),
            ("https://[::1]", "[::1]:443", "https://[::1]"),
            ("http://localhost:7683", "localhost:7683", "http://localhost:7683"),
            ("rove://a,b:1?pin=X", "a:7683", "rove://a:7683,b:1?pin=X"),
            (" Rove://A?PIN=X=\r\n", "a:7683", "rove://a:7683?pin=X"),
            ("chat.example:1", "chat.example:1", "rove://chat.example:1"),
            ("https://a/?pin=X", "a:443", "rove://a:443?pin=X"),
            (" HTTPS://a:1/#/chats ", "a:1", "https://a:1"),
        ] {
            let parsed = Origin::parse(url).unwrap();
            assert_eq!((parsed.node.as_str(), parsed.server.as_str()), (node, origin));
        }
    }

    #[test]
    fn other_urls_are_rejected() {
        let hosts = ["", "a:0", "a:65536", "a:", "a/b", "u@a", "::1", "[::1"].map(|host| format!("https://{host}"));
        for url in hosts.iter().map(String::as_str).chain(["ws://a", "http://a", "http://localhost.example"]) {
            assert!(Origin::parse(url).is_err(), "{url}");
        }
    }

    #[test]
    fn a_node_on_another_computer_needs_tls() {
        let origin = Origin::parse("http://localhost:1").unwrap();
        assert_eq!(origin.of("127.0.0.1:2"), "http://127.0.0.1:2");
        assert_eq!(origin.of("10.0.0.1:2"), "https://10.0.0.1:2");
    }
}
