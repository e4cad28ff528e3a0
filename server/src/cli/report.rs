//! `rove-server admin report`: lists and closes reports of accounts, and saves their files.

use std::fs::File;
use std::io::{self, Write as _};
use std::os::unix::fs::OpenOptionsExt as _;
use std::path::{Path, PathBuf};

use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use clap::{Args, Subcommand};
use http::Method;
use ring::aead::{AES_256_GCM, Aad, LessSafeKey, Nonce, UnboundKey};
use rove_protocol::file::segments;
use rove_server_api::admin::client::ask_for_bytes;
use rove_server_api::admin::reports::Reports;
use rove_server_services::readable::DescribedFile;

use super::ConfigArgs;
use super::admin::{AdminCliError, asked, json, runtime};

#[derive(Debug, Subcommand)]
#[command(after_help = "Examples:
  rove-server admin report list --config rove.toml
  rove-server admin report save 7316402993152 evidence --config rove.toml
  rove-server admin account suspend mallory --config rove.toml
  rove-server admin report close 7316402993152 --config rove.toml")]
pub(super) enum ReportCommand {
    /// Print the open reports with the reported messages, the oldest first
    List(ListArgs),
    /// Decrypt the files of an open report into a directory. Each is named by its hash
    Save(SaveArgs),
    /// Delete a reported message for all members. The report keeps its copy
    RemoveMessage {
        #[command(flatten)]
        report: CloseArgs,
        /// The seq of the message, if the report has several
        seq: Option<u64>,
    },
    /// Close a report. Its comment and its copies of messages and files are erased
    Close(CloseArgs),
}

#[derive(Debug, Args)]
pub(super) struct ListArgs {
    /// Also print closed reports
    #[arg(long)]
    closed: bool,
    #[command(flatten)]
    config: ConfigArgs,
    /// Print JSON
    #[arg(long)]
    json: bool,
}

#[derive(Debug, Args)]
pub(super) struct CloseArgs {
    /// The number of the report, as in the list
    report: u64,
    #[command(flatten)]
    config: ConfigArgs,
}

#[derive(Debug, Args)]
pub(super) struct SaveArgs {
    /// The number of the report, as in the list
    report: u64,
    /// It is created if needed
    #[arg(value_parser = rove_input::path_parser())]
    directory: PathBuf,
    #[command(flatten)]
    config: ConfigArgs,
}

#[derive(Debug, thiserror::Error)]
pub(super) enum SaveError {
    #[error("there is no open report with the number {0}; see `rove-server admin report list`")]
    NoReport(u64),
    #[error("{0}: {1}")]
    Write(PathBuf, io::Error),
}

pub(super) fn manage(command: &ReportCommand) -> Result<(), AdminCliError> {
    match command {
        ReportCommand::List(ListArgs { closed, config, json: as_json }) => {
            let mut all = Reports { reports: Vec::new(), next: Some(0) };
            while let Some(after) = all.next {
                let path = format!("/v1/reports?closed={closed}&after={after}");
                let page: Reports = asked(config, Method::GET, &path, None::<&()>)?;
                all.reports.extend(page.reports);
                all.next = page.next;
            }
            super::print(&if *as_json { json(&all) } else { all.to_string() });
        }
        ReportCommand::Save(args) => save(args)?,
        ReportCommand::RemoveMessage { report: CloseArgs { report, config }, seq } => {
            let path = format!("/v1/reports/{report}/remove-message");
            asked::<()>(
                config,
                Method::POST,
                &path,
                Some(&rove_server_api::admin::reports::RemoveMessage { seq: *seq }),
            )?;
            super::print(&format!("the message is deleted; report {report} stays open"));
        }
        ReportCommand::Close(CloseArgs { report, config }) => {
            let path = format!("/v1/reports/{report}/close");
            asked::<()>(config, Method::POST, &path, None::<&()>)?;
            super::print(&format!("report {report} is closed"));
        }
    }
    Ok(())
}

fn save(SaveArgs { report, directory, config }: &SaveArgs) -> Result<(), AdminCliError> {
    let path = format!("/v1/reports?after={}&limit=1", report.saturating_sub(1));
    let Reports { reports, .. } = asked(config, Method::GET, &path, None::<&()>)?;
    let found = reports.into_iter().find(|one| one.report == *report).ok_or(SaveError::NoReport(*report))?;
    if found.messages.iter().all(|message| message.files.is_empty()) {
        super::say(&format!("report {report} has no files; `rove-server admin report list` shows its texts"));
    }
    std::fs::create_dir_all(directory).map_err(|error| SaveError::Write(directory.clone(), error))?;
    let data_dir = config.data_dir()?;
    let runtime = runtime()?;
    for file in found.messages.iter().flat_map(|message| &message.files) {
        let segment = |index| {
            let path = format!("/v1/reports/{report}/files/{}/{index}", file.sha256);
            Ok(runtime.block_on(ask_for_bytes(&data_dir, Method::GET, &path, None::<&()>))?.into())
        };
        // The sender has chosen the name, so it is only printed.
        let path = directory.join(&file.sha256);
        let note = if decrypt(file, segment, &path)? { "" } else { "  incomplete: the sender's key does not fit" };
        super::print(&format!("{}  {:?}{note}", path.display(), file.name));
    }
    Ok(())
}

/// Writes the original of a file to `path`, and its preview beside it, because the two may show
/// different things. Returns false if a segment cannot be decrypted.
pub(super) fn decrypt(
    file: &DescribedFile,
    segment: impl Fn(u64) -> Result<Vec<u8>, AdminCliError>,
    path: &Path,
) -> Result<bool, AdminCliError> {
    let key = URL_SAFE_NO_PAD.decode(&file.key).ok().and_then(|key| UnboundKey::new(&AES_256_GCM, &key).ok());
    let (Some(key), Some(size)) = (key.map(LessSafeKey::new), segments::plain_size(file.sealed_size)) else {
        return Ok(false);
    };
    let failed = |error| SaveError::Write(path.to_owned(), error);
    let create = |path: &Path| File::options().write(true).create(true).truncate(true).mode(0o600).open(path);
    let mut original = create(path).map_err(failed)?;
    let count = segments::count(size);
    for index in 0..count {
        let mut bytes = segment(index)?;
        let nonce = segments::nonce(index, index + 1 == count);
        let Ok(plain) = key.open_in_place(Nonce::assume_unique_for_key(nonce), Aad::empty(), &mut bytes) else {
            return Ok(false);
        };
        // A preview fits into the first segment.
        let preview_size = if index == 0 { plain.len().min(file.preview_size as usize) } else { 0 };
        let (preview, rest) = plain.split_at(preview_size);
        if !preview.is_empty() {
            create(&path.with_extension("preview")).and_then(|mut file| file.write_all(preview)).map_err(failed)?;
        }
        original.write_all(rest).map_err(failed)?;
    }
    Ok(true)
}
