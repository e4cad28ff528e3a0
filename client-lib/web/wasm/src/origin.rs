//! The address of a server: `https://host[:port]`, `http://` on this computer, or `rove://…`.

use rove_client_core::address::{Address, authority, node};
use rove_client_core::error::Error;

#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Origin {
    /// A URL in the form of a browser's `location.origin`, or the `rove://` address as it was
    /// given.
    pub(crate) server: String,
    is_plain: bool,
    /// The first node, as `host:port`.
    pub(crate) place: String,
    others: Vec<String>,
}

impl Origin {
    pub(crate) fn parse(text: &str) -> Result<Self, Error> {
        let invalid = |why: &str| Err(Error::Address(why.to_owned()));
        let url = text.strip_suffix('/').unwrap_or(text).to_ascii_lowercase();
        let (is_plain, (host, port)) = match (url.strip_prefix("https://"), url.strip_prefix("http://")) {
            (Some(rest), _) => (false, node(rest, 443)?),
            (_, Some(rest)) => (true, node(rest, 80)?),
            _ if text.starts_with("rove://") => {
                let Address { host, port, others, .. } = Address::parse(text)?;
                return Ok(Self { server: text.to_owned(), is_plain: false, place: authority(host, port), others });
            }
            _ => return invalid("it does not begin with https:// or rove://"),
        };
        if is_plain && !is_loopback(host) {
            return invalid("http:// works only with localhost");
        }
        let origin = Self { server: String::new(), is_plain, place: authority(host, port), others: Vec::new() };
        Ok(Self { server: origin.of(&origin.place), ..origin })
    }

    /// Returns the nodes that the address names.
    pub(crate) fn nodes(&self) -> Vec<String> {
        [std::slice::from_ref(&self.place), &self.others].concat()
    }

    /// Returns the URL of a node of the cluster. Secrets never leave this computer without TLS.
    pub(crate) fn of(&self, place: &str) -> String {
        let is_plain = self.is_plain && node(place, 80).is_ok_and(|(host, _)| is_loopback(host));
        let (scheme, default_port) = if is_plain { ("http://", ":80") } else { ("https://", ":443") };
        [scheme, place.strip_suffix(default_port).unwrap_or(place)].concat()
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
        for (url, place, origin) in [
            ("https://Chat.example/", "chat.example:443", "https://chat.example"),
            ("https://[::1]", "[::1]:443", "https://[::1]"),
            ("http://localhost:7683", "localhost:7683", "http://localhost:7683"),
            ("rove://a,b:1?pin=X", "a:7683", "rove://a,b:1?pin=X"),
        ] {
            let parsed = Origin::parse(url).unwrap();
            assert_eq!((parsed.place.as_str(), parsed.server.as_str()), (place, origin));
        }
    }

    #[test]
    fn other_urls_are_rejected() {
        let hosts =
            ["", "a:0", "a:65536", "a:", "a/b", "u@a", "::1", "a?b", "[::1"].map(|host| format!("https://{host}"));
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
