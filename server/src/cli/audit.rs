//! `rove-server admin audit`: prints the audit log of the cluster.

use std::num::NonZeroUsize;

use clap::Args;
use http::Method;
use jiff::Timestamp;
use jiff::tz::TimeZone;
use rove_server_api::admin::audit::AuditPage;
use rove_server_api::admin::pages::LARGEST_PAGE;
use rove_server_node::output::{Progress, print};
use rove_server_services::audit::AuditKind;

use super::ConfigArgs;
use super::account::escaped;
use super::admin::{AdminCliError, asked, json};

#[derive(Debug, Args)]
#[command(after_help = "Examples:
  rove-server admin audit --kind operator --config rove.toml
  rove-server admin audit --kind failed-log-in --since 2 hours ago --config rove.toml
  rove-server admin audit --actor rides --search rider-7 --json --config rove.toml

Every node has the records of all nodes. The newest come first. See docs/operating/audit.md.")]
pub(super) struct AuditArgs {
    /// Only records from this time on, in UTC, such as 2025-01-31 18:00 or 2 hours ago
    #[arg(long, value_name = "DATE", num_args = 1..)]
    since: Vec<String>,
    /// Only records of this kind
    #[arg(long, value_parser = AuditKind::ALL.map(AuditKind::name))]
    kind: Option<String>,
    /// Only records of this handle, key id or address, or of `local` or `remote` operators
    #[arg(long)]
    actor: Option<String>,
    /// Only records with this text in the route or in a detail
    #[arg(long, value_name = "TEXT")]
    search: Option<String>,
    /// Continue after an earlier page
    #[arg(long, value_name = "CURSOR")]
    after: Option<String>,
    /// The most records to print
    #[arg(long, default_value = "100")]
    limit: NonZeroUsize,
    #[command(flatten)]
    config: ConfigArgs,
    /// Print JSON
    #[arg(long)]
    json: bool,
}

pub(super) fn run(args: &AuditArgs) -> Result<(), AdminCliError> {
    let text = args.since.join(" ");
    let now = Timestamp::now().to_zoned_datetime(TimeZone::UTC);
    let since = (!args.since.is_empty()).then(|| rove_input::since(&text, &now)).transpose();
    let since = since.map_err(|error| AdminCliError::Since(text, error))?;
    let since_ms = since.map_or(0, |since| since.timestamp().as_millisecond().max(0));
    let actor = args.actor.as_deref().map(rove_text::bare_handle);
    let page = |after: Option<&str>, found: usize| -> Result<AuditPage, AdminCliError> {
        let texts =
            [("kind", args.kind.as_deref()), ("actor", actor), ("search", args.search.as_deref()), ("after", after)];
        let texts: String =
            texts.into_iter().filter_map(|(name, text)| Some(format!("&{name}={}", escaped(text?)))).collect();
        let limit = (args.limit.get() - found).min(LARGEST_PAGE);
        asked(&args.config, Method::GET, &format!("/v1/audit?since_ms={since_ms}&limit={limit}{texts}"), None::<&()>)
    };
    let mut all = page(args.after.as_deref(), 0)?;
    let mut progress = Progress::default();
    while all.next.is_some() && all.records.len() < args.limit.get() {
        progress.show(format_args!("searching; found {} records", all.records.len()));
        let more = page(all.next.as_deref(), all.records.len())?;
        all.records.extend(more.records);
        all.next = more.next;
    }
    print(&if args.json { json(&all) } else { all.to_string() });
    Ok(())
}
