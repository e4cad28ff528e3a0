//! `rove-server admin report`: lists and closes reports of accounts.

use clap::{Args, Subcommand};
use http::Method;

use super::ConfigArgs;
use super::admin::{AdminCliError, asked, json};
use crate::admin::reports::Reports;

#[derive(Debug, Subcommand)]
#[command(after_help = "Examples:
  rove-server admin report list --config rove.toml
  rove-server admin account suspend mallory --config rove.toml
  rove-server admin report close 7316402993152 --config rove.toml")]
pub(super) enum ReportCommand {
    /// Print the open reports with the reported messages, the oldest first
    List(ListArgs),
    /// Close a report. Its comment and its copies of messages are erased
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

pub(super) fn manage(command: &ReportCommand) -> Result<(), AdminCliError> {
    match command {
        ReportCommand::List(ListArgs { closed, config, json: as_json }) => {
            let path = format!("/v1/reports?closed={closed}");
            let reports: Reports = asked(config, Method::GET, &path, None::<&()>)?;
            super::print(&if *as_json { json(&reports) } else { reports.to_string() });
        }
        ReportCommand::Close(CloseArgs { report, config }) => {
            let path = format!("/v1/reports/{report}/close");
            asked::<()>(config, Method::POST, &path, None::<&()>)?;
            super::print(&format!("report {report} is closed"));
        }
    }
    Ok(())
}
