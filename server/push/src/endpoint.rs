//! URLs supplied by users.

use std::net::IpAddr;
use std::sync::Arc;

use http::Uri;

/// The maximum length of a URL: 1,024. Those of the large push services have 150 to 500 characters.
pub const MAX_URL: usize = 1_024;

/// An error in a URL.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum UrlError {
    #[error("the URL has {0} bytes; at most {MAX_URL} are allowed")]
    Long(usize),
    #[error("the URL cannot be parsed; it must look like https://push.example/path")]
    Syntax,
    #[error("the URL must begin with https://")]
    Scheme,
    #[error("the URL must not contain a user name or password")]
    User,
    #[error("the host of the URL is neither a DNS name nor an IP address")]
    Host,
}

/// An https URL without user information. The address of its host is checked for each connection.
#[derive(Clone, PartialEq, Eq)]
pub struct Endpoint {
    url: Uri,
    host: Arc<str>,
}

impl Endpoint {
    pub fn parse(text: &str) -> Result<Self, UrlError> {
        if text.len() > MAX_URL {
            return Err(UrlError::Long(text.len()));
        }
        // `Uri` accepts non-ASCII paths, HTTP does not.
        if !text.is_ascii() {
            return Err(UrlError::Syntax);
        }
        let url: Uri = text.parse().map_err(|_| UrlError::Syntax)?;
        if url.scheme_str() != Some("https") {
            return Err(if url.scheme().is_some() { UrlError::Scheme } else { UrlError::Syntax });
        }
        let authority = url.authority().ok_or(UrlError::Syntax)?;
        if authority.as_str().contains('@') {
            return Err(UrlError::User);
        }
        // Rejects `example:` and `example:99999`.
        if authority.port_u16().is_none() && authority.as_str() != authority.host() {
            return Err(UrlError::Syntax);
        }
        let host = authority.host().trim_start_matches('[').trim_end_matches(']').to_ascii_lowercase();
        if !is_host(&host) {
            return Err(UrlError::Host);
        }
        Ok(Self { url, host: host.into() })
    }

    /// Returns the URL with another path on the same host.
    pub(crate) fn at(&self, path: &str) -> Result<Self, UrlError> {
        Self::parse(&format!("{}{path}", self.origin()))
    }

    pub fn url(&self) -> &Uri {
        &self.url
    }

    /// Returns the host in lower case, without the brackets of an IPv6 address. Unlike the rest of
    /// the URL, it may be logged.
    pub fn host(&self) -> &Arc<str> {
        &self.host
    }

    /// Returns the port; 443 if the URL has none.
    pub fn port(&self) -> u16 {
        self.url.port_u16().unwrap_or(443)
    }

    /// Returns the origin (RFC 6454): scheme, host, and the port if it is not 443.
    pub(crate) fn origin(&self) -> String {
        let host = if self.host.contains(':') { format!("[{}]", self.host) } else { self.host.to_string() };
        match self.port() {
            443 => format!("https://{host}"),
            port => format!("https://{host}:{port}"),
        }
    }
}

fn is_host(host: &str) -> bool {
    // 253: the maximum length of a DNS name.
    let name = |host: &str| {
        host.len() <= 253
            && host.bytes().all(|byte| byte.is_ascii_alphanumeric() || matches!(byte, b'-' | b'.' | b'_'))
            && !host.starts_with('.')
    };
    !host.is_empty() && (name(host) || host.parse::<IpAddr>().is_ok())
}

impl std::fmt::Debug for Endpoint {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "Endpoint({})", self.host)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_endpoint_is_an_https_url_without_a_user() {
        let parse = Endpoint::parse;
        let good = parse("https://Push.Example:8443/send/abc?x=1").unwrap();
        assert_eq!((&**good.host(), good.port()), ("push.example", 8443));
        assert_eq!(good.origin(), "https://push.example:8443");
        assert_eq!(parse("https://push.example:443/a").unwrap().origin(), "https://push.example");
        assert_eq!(parse("https://[2001:db8::1]/a").unwrap().origin(), "https://[2001:db8::1]");
        assert_eq!(&**parse("https://[::1]:44/").unwrap().host(), "::1");
        for (text, error) in [
            ("http://push.example/", UrlError::Scheme),
            ("file:///etc/passwd", UrlError::Syntax),
            ("/only/a/path", UrlError::Syntax),
            ("push.example", UrlError::Syntax),
            ("https://me@push.example/", UrlError::User),
            ("https://me:secret@push.example/", UrlError::User),
            ("https://push.example:99999/", UrlError::Syntax),
            ("https://push.example:/", UrlError::Syntax),
            ("https://pu%73h.example/", UrlError::Syntax),
            ("https://push!.example/", UrlError::Host),
            ("https://.example/", UrlError::Host),
            ("https://push.example/ä", UrlError::Syntax),
            ("", UrlError::Syntax),
        ] {
            assert_eq!(parse(text).map(|endpoint| endpoint.url), Err(error), "{text}");
        }
        assert_eq!(parse(&format!("https://a/{}", "a".repeat(MAX_URL))), Err(UrlError::Long(MAX_URL + 10)));
    }

    #[test]
    fn debug_output_shows_the_host_only() {
        let text = format!("{:?}", Endpoint::parse("https://push.example/secret").unwrap());
        assert_eq!(text, "Endpoint(push.example)");
    }
}
