//! Server addresses: `rove://host:port?pin=…`. An address can name several nodes of a cluster:
//! `rove://host:port,host2:port2?pin=…`.

use std::fmt;
use std::str::FromStr;

use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
pub use rove_client_core::connection::address::DEFAULT_PORT;
pub(crate) use rove_client_core::connection::address::authority;
use rove_client_core::connection::address::{Address, canonical};
use rove_client_core::connection::pins::MAX_PINS;
pub use rove_quic::Trust;

use crate::Error;

/// The address of a server or a cluster, and the certificates to trust there.
///
/// The text may lack `rove://`, or begin with `https://`, whose default port is 443. Spaces around
/// it and the case of scheme and host do not matter.
///
/// ```
/// use rove_client::{ServerAddress, Trust};
///
/// let address: ServerAddress = "rove://chat.example:4433".parse()?;
/// assert_eq!((address.host.as_str(), address.port), ("chat.example", 4433));
/// assert_eq!(address.trust, Trust::System);
/// assert_eq!(address.to_string(), "rove://chat.example:4433");
/// # Ok::<(), rove_client::Error>(())
/// ```
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ServerAddress {
    /// A DNS name or an IP address. An IPv6 address has no brackets here.
    pub host: String,
    /// The port, for UDP and for TCP.
    pub port: u16,
    /// Other nodes of the same cluster, as `host:port`. The client tries them if the first one does
    /// not answer.
    ///
    /// Their certificate must be valid for `host`, because a cluster has one TLS name and one key.
    /// Only the first connection needs these addresses: the client then receives the current ones
    /// from the cluster.
    pub others: Vec<String>,
    /// The certificates to trust: those of the system's roots, or pinned keys.
    pub trust: Trust,
}

impl ServerAddress {
    /// Returns the address of a server with pinned keys. A pin is the SHA-256 of the certificate's
    /// SubjectPublicKeyInfo.
    pub fn pinned(host: impl Into<String>, port: u16, pins: Vec<[u8; 32]>) -> Self {
        Self { host: host.into(), port, others: Vec::new(), trust: Trust::Pins(pins) }
    }

    /// Returns all nodes of this address as `host:port`, starting with `host`.
    pub fn nodes(&self) -> Vec<String> {
        std::iter::once(authority(&self.host, self.port)).chain(self.others.iter().cloned()).collect()
    }
}

fn invalid(what: &str) -> Error {
    Error::Address(what.to_owned())
}

impl FromStr for ServerAddress {
    type Err = Error;

    fn from_str(text: &str) -> Result<Self, Error> {
        let text = canonical(text)?;
        let Address { host, port, others, query } = Address::parse(&text)?;
        let mut pins = Vec::new();
        for pair in query.split('&').filter(|pair| !pair.is_empty()) {
            let (key, value) = pair.split_once('=').unwrap_or((pair, ""));
            if key != "pin" {
                // Newer addresses may have parameters that this version does not know.
                continue;
            }
            let pin = URL_SAFE_NO_PAD.decode(value).ok();
            let pin = pin.and_then(|pin| <[u8; 32]>::try_from(pin).ok());
            pins.push(pin.ok_or_else(|| invalid("the pin is incomplete or damaged; copy the whole address"))?);
        }
        if pins.len() > MAX_PINS {
            return Err(invalid("it has too many pins"));
        }
        let trust = if pins.is_empty() { Trust::System } else { Trust::Pins(pins) };
        Ok(Self { host: host.to_owned(), port, others, trust })
    }
}

impl fmt::Display for ServerAddress {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "rove://{}", self.nodes().join(","))?;
        if let Trust::Pins(pins) = &self.trust {
            for (index, pin) in pins.iter().enumerate() {
                let separator = if index == 0 { '?' } else { '&' };
                write!(f, "{separator}pin={}", URL_SAFE_NO_PAD.encode(pin))?;
            }
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_address_round_trips_through_text() {
        for address in [
            ServerAddress { host: "chat.example".into(), port: 4433, others: Vec::new(), trust: Trust::System },
            ServerAddress {
                others: vec!["[::1]:7".into(), "b.example:7683".into()],
                ..ServerAddress::pinned("a.example", 1, vec![[1; 32]])
            },
            ServerAddress::pinned("::1", 1, vec![[7; 32], [255; 32]]),
            ServerAddress::pinned("127.0.0.1", 65535, vec![[0; 32]]),
        ] {
            assert_eq!(address.to_string().parse::<ServerAddress>().unwrap(), address);
        }
    }

    #[test]
    fn an_address_is_read_as_people_type_and_paste_it() {
        let clean = ServerAddress::pinned("chat.example", DEFAULT_PORT, vec![[0xfb; 32]]);
        let pin = URL_SAFE_NO_PAD.encode([0xfb; 32]);
        for text in [
            format!("\u{feff} rove://chat.example?pin={pin} \r\n"),
            format!("chat.example?pin={pin}"),
            format!("Rove://Chat.Example/?PIN={pin}"),
            format!("HTTPS://chat.example:7683/?pin={pin}#/chats"),
            format!("“rove://chat.example?pin={}\n  {}”", &pin[..9], &pin[9..]),
            format!("<rove://chat.example?pin={}>", base64::engine::general_purpose::STANDARD.encode([0xfb; 32])),
        ] {
            assert_eq!(text.parse::<ServerAddress>().unwrap(), clean, "{text}");
        }
        let nodes = |text: &str| text.parse::<ServerAddress>().unwrap().nodes();
        assert_eq!(nodes("https://chat.example/"), ["chat.example:443"]);
        assert_eq!(nodes("A:1, [FE80::1%Eth0]"), ["a:1", "[fe80::1%Eth0]:7683"]);
    }

    #[test]
    fn invalid_addresses_are_rejected() {
        for text in [
            "",
            "http://x",
            "rove://",
            "rove://x:0",
            "rove://x:99999",
            "rove://::1",
            "rove://[::1",
            "rove://x?pin=AAAA",
            "rove://a b",
            "rove://a,",
            "rove://a,,b",
            "rove://a,b:0",
            "rove://a,b,c,d,e,f,g,h,i,j",
        ] {
            assert!(matches!(text.parse::<ServerAddress>(), Err(Error::Address(_))), "{text}");
        }
    }

    #[test]
    fn a_sub_path_is_named_as_the_fault() {
        for text in ["https://a/chat/", "https://a:8443/chat#/c", "rove://[::1]/chat?pin=A", "a,b/chat", "a/chat:443"] {
            assert!(text.parse::<ServerAddress>().unwrap_err().to_string().contains("sub-path"), "{text}");
        }
    }

    #[test]
    fn unknown_parameters_are_skipped_and_the_port_has_a_default() {
        let address: ServerAddress = "rove://chat.example/?region=eu".parse().unwrap();
        assert_eq!((address.port, address.trust), (DEFAULT_PORT, Trust::System));
        let several: ServerAddress = "rove://a:1,b,[::1]:3".parse().unwrap();
        assert_eq!(several.nodes(), ["a:1", "b:7683", "[::1]:3"]);
    }
}
