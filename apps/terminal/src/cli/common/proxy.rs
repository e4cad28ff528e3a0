//! The outgoing proxy, from `--proxy` or from the usual variables.

use std::fmt;

use clap::Args;
use rove_client::Proxy;

use super::error::Failure;

// The flag is a plain text, because clap would print an invalid value with its password.
#[derive(Args)]
pub struct ProxyArgs {
    /// An HTTP proxy, as in `http://USER:PASSWORD@HOST:PORT`; empty for none. It is not used for
    /// the hosts in $NO_PROXY [default: $HTTPS_PROXY]
    #[arg(long, global = true, value_name = "URL")]
    proxy: Option<String>,
}

impl fmt::Debug for ProxyArgs {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("ProxyArgs").finish_non_exhaustive()
    }
}

/// Returns the name and the value of the first variable that is not empty.
fn variable(names: [&str; 2]) -> Option<(&str, String)> {
    names.into_iter().find_map(|name| Some((name, std::env::var(name).ok().filter(|value| !value.trim().is_empty())?)))
}

impl ProxyArgs {
    /// Sets the proxy of this process.
    ///
    /// An unusable variable is no error, because it may be meant for other programs. The result is
    /// then a hint for the case that the direct path fails.
    pub fn apply(&self) -> Result<Option<String>, Failure> {
        let proxy: Proxy = match (&self.proxy, variable(["HTTPS_PROXY", "https_proxy"])) {
            (Some(url), _) if !url.trim().is_empty() => {
                url.parse().map_err(|error| Failure::usage(format!("--proxy: {error}")))?
            }
            (None, Some((name, url))) => match url.parse() {
                Ok(proxy) => proxy,
                Err(error) => return Ok(Some(format!("{name} was not used: {error}"))),
            },
            _ => return Ok(None),
        };
        let (_, exceptions) = variable(["NO_PROXY", "no_proxy"]).unwrap_or_default();
        rove_client::set_proxy(Some(proxy.except(&exceptions)));
        Ok(None)
    }
}
