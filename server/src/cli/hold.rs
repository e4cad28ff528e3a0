//! `rove-server admin hold`: places, lists, exports and releases legal holds.

use clap::{Args, Subcommand};
use http::Method;
use rove_server_api::admin::holds::{HoldList, HoldSubject};
use rove_server_node::output::confirmed;

use super::admin::{AdminCliError, asked, json};
use super::export::ExportArgs;
use super::{ConfigArgs, print};

#[derive(Debug, Subcommand)]
#[command(after_help = "Examples:
  rove-server admin hold place --account alice --config rove.toml
  rove-server admin hold place --conversation 5f0c6a1e9b7d4c3a8e2f1b0d9c8a7e6f --config rove.toml
  rove-server admin hold export --files evidence --config rove.toml > erased.jsonl

Under a hold, the server keeps a copy of each message that is edited, deleted, purged or expires.
Members notice nothing. See docs/operating/retention.md.")]
pub(super) enum HoldCommand {
    /// Keep copies of what an account has written, or of a whole conversation
    Place(SubjectArgs),
    /// Print the holds
    List {
        #[command(flatten)]
        config: ConfigArgs,
        /// Print JSON
        #[arg(long)]
        json: bool,
    },
    /// Print the copies of all holds as JSON Lines
    Export(ExportArgs),
    /// End a hold, and erase the copies that no other one covers
    Release {
        #[command(flatten)]
        subject: SubjectArgs,
        /// Release it without asking
        #[arg(long, short)]
        yes: bool,
    },
}

#[derive(Debug, Args)]
pub(super) struct SubjectArgs {
    /// The handle of an account
    #[arg(long, value_name = "HANDLE", required_unless_present = "conversation", conflicts_with = "conversation")]
    account: Option<String>,
    /// The id of a group or a direct conversation
    #[arg(long, value_name = "ID")]
    conversation: Option<String>,
    #[command(flatten)]
    config: ConfigArgs,
}

impl SubjectArgs {
    fn send(&self, path: &str) -> Result<(), AdminCliError> {
        let subject = HoldSubject { handle: self.account.clone(), conversation: self.conversation.clone() };
        print(&asked::<HoldList>(&self.config, Method::POST, path, Some(&subject))?.to_string());
        Ok(())
    }
}

pub(super) fn manage(command: &HoldCommand) -> Result<(), AdminCliError> {
    match command {
        HoldCommand::Place(subject) => subject.send("/v1/holds"),
        HoldCommand::Export(args) => args.run("/v1/holds/export"),
        HoldCommand::Release { yes, .. } if !yes && !confirmed("Erase the copies that this hold has kept?") => {
            Err(AdminCliError::HoldNotReleased)
        }
        HoldCommand::Release { subject, .. } => subject.send("/v1/holds/release"),
        HoldCommand::List { config, json: as_json } => {
            let holds: HoldList = asked(config, Method::GET, "/v1/holds", None::<&()>)?;
            print(&if *as_json { json(&holds) } else { holds.to_string() });
            Ok(())
        }
    }
}
