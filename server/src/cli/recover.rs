//! `rove-server admin group recover`: copies one conversation of a backup into a new group.

use std::path::{Path, PathBuf};

use clap::Args;
use http::Method;
use rove_core::command::import::{Import, Imported};
use rove_core::conversation::recovery::{LaterChanges, LeftOut, Original};
use rove_core::directory::Digest;
use rove_protocol::ids::{AccountId, ConversationId};
use rove_server_api::admin::client::{AdminError, ask_with_bytes};
use rove_server_api::admin::import::recovery::{AfterBackup, LATER_CHANGES};
use rove_server_api::admin::import::{Added, FILES, HISTORY};
use rove_server_node::output::Progress;
use rove_server_services::backup::Repository;
use serde::Serialize;

use super::admin::{AdminCliError, asked, json, runtime};
use super::backup::{self, BackupCliError, BucketArgs};
use super::{ConfigArgs, print};
use crate::user::{become_owner, owner};

/// The bytes of a file, or the steps of an import, in one request.
const CHUNK_BYTES: usize = 1 << 20;
const STEPS: usize = 16;

#[derive(Debug, Args)]
#[command(after_help = "Examples:
  rove-server admin group recover 5f0c6a1e9b7d4c3a8e2f1b0d9c8a7e6f --backup 42 --config rove.toml
  rove-server admin group recover 5f0c6a1e9b7d4c3a8e2f1b0d9c8a7e6f --at \"3 hours ago\" --config rove.toml

Run it on the node that writes the backups, or give --from and --key. It needs room for one
partition in data_dir. If it is interrupted, run it again with the same backup.")]
pub(super) struct RecoverArgs {
    /// The id of the group or of the direct conversation
    #[arg(value_parser = conversation_id)]
    group: ConversationId,
    /// The number of the backup, as in `backup list`
    #[arg(long, value_name = "NUMBER", required_unless_present = "at", conflicts_with = "at")]
    backup: Option<u64>,
    /// Take the newest backup from before this time (UTC)
    #[arg(long, value_name = "TIME")]
    at: Option<String>,
    /// Directory or bucket with the backups [default: that of the configuration]
    #[arg(long, value_name = "URL", requires = "key", value_parser = rove_input::trimmed)]
    from: Option<String>,
    /// The file backup.key, with --from
    #[arg(long, value_name = "FILE", requires = "from", value_parser = rove_input::path_parser())]
    key: Option<PathBuf>,
    #[command(flatten)]
    bucket: BucketArgs,
    #[command(flatten)]
    config: ConfigArgs,
    /// Print JSON
    #[arg(long)]
    json: bool,
}

#[derive(Serialize)]
struct Summary {
    group: String,
    backup: u64,
    #[serde(flatten)]
    posts: Imported,
    left_out: LeftOut,
}

/// A directory with everybody's messages, which must not outlast the command.
struct Scratch(PathBuf);

impl Drop for Scratch {
    fn drop(&mut self) {
        _ = std::fs::remove_dir_all(&self.0);
    }
}

fn conversation_id(text: &str) -> Result<ConversationId, &'static str> {
    rove_input::unquote(text).parse().map_err(|_| "the id of a conversation has 32 hexadecimal digits")
}

pub(super) fn run(args: &RecoverArgs) -> Result<(), AdminCliError> {
    let given = args.from.as_deref().zip(args.key.as_deref());
    let repository = backup::open_at(given, &args.bucket, &args.config, backup::long_retries())?;
    let number = backup::chosen(&repository, args.backup, args.at.as_deref())?;
    let data_dir = args.config.data_dir()?;
    asked::<()>(&args.config, Method::GET, "/v1/alive", None::<&()>)?;
    become_owner(owner(&data_dir));
    let scratch = Scratch(data_dir.join(rove_server_services::backup::RECOVERING));
    // A killed command leaves its directory.
    drop(Scratch(scratch.0.clone()));
    let extract = repository.extract(number, args.group, &scratch.0, &mut backup::show_progress());
    let extract = extract.map_err(BackupCliError::from)?;
    let original = Original::read(&extract.state, extract.partition, args.group)?;
    let backup = extract.entry.number;
    let mut later = LaterChanges { next: Some(original.head()), ..LaterChanges::default() };
    let mut accounts = original.accounts();
    while let Some(after) = later.next {
        let request = AfterBackup { backup, conversation: args.group, after, accounts: std::mem::take(&mut accounts) };
        later.add(asked(&args.config, Method::POST, LATER_CHANGES, Some(&request))?);
    }
    let digest = Digest::of_parts(&[b"recovered", &args.group.0, &extract.entry.time_ms.to_be_bytes()]);
    let key = std::array::from_fn(|index| digest.0[index]);
    let mut posts = Imported::default();
    let mut progress = Progress::default();
    let left_out = original.copy(key, &later, |part, seq| {
        upload(&repository, &data_dir, part)?;
        let mut steps = part.steps.chunks(STEPS).map(<[_]>::to_vec);
        let first = Import { steps: steps.next().unwrap_or_default(), ..part.clone() };
        let rest = Import { members: Vec::new(), steps: Vec::new(), ..part.clone() };
        for request in std::iter::once(first).chain(steps.map(|steps| Import { steps, ..rest.clone() })) {
            let added: Option<Added> = asked(&args.config, Method::POST, HISTORY, Some(&request))?;
            posts +=
                added.ok_or_else(|| AdminError::Refused("another import has the new group's id".to_owned()))?.posts;
        }
        progress.show(format_args!("recovered {seq} of {} events", original.head()));
        Ok::<_, AdminCliError>(())
    })?;
    let summary = Summary { group: ConversationId::group(AccountId(0), key).to_string(), backup, posts, left_out };
    print(&if args.json { json(&summary) } else { summary.describe() });
    Ok(())
}

/// Uploads the files of a part from the backup.
fn upload(repository: &Repository, data_dir: &Path, part: &Import) -> Result<(), AdminCliError> {
    let runtime = runtime()?;
    for (step, post) in part.steps.iter().filter_map(|step| Some((step, step.post()?))) {
        for file in step.files() {
            let base = format!("{FILES}/{}/{}/{}/{}", part.conversation(), post.author.0, file.sha256, file.size);
            for piece in repository.file(*file) {
                let (start, bytes) = piece.map_err(BackupCliError::from)?;
                for (offset, chunk) in (start..).step_by(CHUNK_BYTES).zip(bytes.chunks(CHUNK_BYTES)) {
                    runtime.block_on(ask_with_bytes(
                        data_dir,
                        Method::PUT,
                        &format!("{base}/{offset}"),
                        chunk.to_vec(),
                    ))?;
                }
            }
        }
    }
    Ok(())
}

impl Summary {
    fn describe(&self) -> String {
        let Self { group, backup, posts, left_out } = self;
        let counts = [
            (posts.repeated.into(), "were recovered before"),
            (left_out.taken_back, "were deleted or edited after the backup"),
            (left_out.disappearing, "are disappearing messages"),
            (posts.expired.into(), "are older than keep_days"),
            (posts.refused.into(), "are of suspended or erased accounts, or from before their author last joined"),
            (left_out.other, "have no text or file, or no remaining member could see them"),
        ];
        let lines = counts.iter().filter(|(count, _)| *count > 0).map(|(count, why)| format!("  {count} {why}"));
        let first = format!(
            "recovered {} messages and {} reactions from backup {backup} into the new group {group}",
            posts.messages, posts.reactions
        );
        std::iter::once(first).chain(lines).collect::<Vec<_>>().join("\n")
    }
}
