//! The table `[admin]`, and the tokens of operators.

use std::net::SocketAddr;
use std::path::{Path, PathBuf};

use serde::{Deserialize, Serialize};

use super::{ConfigError, wrong};

/// The shortest token: 32 characters in hexadecimal are 128 bits.
const TOKEN: usize = 32;
/// The default of `metrics_token_file`. Without this file, no token opens the metrics.
pub const METRICS_TOKEN: &str = "metrics-token";

/// The admin interface for other machines. Without this table, only the socket in the data
/// directory has it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct AdminSection {
    pub listen: SocketAddr,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub token_file: Option<PathBuf>,
    #[serde(default)]
    pub public_metrics: bool,
}

impl AdminSection {
    /// A section with a value for every key.
    pub(super) fn example() -> Self {
        Self {
            listen: SocketAddr::from(([127, 0, 0, 1], super::DEFAULT_ADMIN_PORT)),
            token_file: Some("admin-token".into()),
            public_metrics: false,
        }
    }

    pub(super) fn check_files(&self) -> Result<(), ConfigError> {
        let Some(file) = &self.token_file else { return Ok(()) };
        read_token(file).map(|_| ()).map_err(|problem| {
            let advice =
                format!("{problem}; write one with `openssl rand -hex 32`, and let only the node's user read it");
            wrong("admin.token_file", &file.display(), advice)
        })
    }
}

/// Reads the token of the admin interface, or that for the metrics.
///
/// # Errors
/// The file cannot be read, or the token is too short or has spaces.
pub fn read_token(path: &Path) -> Result<String, String> {
    let text = super::read(path).map_err(|error| error.to_string())?;
    let token = rove_input::trim(&text);
    if token.len() < TOKEN || !token.bytes().all(|byte| byte.is_ascii_graphic()) {
        return Err(format!("the token must have {TOKEN} ASCII characters or more, without spaces"));
    }
    Ok(token.to_owned())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_missing_or_short_token_is_an_error() {
        let dir = tempfile::tempdir().unwrap();
        let file = dir.path().join("token");
        let section = AdminSection { token_file: Some(file.clone()), ..AdminSection::example() };
        assert!(section.check_files().unwrap_err().to_string().contains("openssl rand"));
        for (text, is_good) in [("", false), ("short\n", false), ("0123456789abcdef0123456789abcdef\n", true)] {
            std::fs::write(&file, text).unwrap();
            assert_eq!(section.check_files().is_ok(), is_good, "{text}");
        }
    }
}
