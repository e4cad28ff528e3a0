//! `rove-server backup init`: makes a node the writer of a repository.

use std::collections::BTreeMap;
use std::fs;
use std::io::Write as _;
use std::os::unix::fs::MetadataExt as _;
use std::path::Path;

use clap::Args;
use http::Method;
use rove_server_api::admin::client::{AdminError, ask};
use rove_server_api::admin::{Reloaded, Settings};
use rove_server_node::output::{span, word};
use rove_server_services::backup::{BackupError, Claimant, Key, Remembered, Repository, now_ms};
use rove_server_services::config::{BackupEdit, BackupSection, directory_of};

use super::{BackupCliError, BucketArgs, block_on, short_retries};
use crate::cli::{ConfigArgs, installed, say};
use crate::user;

/// The file for the access key from the environment of the command.
const SECRETS: &str = "backup-secrets.toml";
/// Variables of S3 clients, and their options. Of two for the same option, the first counts.
const VARIABLES: [(&str, &str); 6] = [
    ("AWS_ENDPOINT_URL_S3", "endpoint"),
    ("AWS_ENDPOINT_URL", "endpoint"),
    ("AWS_ENDPOINT", "endpoint"),
    ("AWS_REGION", "region"),
    ("AWS_DEFAULT_REGION", "region"),
    ("AWS_ALLOW_HTTP", "allow_http"),
];

#[derive(Debug, Args)]
#[command(after_help = "Examples:
  rove-server backup init /mnt/backups/rove --config rove.toml
  rove-server backup init s3://my-bucket/rove --config rove.toml \\
      --option endpoint=https://s3.example --secrets-file s3.toml

Run this on one node of the cluster, as its user. The node needs no restart. It does not have the
environment of this command, so the endpoint, the region and the access key of AWS_… variables are
saved with the configuration.

URL must be empty. If backup.key exists beside the configuration, URL may also have the backups of
this key: the node then continues them, with their schedule, in place of their last writer. The
command refuses backups of other data, and those that a node of another cluster still writes.")]
pub(super) struct InitArgs {
    /// A directory, s3://BUCKET/PREFIX, gs://BUCKET/PREFIX or az://CONTAINER/PREFIX
    #[arg(value_name = "URL", value_parser = rove_input::trimmed)]
    url: String,
    /// Take the backups also if another cluster still writes them, if they are of other data, or
    /// if they are gone
    #[arg(long)]
    take_over: bool,
    #[command(flatten)]
    bucket: BucketArgs,
    #[command(flatten)]
    config: ConfigArgs,
}

pub(super) fn run(args: &InitArgs) -> Result<(), BackupCliError> {
    let source = args.config.source();
    installed::become_user(&source).map_err(|error| BackupCliError::Failed(error.to_string()))?;
    let no_file =
        || BackupCliError::Usage("this command changes a configuration file; name it with --config".to_owned());
    let file = source.file.clone().ok_or_else(no_file)?;
    let config = source.read()?;
    let home = file.parent().unwrap_or(Path::new(""));
    if config.rehearsal {
        return Err(BackupCliError::Failed("this node is a rehearsal, which writes no backups".to_owned()));
    }
    user::become_owner(
        user::owner(&file).filter(|owner| user::owner(&config.data_dir).is_none_or(|data| data.0 == owner.0)),
    );
    let unchanged = |error| BackupCliError::Failed(format!("{} cannot be changed: {error}", file.display()));
    let mut edit = BackupEdit::read(&file, &source).map_err(unchanged)?;
    let old_url = edit.section.url.clone();
    let section = &mut edit.section;
    source.use_proxy_for(&args.url)?;
    let destination = args.bucket.destination(&args.url)?;
    let keeps_access =
        destination.url == old_url && destination.options.is_empty() && destination.secrets_file.as_os_str().is_empty();
    if !keeps_access {
        (section.url, section.secrets_file, section.options) =
            (destination.url, destination.secrets_file, destination.options);
    }
    let secrets = adopt_environment(section);
    if section.owner.is_empty() {
        section.owner = format!("{:032x}", rand::random::<u128>());
    }
    section.node = config.node_id;
    let resolved = edit.in_force(&source).map_err(unchanged)?;
    check_variables(&edit.section, &resolved, args)?;
    let url = resolved.url.clone();
    let key_file = &resolved.key_file;
    let repository = match take(&resolved, &config.data_dir, args.take_over) {
        Err(BackupError::NeedsChecksum { .. }) => {
            say("the bucket wants checksums, as with Object Lock: adding the option checksum_algorithm=sha256");
            edit.section.options.insert("checksum_algorithm".to_owned(), "sha256".to_owned());
            take(&edit.in_force(&source).map_err(unchanged)?, &config.data_dir, args.take_over)?
        }
        taken => taken?,
    };
    let section = &mut edit.section;
    continue_policy(section, &repository)?;
    if let Some(secrets) = secrets {
        let path = home.join(SECRETS);
        let written =
            fs::File::create(&path).and_then(|mut file| file.write_all(secrets.as_bytes()).and(file.sync_all()));
        written.map_err(BackupError::file(&path))?;
        section.secrets_file = SECRETS.into();
        say(&format!("saved the access key of the environment in {}, for the node", path.display()));
    }
    edit.write(&source).map_err(unchanged)?;

    let BackupSection { every_s, keep_s, keep_hourly, keep_daily, keep_monthly, .. } =
        edit.in_force(&source).map_err(unchanged)?;
    say(&format!(
        "node {} writes a backup to {url} every {every_s} s, and keeps each for {}",
        config.node_id,
        span(keep_s)
    ));
    if [keep_hourly, keep_daily, keep_monthly] != [0; 3] {
        say(&format!("it also keeps {keep_hourly} hourly, {keep_daily} daily and {keep_monthly} monthly backups"));
    }
    say(&format!("copy {} to a safe place away from the nodes: no backup can be read without it", key_file.display()));
    if !old_url.is_empty() && old_url != edit.section.url {
        say(&format!("the backups in {old_url} no longer expire: delete them when you do not need them"));
    }
    let disk = |path: &Path| fs::metadata(path).ok().map(|found| found.dev());
    if directory_of(&url).is_some_and(|dir| disk(&dir) == disk(&config.data_dir)) {
        say("warning: the backups are on the disk of data_dir, and would be lost with it");
    }
    match block_on(ask::<Reloaded>(&config.data_dir, Method::POST, "/v1/reload", None::<&()>))? {
        Ok(_) => {
            check_node(&block_on(ask(&config.data_dir, Method::GET, "/v1/settings", None::<&()>))??, &resolved)?;
            say(&format!("write the first backup now: rove-server backup run --config {}", word(file.display())));
        }
        Err(AdminError::NotRunning { .. }) => say("the node does not run: the schedule begins when it starts"),
        Err(error) => {
            say(&format!("warning: the node does not use the new settings before a reload or a restart: {error}"));
        }
    }
    Ok(())
}

/// Refuses a variable that would override what this command writes.
fn check_variables(written: &BackupSection, in_force: &BackupSection, args: &InitArgs) -> Result<(), BackupCliError> {
    let url = BucketArgs::default().destination(&in_force.url)?.url;
    let (variable, value) = if url != args.bucket.destination(&args.url)?.url {
        ("ROVE_BACKUP_URL", url)
    } else if in_force.node != written.node {
        ("ROVE_BACKUP_NODE", in_force.node.to_string())
    } else {
        return Ok(());
    };
    Err(BackupCliError::Usage(format!(
        "{variable} = {value} would override this command; change or remove the variable"
    )))
}

/// Checks that the running node has no variables that this command lacks.
fn check_node(settings: &Settings, section: &BackupSection) -> Result<(), BackupCliError> {
    let text = |key: &str| settings.get(key).and_then(toml::Value::as_str).unwrap_or_default();
    // A relative path depends on the node's working directory.
    let is_other = |theirs: &str, own: &Path| {
        let theirs = Path::new(theirs);
        let is_relative = theirs.is_relative() && directory_of(&theirs.to_string_lossy()).is_some();
        !is_relative
            && theirs != own
            && theirs.canonicalize().ok().is_none_or(|real| Some(real) != own.canonicalize().ok())
    };
    let own = [("backup.url", Path::new(&section.url)), ("backup.key_file", &section.key_file)];
    own.into_iter().find(|(key, own)| is_other(text(key), own)).map_or(Ok(()), |(key, _)| {
        Err(BackupCliError::Failed(format!(
            "the node uses {key} = {}, from its environment. Run this command with the node's ROVE_… variables, \
             and with an empty place for the backups",
            text(key)
        )))
    })
}

/// Makes the node the owner of its repository. Creates the key if there is none.
fn take(section: &BackupSection, data_dir: &Path, force: bool) -> Result<Repository, BackupError> {
    let key_file = &section.key_file;
    let memory = Remembered::read(data_dir);
    let has_key = key_file.exists();
    let key = if has_key { Key::read(key_file)? } else { Key::generate() };
    let repository = Repository::prepare(&section.destination(), key.clone(), short_retries())?;
    let had_backups = memory.get().writers.values().any(|writer| writer.url == section.url && writer.newest_ms > 0);
    if had_backups && !force && repository.backups()?.is_empty() {
        return Err(BackupError::Gone(section.url.clone()));
    }
    if !has_key {
        key.write(key_file)?;
    } else if !force && !repository.listed()?.is_empty() {
        say("the place has backups: checking that no other cluster writes them. In a bucket, this takes 80 s");
    }
    let taken = Claimant::new(section, data_dir, &memory).take(&repository, force, now_ms());
    // The write may have arrived although it has failed. The key must stay then.
    if taken.is_err()
        && !has_key
        && Repository::prepare(&section.destination(), Key::generate(), short_retries()).is_ok()
    {
        _ = fs::remove_file(key_file);
    }
    taken.map(|()| repository)
}

/// Gives the keys that are not set the values with which the backups were written.
fn continue_policy(section: &mut BackupSection, repository: &Repository) -> Result<(), BackupError> {
    const DAY_S: u64 = 86_400;
    let stored = repository.policy()?;
    // An earlier `backup init` may have written the default, for another place.
    if section.keep_s == BackupSection::default().keep_s && stored.is_none_or(|policy| policy.keep_s > section.keep_s) {
        section.unset.push("keep_s");
    }
    if let Some(policy) = stored {
        section.continue_with(policy);
    } else if let Some(oldest) = repository.backups()?.first()
        && section.unset.contains(&"keep_s")
    {
        // Release 0.1.0 stores no policy. The margin gives the operator time to decide.
        let days = (now_ms().saturating_sub(oldest.time_ms) / 1_000).div_ceil(DAY_S);
        let days = days + if days > 8 { 30 } else { 1 };
        section.keep_s = section.keep_s.max(days.min(3_650) * DAY_S);
        say("warning: the backups do not say how long they were kept. backup.keep_s covers the oldest one: check it");
    }
    Ok(())
}

/// Adds the S3 options of this process's environment. Returns the text of a file with its access
/// key, unless the key is temporary or the section has a file.
fn adopt_environment(section: &mut BackupSection) -> Option<String> {
    if !section.url.starts_with("s3://") {
        return None;
    }
    let variable = |name: &str| std::env::var(name).ok().filter(|value| !value.is_empty());
    for (option, value) in VARIABLES.into_iter().filter_map(|(name, option)| Some((option, variable(name)?))) {
        section.options.entry(option.to_owned()).or_insert(value);
    }
    if !section.secrets_file.as_os_str().is_empty() {
        return None;
    }
    if variable("AWS_SESSION_TOKEN").is_some() {
        say("warning: the access key is temporary (AWS_SESSION_TOKEN), and is not saved. The node writes no \
             backups unless its machine has a role for the bucket; otherwise give --secrets-file");
        return None;
    }
    let secrets =
        [("access_key_id", variable("AWS_ACCESS_KEY_ID")?), ("secret_access_key", variable("AWS_SECRET_ACCESS_KEY")?)];
    toml::to_string(&BTreeMap::from(secrets)).ok()
}
