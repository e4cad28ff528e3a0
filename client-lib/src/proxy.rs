//! The outgoing proxy of this process, and the hosts that are reached without it.

use std::fmt;
use std::net::IpAddr;
use std::str::FromStr;
use std::sync::Arc;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use http::HeaderValue;
use ipnet::IpNet;
use parking_lot::Mutex;
use percent_encoding::percent_decode_str;
use rove_client_core::connection::address::{authority, node};

use crate::Error;

static PROXY: Mutex<Option<Arc<Proxy>>> = Mutex::new(None);

/// Sets the proxy for all later TCP connections of this library in this process. `None` removes it.
///
/// A proxy belongs to the network, so all clients share it, and the app may change it at any time.
/// It is one more path, and does not hide the device: QUIC stays direct, and TCP also tries the
/// direct path if the proxy fails or is slow. The library stores nothing of it.
///
/// ```
/// use rove_client::Proxy;
///
/// let proxy: Proxy = "http://alice:secret@proxy.example:3128".parse()?;
/// rove_client::set_proxy(Some(proxy.except(".intranet.example, 10.0.0.0/8")));
/// # Ok::<(), rove_client::Error>(())
/// ```
pub fn set_proxy(proxy: Option<Proxy>) {
    *PROXY.lock() = proxy.map(Arc::new);
}

/// Returns the proxy for a connection to `at` (`host:port`).
pub(crate) fn proxy_for(at: &str) -> Option<Arc<Proxy>> {
    PROXY.lock().clone().filter(|proxy| proxy.serves(at))
}

/// An HTTP proxy that opens tunnels with `CONNECT`, for [`set_proxy`].
///
/// Its text is `[http://][user:password@]host[:port]`, or begins with `https://` if the proxy
/// itself speaks TLS. User and password may be percent-encoded. `Debug` and errors omit both.
#[derive(Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct Proxy {
    pub(crate) host: String,
    port: u16,
    pub(crate) has_tls: bool,
    pub(crate) authorization: Option<HeaderValue>,
    exceptions: String,
}

impl Proxy {
    /// Names the hosts that are reached only directly, in the form of `NO_PROXY`.
    ///
    /// Commas or spaces separate the entries. An entry is `*`, a network such as `10.0.0.0/8`, an
    /// IP address, or a name with all names below it. An address or a name may have a port. Names
    /// are not resolved for the comparison, and an entry of another form matches nothing.
    #[must_use]
    pub fn except(self, hosts: &str) -> Self {
        Self { exceptions: hosts.to_ascii_lowercase(), ..self }
    }

    /// Returns `host:port`.
    pub(crate) fn address(&self) -> String {
        authority(&self.host, self.port)
    }

    fn serves(&self, at: &str) -> bool {
        let mut entries = self.exceptions.split(|c: char| c == ',' || c == ';' || c.is_whitespace());
        node(&at.to_ascii_lowercase(), 0).is_ok_and(|(host, port)| !entries.any(|entry| covers(entry, host, port)))
    }
}

/// Returns whether an entry of `NO_PROXY` covers a host. Both are in lower case.
fn covers(entry: &str, host: &str, port: u16) -> bool {
    // A network, or an IPv6 address without brackets, has no port.
    let (pattern, only_port) = node(entry, port).unwrap_or((entry, port));
    let is_covered = if let Ok(address) = host.parse::<IpAddr>() {
        pattern.parse() == Ok(address) || pattern.parse::<IpNet>().is_ok_and(|network| network.contains(&address))
    } else {
        let front = host.trim_end_matches('.').strip_suffix(pattern.trim_start_matches('*').trim_matches('.'));
        front.is_some_and(|front| front.is_empty() || front.ends_with('.'))
    };
    only_port == port && (is_covered || pattern == "*")
}

impl FromStr for Proxy {
    type Err = Error;

    fn from_str(text: &str) -> Result<Self, Error> {
        // No error repeats a part of the text: in a malformed one, any part may be the password.
        let malformed = || Error::InvalidArgument("a proxy has the form http://USER:PASSWORD@HOST:PORT".to_owned());
        let text = text.trim().trim_matches(['"', '\'']);
        let (scheme, rest) =
            text.split_once("://").filter(|(scheme, _)| !scheme.contains(':')).unwrap_or(("http", text));
        let has_tls = scheme.eq_ignore_ascii_case("https");
        if !has_tls && !scheme.eq_ignore_ascii_case("http") {
            return Err(Error::InvalidArgument(
                "a proxy begins with http:// or https://; SOCKS is not supported".to_owned(),
            ));
        }
        let (user, address) = rest.rsplit_once('@').unwrap_or(("", rest));
        let (host, port) =
            node(address.trim_end_matches('/'), if has_tls { 443 } else { 80 }).map_err(|_| malformed())?;
        if !host.bytes().all(|byte| byte.is_ascii_alphanumeric() || b".-_:".contains(&byte)) {
            return Err(malformed());
        }
        Ok(Self { host: host.to_owned(), port, has_tls, authorization: basic(user), exceptions: String::new() })
    }
}

/// Returns the header for `user:password` (RFC 7617), unless the text is empty.
fn basic(user: &str) -> Option<HeaderValue> {
    let colon = (!user.contains(':')).then_some(b':');
    let credentials: Vec<u8> = percent_decode_str(user).chain(colon).collect();
    let mut header = HeaderValue::try_from(format!("Basic {}", STANDARD.encode(credentials))).ok()?;
    header.set_sensitive(true);
    (!user.is_empty()).then_some(header)
}

impl fmt::Debug for Proxy {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Proxy").field("address", &self.address()).finish_non_exhaustive()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_proxy_is_read_as_people_write_it() {
        for (text, address, credentials) in [
            ("proxy:3128", "proxy:3128", None),
            (" \"HTTP://proxy/\"\r\n", "proxy:80", None),
            ("https://token@[::1]", "[::1]:443", Some("token:")),
            ("http://corp%5Cann:p%40ss%3A%C3%A4@proxy:1", "proxy:1", Some("corp\\ann:p@ss:ä")),
            ("ann@corp:p@s/s#?://100%@proxy:1", "proxy:1", Some("ann@corp:p@s/s#?://100%")),
        ] {
            let proxy: Proxy = text.parse().unwrap();
            assert_eq!(format!("{proxy:?}"), format!("Proxy {{ address: {address:?}, .. }}"));
            let header = proxy.authorization.map(|header| header.to_str().unwrap().to_owned());
            assert_eq!(header, credentials.map(|credentials| format!("Basic {}", STANDARD.encode(credentials))));
        }
    }

    #[test]
    fn the_error_for_a_malformed_proxy_has_no_password() {
        for text in
            ["", "a:secret", "a:secret@", "socks5://a:secret@b:1", "a:secret@b:0", "a%3Asecret%40b:1", "b/secret.pac"]
        {
            assert!(!format!("{:?}", text.parse::<Proxy>().unwrap_err()).contains("secret"), "{text}");
        }
    }

    #[test]
    fn exceptions_cover_names_addresses_networks_and_ports() {
        for (at, covering, others) in [
            (
                "Chat.Corp.example:443",
                "*|corp.example|.CORP.example.|*.example|a, b chat.corp.example:443",
                "|,|.|orp.example|example:80",
            ),
            ("10.1.2.3:443", "*|10.1.2.3|10.1.2.3:443|a;10.0.0.0/8", "|2.3|10.1.2.3:80|10.2.0.0/16|10.0.0.0/99"),
            ("[fd00::1]:443", "*|fd00:0::1|[fd00::1]|[fd00::1]:443|fd00::/8", "::1|[fd00::1]:80|0.0.0.0/0"),
        ] {
            for (lists, is_served) in [(covering, false), (others, true)] {
                for list in lists.split('|') {
                    assert_eq!("proxy".parse::<Proxy>().unwrap().except(list).serves(at), is_served, "{at}: {list}");
                }
            }
        }
    }
}
