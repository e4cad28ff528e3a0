//! The reasons why a client does not reach its server.
//!
//! Released error types cannot get a field. So an error carries an outage as its text, and the
//! first words of that text identify the cause.

use std::fmt;
use std::sync::{Mutex, PoisonError};

use rove_protocol::transport::TransportError;

use super::Error;

/// The most characters of a detail that a stranger may have chosen, such as the names in a
/// certificate. It is enough for two names and the reason.
const MAX_DETAIL: usize = 400;
/// The most texts of time-outs that a process keeps: some dozen kinds of call in a few outages.
const MAX_TIMEOUT_TEXTS: usize = 256;
const STATUS: &str = "HTTP status ";
const TIMED_OUT: &str = " timed out: ";
const PORTAL: &str = "; the network may need a log-in in a browser";

/// The kind of an [`Outage`].
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[non_exhaustive]
pub enum OutageCause {
    /// Nothing has answered, or the system does not tell why the attempt failed.
    NoAnswer,
    NameNotResolved,
    /// The host refuses TCP connections to the port.
    PortClosed,
    /// The port answers with something other than TLS.
    NoTls,
    /// The certificate has an unknown issuer, another name or another key, or it has expired.
    Certificate,
    /// A redirect or an error page came instead of the server's answer.
    HttpStatus,
    /// An answer reports success, but is not that of a Rove server.
    ForeignAnswer,
    /// The client's outgoing proxy cannot be reached.
    ProxyUnreachable,
    /// The client's outgoing proxy opens no tunnel. With status 407, it needs another password.
    ProxyRefused,
}

/// The first words of the text for each cause.
const OPENINGS: [(OutageCause, &str); 9] = [
    (OutageCause::NoAnswer, "no answer from "),
    (OutageCause::NameNotResolved, "cannot resolve "),
    (OutageCause::PortClosed, "the TCP port is closed at "),
    (OutageCause::NoTls, "there is no TLS on the port of "),
    (OutageCause::Certificate, "an untrusted certificate came from "),
    (OutageCause::HttpStatus, "the answer to "),
    (OutageCause::ForeignAnswer, "the answer is not from a Rove server"),
    (OutageCause::ProxyUnreachable, "cannot reach the proxy "),
    (OutageCause::ProxyRefused, "no tunnel through the proxy "),
];

/// The reason why the client does not reach its server. The device stays logged in, and its work
/// waits. `Display` names the certificate, the port or the status that was seen, in English.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct Outage {
    pub cause: OutageCause,
    text: String,
}

/// Constructors for shells. `at` and `proxy` are `host:port`, without a password. A `detail` is in
/// the words of the system, and may be empty.
#[doc(hidden)]
impl Outage {
    pub fn no_answer(at: &str, detail: &str) -> Self {
        Self::new(OutageCause::NoAnswer, &[at], detail)
    }

    pub fn name_not_resolved(at: &str, detail: &str) -> Self {
        Self::new(OutageCause::NameNotResolved, &[at, "; check the name and the network"], detail)
    }

    pub fn port_closed(at: &str) -> Self {
        Self::new(OutageCause::PortClosed, &[at], "")
    }

    pub fn no_tls(at: &str, detail: &str) -> Self {
        Self::new(OutageCause::NoTls, &[at], detail)
    }

    /// `names` are the subject and the issuer. In `why`, advice may follow a semicolon.
    pub fn certificate(at: &str, why: &str, names: Option<(&str, &str)>) -> Self {
        let names = names.map(|(subject, issuer)| ["issued to ", subject, " by ", issuer].concat());
        match (why.split_once(';'), names) {
            (Some((reason, advice)), Some(names)) => {
                Self::new(OutageCause::Certificate, &[at, ": ", reason, " (", &names, ");", advice], "")
            }
            (_, names) => Self::new(OutageCause::Certificate, &[at, ": ", why], &names.unwrap_or_default()),
        }
    }

    pub fn http_status(status: u16) -> Self {
        Self::answered("a request", status, "it is not from a Rove server, but perhaps from a proxy")
    }

    /// The request for a WebSocket has got another status than 101.
    pub fn websocket_refused(status: u16) -> Self {
        Self::answered("the request for a WebSocket", status, "perhaps a proxy does not pass WebSockets on")
    }

    pub fn foreign_answer(detail: &str) -> Self {
        Self::new(OutageCause::ForeignAnswer, &[], detail)
    }

    pub fn proxy_unreachable(proxy: &str, detail: &str) -> Self {
        Self::new(OutageCause::ProxyUnreachable, &[proxy], detail)
    }

    /// `status` is that of the answer to `CONNECT`, if it is known.
    pub fn proxy_refused(proxy: &str, status: Option<u16>) -> Self {
        let advice = if matches!(status, Some(401 | 407)) { ": check the proxy's user name and password" } else { "" };
        let detail = status.map(|status| format!("{STATUS}{status}{advice}"));
        Self::new(OutageCause::ProxyRefused, &[proxy], &detail.unwrap_or_default())
    }

    /// Returns how much the outage explains. Of several failed attempts, the highest is reported.
    pub fn weight(&self) -> u8 {
        match self.cause {
            OutageCause::NoAnswer => 0,
            OutageCause::NameNotResolved => 1,
            OutageCause::PortClosed => 2,
            OutageCause::ProxyUnreachable => 3,
            OutageCause::NoTls => 4,
            // A wrong password comes before the foreign certificate of an office's direct path.
            OutageCause::ProxyRefused if matches!(self.status(), Some(401 | 407)) => 7,
            OutageCause::ProxyRefused => 5,
            OutageCause::Certificate => 6,
            OutageCause::HttpStatus | OutageCause::ForeignAnswer => 8,
        }
    }

    /// Returns the outage that the text of an error names.
    pub fn named_in(mut text: &str) -> Option<Self> {
        loop {
            if let Some((cause, _)) = OPENINGS.iter().find(|(_, opening)| text.starts_with(opening)) {
                return Some(Self { cause: *cause, text: text.to_owned() });
            }
            text = text.split_once(": ")?.1;
        }
    }
}

impl Outage {
    fn new(cause: OutageCause, parts: &[&str], detail: &str) -> Self {
        let mut text = OPENINGS[cause as usize].1.to_owned();
        let detail: &[&str] = if detail.is_empty() { &[] } else { &[" (", detail, ")"] };
        // A stranger's text must not control a terminal, or reverse the words around it.
        let plain = |c: char| if matches!(c, ' '..='~' | '\u{a1}'..='\u{52f}' | '…') { c } else { '?' };
        for part in parts.iter().chain(detail) {
            text.extend(part.chars().take(MAX_DETAIL).map(plain));
        }
        let mut outage = Self { cause, text };
        if outage.may_need_network_log_in() {
            outage.text.push_str(PORTAL);
        }
        outage
    }

    fn answered(request: &str, status: u16, otherwise: &str) -> Self {
        let meaning = match status {
            300..400 => "a redirect, which a Rove server does not send",
            500..=504 | 520.. => "the server is unavailable, or a proxy cannot reach it",
            _ => otherwise,
        };
        Self::new(OutageCause::HttpStatus, &[request, " has ", STATUS, &status.to_string(), ": ", meaning], "")
    }

    /// Orders outages by their weight, and then by their details.
    pub(crate) fn clarity(&self) -> (u8, bool) {
        (self.weight(), self.text.ends_with(')'))
    }

    /// Returns the HTTP status that was seen, if there was one.
    pub fn status(&self) -> Option<u16> {
        if !matches!(self.cause, OutageCause::HttpStatus | OutageCause::ForeignAnswer | OutageCause::ProxyRefused) {
            return None;
        }
        self.text.split_once(STATUS)?.1.get(..3)?.parse().ok()
    }

    /// Returns whether the portal of a Wi-Fi may be the cause. The app can then ask its user to
    /// open a browser. This is a guess: a server with a wrong certificate looks the same.
    pub fn may_need_network_log_in(&self) -> bool {
        match self.cause {
            OutageCause::Certificate | OutageCause::NoTls | OutageCause::ForeignAnswer => true,
            OutageCause::HttpStatus => matches!(self.status(), Some(200..=399 | 401 | 403 | 407 | 511)),
            _ => false,
        }
    }
}

impl fmt::Display for Outage {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.text)
    }
}

impl From<Outage> for Error {
    fn from(outage: Outage) -> Self {
        match outage.cause {
            OutageCause::Certificate => Self::Tls(outage.text),
            _ => Self::Transport(TransportError::Lost(outage.text)),
        }
    }
}

impl Error {
    /// Returns the reason why the call did not reach the server, if it is known.
    pub fn outage(&self) -> Option<Outage> {
        match self {
            Self::Tls(text) => Some(Outage { cause: OutageCause::Certificate, text: text.clone() }),
            Self::Transport(TransportError::Lost(text)) => Outage::named_in(text),
            Self::Timeout(text) => Outage::named_in(text.split_once(TIMED_OUT)?.1),
            _ => None,
        }
    }

    /// Lets a time-out name the outage during which it has happened. Other errors stay as they are.
    #[doc(hidden)]
    #[must_use]
    pub fn during(self, outage: Option<&Outage>) -> Self {
        match (&self, outage) {
            (Self::Timeout(activity), Some(outage)) if self.outage().is_none() => {
                interned([*activity, TIMED_OUT, &outage.text].concat()).map_or(self, Self::Timeout)
            }
            _ => self,
        }
    }

    /// Returns the error of two failed attempts that explains more, or else this one.
    #[doc(hidden)]
    #[must_use]
    pub fn or_clearer(self, other: Self) -> Self {
        let weight = |error: &Self| error.outage().map_or(0, |outage| outage.weight());
        if weight(&other) > weight(&self) { other } else { self }
    }
}

/// Returns the end of the message of [`Error::Timeout`], unless its field names an outage.
pub(super) fn timeout_advice(text: &str) -> &'static str {
    if text.split_once(TIMED_OUT).is_some() {
        return "";
    }
    " timed out: the server does not answer; try again later, or check its address and its port"
}

/// Keeps a text until the process ends, because apps match on [`Error::Timeout`], whose released
/// field is static. Returns `None` after [`MAX_TIMEOUT_TEXTS`] different texts.
fn interned(text: String) -> Option<&'static str> {
    static TEXTS: Mutex<Vec<&str>> = Mutex::new(Vec::new());
    let mut texts = TEXTS.lock().unwrap_or_else(PoisonError::into_inner);
    let known = texts.iter().copied().find(|known| *known == text);
    if known.is_some() || texts.len() == MAX_TIMEOUT_TEXTS {
        return known;
    }
    texts.push(text.leak());
    texts.last().copied()
}
