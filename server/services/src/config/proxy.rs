//! The table `[proxy]`, whose password must not reach any output.

use std::path::PathBuf;

use rove_push::Proxy;
use serde::{Deserialize, Serialize};

use super::{Config, ConfigError, Environment, Source, directory_of, wrong};

/// The variable with the password. It is no key, because the admin interface shows all keys.
pub(super) const PASSWORD: &str = "ROVE_PROXY_PASSWORD";

/// The proxy for the calls of the node.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub struct ProxySection {
    pub url: ProxyUrl,
    pub password_file: PathBuf,
    pub except: Vec<String>,
    pub by_name: Vec<String>,
}

/// A URL that is read with its password, and written without it.
#[derive(Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(from = "String", into = "String")]
pub struct ProxyUrl(String);

impl From<String> for ProxyUrl {
    fn from(text: String) -> Self {
        Self(text)
    }
}

impl From<ProxyUrl> for String {
    fn from(ProxyUrl(text): ProxyUrl) -> Self {
        let Some((credentials, place)) = text.rsplit_once('@') else { return text };
        let credentials = credentials.split_once("://").map_or(credentials, |(_, rest)| rest);
        format!("http://{}@{place}", credentials.split(':').next().unwrap_or_default())
    }
}

impl std::fmt::Debug for ProxyUrl {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(&String::from(self.clone()))
    }
}

impl ProxySection {
    pub(super) fn check(&self) -> Result<(), ConfigError> {
        if self.url.0.is_empty() { Ok(()) } else { self.with(None).map(drop) }
    }

    /// Returns whether the proxy needs a password.
    pub(crate) fn has_user(&self) -> bool {
        self.url.0.contains('@')
    }

    fn with(&self, password: Option<&str>) -> Result<Proxy, ConfigError> {
        let proxy = Proxy::new(&self.url.0, password, &self.except, &self.by_name);
        proxy.map_err(|error| wrong(error.key, &error.value, error.advice))
    }

    fn password(&self) -> Result<Option<String>, ConfigError> {
        let variable = std::env::var(PASSWORD).ok().map(|text| rove_input::trim(&text).to_owned());
        let variable = variable.filter(|text| !text.is_empty());
        if variable.is_some() || self.password_file.as_os_str().is_empty() {
            return Ok(variable);
        }
        let failed = |why: String| wrong("proxy.password_file", &self.password_file.display(), why);
        let text = super::read(&self.password_file).map_err(|error| failed(error.to_string()))?;
        match rove_input::trim(&text) {
            password if password.lines().count() == 1 => Ok(Some(password.to_owned())),
            _ => Err(failed("the file must have one line, with the password".to_owned())),
        }
    }
}

impl Config {
    /// Returns the proxy with its password.
    pub fn load_proxy(&self) -> Result<Option<Proxy>, ConfigError> {
        let section = self.proxy.as_ref().filter(|section| !section.url.0.is_empty());
        section.map(|section| section.with(section.password()?.as_deref())).transpose()
    }

    /// Makes the proxy that of this process.
    pub fn use_proxy(&self) -> Result<(), ConfigError> {
        Proxy::install(self.load_proxy()?);
        Ok(())
    }

    /// Returns the configuration for a backup. The password belongs to the site, not to the data.
    pub(crate) fn without_proxy_password(&self) -> Self {
        let proxy = self.proxy.clone().map(|proxy| ProxySection { password_file: PathBuf::new(), ..proxy });
        Self { proxy, ..self.clone() }
    }
}

impl Environment {
    /// Makes the proxy of these variables that of this process.
    pub fn use_proxy(&self) -> Result<(), ConfigError> {
        Source { file: None, environment: self.of_table("proxy") }.read()?.use_proxy()
    }
}

impl Source {
    /// Sets the proxy of a command that opens the backups at `url`. These must stay readable when
    /// the configuration is not.
    pub fn use_proxy_for(&self, url: &str) -> Result<(), ConfigError> {
        if directory_of(url.trim()).is_some() {
            return Ok(());
        }
        self.read().map_or_else(|_| self.environment.use_proxy(), |config| config.use_proxy())
    }
}

/// Hides the credentials of URLs, and the values of keys such as `password`. The text may quote
/// lines that are not valid TOML.
pub fn without_passwords(text: &str) -> String {
    let line = |line: &str| {
        let lower = line.to_ascii_lowercase();
        let key = lower.match_indices("pass").find_map(|(start, _)| {
            let end = start + lower[start..].find(|c: char| !c.is_ascii_alphabetic())?;
            lower[end..].trim_start_matches([' ', '\t', '"', '\'']).starts_with(['=', ':']).then_some(end)
        });
        let credentials = line.rsplit_once('@').filter(|(head, _)| head.contains(':') && !head.contains("mailto:"));
        let credentials = credentials.map(|(head, _)| {
            let start = head.find("://").map(|at| at + 3).or_else(|| Some(head[..head.find(':')?].find('=')? + 1));
            (start.unwrap_or(0), head.len())
        });
        match (credentials, key) {
            (Some((start, _)), Some(key)) => format!("{}…", &line[..start.min(key)]),
            (Some((start, end)), None) => format!("{}…{}", &line[..start], &line[end..]),
            (None, Some(key)) => format!("{} = …", &line[..key]),
            (None, None) => line.to_owned(),
        }
    };
    text.split('\n').map(line).collect::<Vec<_>>().join("\n")
}

#[cfg(test)]
mod tests {
    use super::super::tests::load;
    use super::super::{keys, portable};
    use super::*;

    #[test]
    fn no_error_and_no_output_has_the_password_of_the_proxy() {
        for text in [
            "[proxy]\nurl = http://me:Rope@p:1",
            "[proxy]\nurl = \"http://me:Rope\\q@Rope@p:1\"",
            "[proxy]\nurl = me:Rope=@p:1",
            "[proxy]\nurl = 'http://me:Rope@p:port'",
            "[proxy]\nurl = ['http://me:Rope@p:1']",
            "[proxy]\naddress = 'http://me:Rope@p:1'",
            "[proxy]\nurl = 'http://me@p:1'\npassword = 'Rope'",
            "proxy = { url = 'http://me@p:1', password = 'Rope' }",
            "proxy = 'http://me:Rope@p:1'",
        ] {
            let error = load(text).unwrap_err().to_string();
            assert!(!error.contains("Rope"), "{error}");
        }
        let config =
            Source::default().parse("[proxy]\nurl = 'http://me:Rope@:Rope@p:1'\npassword_file = 'secret'").unwrap();
        assert_eq!(keys(&config)["proxy.url"].as_str(), Some("http://me@p:1"));
        let config = Config { tls_cert: "".into(), tls_key: "".into(), ..config };
        let (settings, files) = portable::pack(&config.without_proxy_password()).unwrap();
        assert!(files.is_empty() && !format!("{settings} {config:?}").contains("Rope"));
        let bucket = load("[media.bucket]\noptions = { proxy_url = 'http://me:Rope@p:1' }").unwrap();
        assert!(!format!("{:?}", keys(&bucket)).contains("Rope"));
    }
}
