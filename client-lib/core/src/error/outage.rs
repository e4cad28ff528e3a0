//! The reasons why a client does not reach its server.

use std::fmt;

use rove_protocol::transport::TransportError;

use super::Error;

/// The most characters of a detail that a stranger may have chosen, such as the names in a
/// certificate. It is enough for two names and the reason.
const MAX_DETAIL: usize = 400;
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
    /// The server is older than release 0.1.2. The client connects once it is upgraded.
    ServerTooOld,
}

impl OutageCause {
    /// Returns the first words of the text.
    fn opening(self) -> &'static str {
        match self {
            Self::NoAnswer => "no answer from ",
            Self::NameNotResolved => "cannot resolve ",
            Self::PortClosed => "the TCP port is closed at ",
            Self::NoTls => "there is no TLS on the port of ",
            Self::Certificate => "an untrusted certificate came from ",
            Self::HttpStatus => "the answer to ",
            Self::ForeignAnswer => "the answer is not from a Rove server",
            Self::ProxyUnreachable => "cannot reach the proxy ",
            Self::ProxyRefused => "no tunnel through the proxy ",
            Self::ServerTooOld => "the server at ",
        }
    }
}

/// The reason why the client does not reach its server. The device stays logged in, and its work
/// waits. `Display` names the certificate, the port or the status that was seen, in English.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct Outage {
    pub cause: OutageCause,
    status: Option<u16>,
    has_detail: bool,
    /// True if a browser has failed to open a WebSocket, which a proxy may block.
    #[doc(hidden)]
    pub is_of_websocket: bool,
    text: String,
}

/// Constructors for shells. `at` and `proxy` are `host:port`, without a password. A `detail` is in
/// the words of the system, and may be empty.
#[doc(hidden)]
impl Outage {
    pub fn no_answer(at: &str, detail: &str) -> Self {
        Self::new(OutageCause::NoAnswer, None, &[at], detail)
    }

    pub fn name_not_resolved(at: &str, detail: &str) -> Self {
        Self::new(OutageCause::NameNotResolved, None, &[at, "; check the name and the network"], detail)
    }

    pub fn port_closed(at: &str) -> Self {
        Self::new(OutageCause::PortClosed, None, &[at], "")
    }

    pub fn no_tls(at: &str, detail: &str) -> Self {
        Self::new(OutageCause::NoTls, None, &[at], detail)
    }

    /// `names` are the subject and the issuer. In `why`, advice may follow a semicolon.
    pub fn certificate(at: &str, why: &str, names: Option<(&str, &str)>) -> Self {
        let names = names.map(|(subject, issuer)| ["issued to ", subject, " by ", issuer].concat());
        match (why.split_once(';'), names) {
            (Some((reason, advice)), Some(names)) => {
                Self::new(OutageCause::Certificate, None, &[at, ": ", reason, " (", &names, ");", advice], "")
            }
            (_, names) => Self::new(OutageCause::Certificate, None, &[at, ": ", why], &names.unwrap_or_default()),
        }
    }

    /// The client cannot set up TLS, so it can trust no certificate.
    pub fn tls_setup(error: impl fmt::Display) -> Self {
        let text = error.to_string();
        Self { cause: OutageCause::Certificate, status: None, has_detail: false, is_of_websocket: false, text }
    }

    pub fn http_status(status: u16) -> Self {
        Self::answered("a request", status, "it is not from a Rove server, but perhaps from a proxy")
    }

    /// The request for a WebSocket has got another status than 101.
    pub fn websocket_refused(status: u16) -> Self {
        Self::answered("the request for a WebSocket", status, "perhaps a proxy does not pass WebSockets on")
    }

    pub fn foreign_answer(detail: &str) -> Self {
        Self::foreign_answer_with(None, detail)
    }

    /// `status` is that of the answer, if it is known.
    pub fn foreign_answer_with(status: Option<u16>, detail: &str) -> Self {
        Self::new(OutageCause::ForeignAnswer, status, &[], detail)
    }

    pub fn proxy_unreachable(proxy: &str, detail: &str) -> Self {
        Self::new(OutageCause::ProxyUnreachable, None, &[proxy], detail)
    }

    /// `status` is that of the answer to `CONNECT`, if it is known.
    pub fn proxy_refused(proxy: &str, status: Option<u16>) -> Self {
        let advice = if matches!(status, Some(401 | 407)) { ": check the proxy's user name and password" } else { "" };
        let detail = status.map(|status| format!("HTTP status {status}{advice}"));
        Self::new(OutageCause::ProxyRefused, status, &[proxy], &detail.unwrap_or_default())
    }

    pub fn server_too_old(at: &str) -> Self {
        let advice = " is too old for this app; its operator must upgrade the server to Rove 0.1.2 or later";
        Self::new(OutageCause::ServerTooOld, None, &[at, advice], "")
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
            OutageCause::ServerTooOld => 9,
        }
    }
}

impl Outage {
    fn new(cause: OutageCause, status: Option<u16>, parts: &[&str], detail: &str) -> Self {
        let mut text = cause.opening().to_owned();
        let has_detail = !detail.is_empty();
        let detail: &[&str] = if has_detail { &[" (", detail, ")"] } else { &[] };
        // A stranger's text must not control a terminal, or reverse the words around it.
        let plain = |c: char| if matches!(c, ' '..='~' | '\u{a1}'..='\u{52f}' | '…') { c } else { '?' };
        for part in parts.iter().chain(detail) {
            text.extend(part.chars().take(MAX_DETAIL).map(plain));
        }
        let mut outage = Self { cause, status, has_detail, is_of_websocket: false, text };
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
        Self::new(
            OutageCause::HttpStatus,
            Some(status),
            &[request, " has HTTP status ", &status.to_string(), ": ", meaning],
            "",
        )
    }

    /// Orders outages by their weight, and then by their details, except for those of a portal.
    pub(crate) fn clarity(&self) -> (u8, bool) {
        (self.weight(), self.has_detail && !self.may_need_network_log_in())
    }

    /// Returns the HTTP status that was seen, if there was one.
    pub fn status(&self) -> Option<u16> {
        self.status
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

/// The reason for an [`Error::Transport`].
#[derive(Debug, Clone)]
#[non_exhaustive]
pub enum ConnectionFailure {
    /// The client has not reached the server.
    Unreachable(Outage),
    /// The connection or the stream has ended.
    Ended(TransportError),
}

impl fmt::Display for ConnectionFailure {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Unreachable(outage) => outage.fmt(f),
            Self::Ended(TransportError::Lost(reason)) => f.write_str(reason),
            Self::Ended(TransportError::Closed { reason, .. }) if !reason.is_empty() => f.write_str(reason),
            Self::Ended(error) => error.fmt(f),
        }
    }
}

/// The details of an [`Error::Timeout`].
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct TimedOut {
    /// The activity that timed out, such as "a download".
    pub activity: &'static str,
    /// The reason why the server was not reached, if it is known.
    pub outage: Option<Outage>,
}

impl fmt::Display for TimedOut {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let silence = "the server does not answer; try again later, or check its address and its port";
        write!(f, "{} timed out: {}", self.activity, self.outage.as_ref().map_or(silence, |outage| &outage.text))
    }
}

impl From<Outage> for Error {
    fn from(outage: Outage) -> Self {
        match outage.cause {
            OutageCause::Certificate => Self::Tls(outage),
            _ => Self::Transport(ConnectionFailure::Unreachable(outage)),
        }
    }
}

impl Error {
    /// Returns the reason why the call did not reach the server, if it is known.
    pub fn outage(&self) -> Option<Outage> {
        match self {
            Self::Tls(outage) | Self::Transport(ConnectionFailure::Unreachable(outage)) => Some(outage.clone()),
            Self::Timeout(timed_out) => timed_out.outage.clone(),
            _ => None,
        }
    }

    /// Lets a timeout name the outage during which it has happened. Other errors stay as they are.
    #[doc(hidden)]
    #[must_use]
    pub fn during(self, outage: Option<&Outage>) -> Self {
        match self {
            Self::Timeout(TimedOut { activity, outage: None }) => {
                Self::Timeout(TimedOut { activity, outage: outage.cloned() })
            }
            error => error,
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
