//! The flags of `rove-server init` that write `[acme]`.

use std::net::SocketAddr;
use std::path::PathBuf;

use clap::Args;
use rove_server_services::config::{AcmeSection, ConfigError, certifiable};

#[derive(Debug, Default, Args)]
pub(super) struct AcmeArgs {
    /// Get the certificate for --host by ACME, and accept the CA's terms of service
    #[arg(long = "acme", id = "acme", value_name = "EMAIL")]
    email: Option<String>,
    /// Directory of the ACME CA, if it is not Let's Encrypt
    #[arg(long = "acme-directory", id = "acme_directory", value_name = "URL", requires = "acme", value_parser = rove_input::trimmed)]
    directory: Option<String>,
    /// Root certificate with which to check the server of --acme-directory
    #[arg(long = "acme-ca", id = "acme_ca", value_name = "FILE", requires = "acme_directory", value_parser = rove_input::path_parser())]
    ca_file: Option<PathBuf>,
    /// Address for the challenges of the CA, if it is not port 80
    #[arg(long = "acme-listen", id = "acme_listen", value_name = "ADDRESS", requires = "acme")]
    listen: Option<SocketAddr>,
}

impl AcmeArgs {
    /// Returns the table for the end of the configuration; it is empty without `--acme`. `host` is
    /// the value of `--host`, and `is_advertised` tells whether `advertise` has it.
    pub(super) fn table(&self, host: Option<&str>, is_advertised: bool) -> Result<String, ConfigError> {
        let Some(email) = &self.email else { return Ok(String::new()) };
        let wrong = |key, value: &str, advice: String| ConfigError::Value { key, value: value.to_owned(), advice };
        let advice = "--acme needs the DNS name of this machine, such as chat.example";
        let name =
            host.and_then(certifiable).ok_or_else(|| wrong("--host", host.unwrap_or("\"\""), advice.to_owned()))?;
        let defaults = AcmeSection::new(email.trim());
        let section = AcmeSection {
            directory: self.directory.as_deref().map_or(defaults.directory.as_str(), str::trim).to_owned(),
            // A relative path in the file would be relative to the file.
            ca_file: self.ca_file.as_ref().map(|file| std::path::absolute(file).unwrap_or_else(|_| file.clone())),
            listen: self.listen.unwrap_or(defaults.listen),
            names: if is_advertised { Vec::new() } else { vec![name] },
            email: defaults.email,
        };
        section.check()?;
        section.roots()?;
        let keys = toml::to_string(&section).map_err(|error| wrong("--acme", email, error.to_string()))?;
        Ok(format!("\n[acme]\n{keys}"))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use rove_server_services::config::Config;

    #[test]
    fn the_table_has_the_host_unless_it_is_advertised() {
        let args = AcmeArgs { email: Some("a@b.example".to_owned()), ..AcmeArgs::default() };
        let section = |is_advertised| {
            toml::from_str::<Config>(&args.table(Some("Chat.example"), is_advertised).unwrap()).unwrap().acme.unwrap()
        };
        assert_eq!(section(true), AcmeSection::new("a@b.example"));
        assert_eq!(section(false).names, ["chat.example"]);
        assert!(args.table(Some("10.0.0.1"), true).unwrap_err().to_string().contains("DNS name"));
        assert_eq!(AcmeArgs::default().table(None, false).unwrap(), "");
    }
}
