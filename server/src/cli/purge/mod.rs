//! `rove-server admin purge`: counts the messages from before a date, asks, and plans their erasure.

use clap::Args;
use http::Method;
use jiff::Timestamp;
use jiff::tz::TimeZone;
use rove_core::conversation::PurgeCount;
use rove_server_api::admin::client::{AdminError, ask};
use rove_server_api::admin::purge::plans::{PLANS, PlanPurge, Plans};
use rove_server_api::admin::purge::{PURGE, Purge, Purged};
use rove_server_api::admin::size::Size;
use rove_server_api::admin::status::Status;
use rove_server_node::output::{Progress, confirmed, print, say};
use serde::Serialize;

use super::ConfigArgs;
use super::admin::{AdminCliError, asked, json, runtime};

#[derive(Debug, Args)]
#[command(after_help = "Examples:
  rove-server admin purge --before 2025-01-01 --dry-run --config rove.toml   only count
  rove-server admin purge --before 1 March 2025 --config rove.toml           count, ask, plan
  rove-server admin purge --cancel --config rove.toml
  rove-server admin purge --before 90 days ago --yes --config rove.toml      for scripts

Run it on one node. A day later, all nodes erase the messages, and devices do so when they next
connect. After that, only a backup has them.
See docs/operating/retention.md.")]
pub(super) struct PurgeArgs {
    /// Such as 2025-01-31, 31 January 2025, 2025-01-31 18:00 or 90 days ago. Messages of the named
    /// day stay
    #[arg(long, value_name = "DATE", required_unless_present_any = ["cancel", "list"], num_args = 1..)]
    before: Vec<String>,
    /// The time zone of the date, such as Europe/Berlin [default: UTC]
    #[arg(long, value_name = "ZONE", value_parser = TimeZone::get)]
    time_zone: Option<TimeZone>,
    /// Count the messages, but erase nothing
    #[arg(long)]
    dry_run: bool,
    /// Erase at once instead of after a day. If this is interrupted, run it again
    #[arg(long)]
    now: bool,
    /// Cancel all purges that wait
    #[arg(long, conflicts_with_all = ["before", "now", "dry_run", "list"])]
    cancel: bool,
    /// Print the purges that wait
    #[arg(long, conflicts_with_all = ["before", "now", "dry_run"])]
    list: bool,
    /// Erase without asking
    #[arg(long, short)]
    yes: bool,
    #[command(flatten)]
    config: ConfigArgs,
    /// Print JSON
    #[arg(long)]
    json: bool,
}

#[derive(Debug, thiserror::Error)]
pub(super) enum PurgeError {
    #[error("--before {0}: {1}")]
    Date(String, rove_input::DateError),
    #[error("nothing was erased; add --yes to erase these messages without a question")]
    Unconfirmed,
    #[error("nothing was erased; run a purge with --now on node {0}, which writes a backup first")]
    BackupsElsewhere(u64),
    #[error("{0}\nThe purge is incomplete. Run the same command again, on any node, to continue it.")]
    Interrupted(AdminError),
}

#[derive(Serialize)]
struct Summary {
    dry_run: bool,
    before_ms: u64,
    /// When a planned purge begins.
    #[serde(skip_serializing_if = "Option::is_none")]
    due_ms: Option<u64>,
    #[serde(flatten)]
    found: PurgeCount,
}

pub(super) fn run(args: &PurgeArgs) -> Result<(), AdminCliError> {
    if args.cancel || args.list {
        let plans: Plans =
            asked(&args.config, if args.list { Method::GET } else { Method::DELETE }, PLANS, None::<&()>)?;
        if args.cancel && !plans.purges.is_empty() {
            say("cancelled:");
        }
        print(&if args.json { json(&plans) } else { plans.to_string() });
        return Ok(());
    }
    let now = Timestamp::now().to_zoned_datetime(args.time_zone.clone().unwrap_or(TimeZone::UTC));
    let text = args.before.join(" ");
    let before = rove_input::past(&text, &now).map_err(|error| PurgeError::Date(text, error))?;
    let before_ms = before.timestamp().as_millisecond().unsigned_abs();
    let before = before.strftime("%-d %B %Y, %H:%M:%S %Z");
    let purge = Purge { before_ms, ..Purge::default() };
    let mut found = count(&args.config, purge)?;
    let mut result = format!("From before {before}:\n{}", table(&found));
    let mut due_ms = None;
    if args.dry_run {
        result.push_str("\nThis was a dry run: nothing was erased.");
    } else {
        if args.now {
            check_backup_node(&args.config)?;
        }
        say(&result);
        let total = found.messages;
        if !args.yes && total + found.reactions > 0 && !confirmed("Erase them on all nodes?") {
            return Err(PurgeError::Unconfirmed.into());
        }
        if !args.now {
            let plans: Plans = asked(&args.config, Method::POST, PLANS, Some(&PlanPurge { before_ms }))?;
            due_ms = plans.purges.first().map(|plan| plan.due_ms);
            result = format!("planned {plans}; `rove-server admin purge --cancel` cancels it");
            print(&if args.json { json(&Summary { dry_run: false, before_ms, due_ms, found }) } else { result });
            return Ok(());
        }
        super::backup::before_erasure(&args.config)?;
        let erased =
            pass(&args.config, &Method::POST, purge, |sum| format!("erased {} of {total} messages", sum.messages));
        found = erased.map_err(|error| match error {
            AdminCliError::Admin(error) => PurgeError::Interrupted(error).into(),
            error => error,
        })?;
        result = format!("erased {} messages and {} reactions", found.messages, found.reactions);
    }
    print(&if args.json { json(&Summary { dry_run: args.dry_run, before_ms, due_ms, found }) } else { result });
    Ok(())
}

/// Fails if only another node could write a backup before the purge.
fn check_backup_node(config: &ConfigArgs) -> Result<(), AdminCliError> {
    let status: Status = asked(config, Method::GET, "/v1/status", None::<&()>)?;
    match status.backup_node {
        Some(node) if status.backup.is_none() && node != status.node => Err(PurgeError::BackupsElsewhere(node).into()),
        _ => Ok(()),
    }
}

/// Counts what a purge would erase.
pub(super) fn count(config: &ConfigArgs, purge: Purge) -> Result<PurgeCount, AdminCliError> {
    pass(config, &Method::GET, purge, |sum| format!("counted {} messages", sum.messages + sum.kept))
}

/// Counts or erases in all partitions, and shows `line` as the progress.
fn pass(
    config: &ConfigArgs,
    method: &Method,
    mut request: Purge,
    line: impl Fn(&PurgeCount) -> String,
) -> Result<PurgeCount, AdminCliError> {
    let data_dir = config.data_dir()?;
    let runtime = runtime()?;
    let mut sum = PurgeCount::default();
    let mut progress = Progress::default();
    loop {
        let Purged { found, next } = runtime.block_on(ask(&data_dir, method.clone(), PURGE, Some(&request)))?;
        sum += found;
        if next.is_none() {
            return Ok(sum);
        }
        request.from = next;
        progress.show(format_args!("{}", line(&sum)));
    }
}

pub(super) fn table(PurgeCount { messages, reactions, files, file_bytes, kept }: &PurgeCount) -> String {
    let rest = match (messages, kept) {
        (1.., 0) => "These are ALL messages of the server.".to_owned(),
        _ => format!("{kept} newer messages stay."),
    };
    let size = Size(*file_bytes);
    format!("{messages:>9}  messages\n{reactions:>9}  reactions\n{files:>9}  files, {size}\n{rest}")
}
