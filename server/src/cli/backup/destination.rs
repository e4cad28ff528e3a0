//! The arguments that say where backups are.

use std::path::PathBuf;

use clap::Args;
use rove_server_node::output::word;
use rove_server_services::config::{BucketSection, directory_of, without_passwords};

use super::BackupCliError;

#[derive(Debug, Default, Args)]
pub(in crate::cli) struct BucketArgs {
    /// For a bucket: an option such as endpoint=https://s3.example or region=eu-central-1; may be
    /// repeated. The usual variables, such as AWS_ENDPOINT, work too
    #[arg(long = "option", value_name = "KEY=VALUE", value_parser = option)]
    options: Vec<(String, String)>,
    /// For a bucket: a TOML file with access_key_id and secret_access_key
    #[arg(long, value_name = "FILE", value_parser = rove_input::path_parser())]
    secrets_file: Option<PathBuf>,
}

fn option(text: &str) -> Result<(String, String), &'static str> {
    let (key, value) = text.split_once('=').ok_or("expected KEY=VALUE")?;
    Ok((key.trim().to_owned(), value.trim().to_owned()))
}

impl BucketArgs {
    /// Returns `url` and these arguments, for a command that the operator may paste into a shell.
    pub(in crate::cli) fn words(&self, url: &str) -> Result<String, BackupCliError> {
        let destination = self.destination(url)?;
        let is_secret = |key: &str| ["secret", "key", "token"].iter().any(|part| key.contains(part));
        let option = |(key, value): (&String, &String)| {
            let value = &if key.contains("proxy") { without_passwords(value) } else { value.clone() };
            format!(" --option {}", word(format!("{key}={}", if is_secret(key) { "…" } else { value })))
        };
        let secrets =
            self.secrets_file.as_ref().map(|_| format!(" --secrets-file {}", word(destination.secrets_file.display())));
        Ok([word(&destination.url)].into_iter().chain(destination.options.iter().map(option)).chain(secrets).collect())
    }

    /// Returns the place of `url`, with absolute paths: the node has another working directory.
    pub(in crate::cli) fn destination(&self, url: &str) -> Result<BucketSection, BackupCliError> {
        let absolute = |path: &PathBuf| {
            let wrong = |error| BackupCliError::Usage(format!("\"{}\" is not a path: {error}", path.display()));
            std::path::absolute(path).map(|path| path.components().collect::<PathBuf>()).map_err(wrong)
        };
        let url = url.trim();
        let dir = directory_of(url).map(rove_input::path).transpose();
        let dir = dir.map_err(|error| BackupCliError::Usage(format!("\"{url}\" is not a path: {error}")))?;
        let dir = dir.as_ref().map(absolute).transpose()?;
        if dir.is_some() && (self.secrets_file.is_some() || !self.options.is_empty()) {
            return Err(BackupCliError::Usage(format!(
                "{url} is a directory: --option and --secrets-file are for s3://…"
            )));
        }
        Ok(BucketSection {
            url: dir.map_or_else(|| url.trim_end_matches('/').to_owned(), |dir| dir.display().to_string()),
            secrets_file: self.secrets_file.as_ref().map(absolute).transpose()?.unwrap_or_default(),
            options: self.options.iter().cloned().collect(),
        })
    }
}
