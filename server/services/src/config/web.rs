//! The values of the settings for HTTP clients.

use http::uri::Authority;

#[derive(Debug, Clone, Copy)]
pub struct NotificationLimits {
    /// Streams that may be open at once. Normally each has a connection of its own.
    pub streams: usize,
    /// Whether notices contain the beginning of the newest message.
    pub previews: bool,
}

impl Default for NotificationLimits {
    /// 10,000 streams need about 330 MB.
    fn default() -> Self {
        Self { streams: 10_000, previews: false }
    }
}

/// Returns whether a text is an origin as a browser sends it, such as `https://app.example`.
pub(super) fn is_origin(text: &str) -> bool {
    let authority = text.split_once("://").and_then(|(_, rest)| rest.parse::<Authority>().ok());
    authority.is_some() && !text.contains(|c: char| c.is_ascii_uppercase() || c == '@' || c == '*')
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_origin_has_a_scheme_and_no_path() {
        assert!(is_origin("https://app.example") && is_origin("http://10.0.0.1:8080"));
        for wrong in ["app.example", "https://app.example/", "https://*.example", "https://App.example", "https://"] {
            assert!(!is_origin(wrong), "{wrong}");
        }
    }
}
