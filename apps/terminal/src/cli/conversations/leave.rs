//! The command `rove leave`.

use std::path::Path;

use clap::Args;
use rove_client::Error;
use rove_client::registry::ErrorCode;

use crate::cli::common::error::Failure;
use crate::cli::common::{profile, target};
use crate::group::MemberAction;

#[derive(Debug, Args)]
pub struct LeaveArgs {
    /// #TITLE or the id of the group
    pub group: String,

    /// A member to make an owner; required if you are the last owner and other members stay
    #[arg(long, value_name = "HANDLE")]
    pub owner: Option<String>,
}

/// Leaves a group. A repeated call succeeds too.
pub async fn run(at: Option<&Path>, args: &LeaveArgs) -> Result<(), Failure> {
    if !target::names_group(&args.group) {
        return Err(Failure::usage(format!(
            "you can leave only groups: write '#{}', or the id of the group",
            args.group.trim_start_matches('@')
        )));
    }
    let client = profile::open(at).await?;
    let id = target::find(&client, &args.group).await?;
    let mut left = MemberAction::Leave { owner: args.owner.clone() }.carry_out(&client, id).await.map(drop);
    // The server may have lost the group in a restore from a backup.
    let is_unknown = left.as_ref().is_err_and(|error| error.code() == ErrorCode::NotFound);
    if is_unknown && target::synced(&client, target::TIMEOUT).await.is_ok() && target::is_absent(&client, id) {
        left = Ok(());
        if client.refused_messages(id) > 0 {
            note!(
                "rove: the group no longer exists; it stays in the list until you delete its unsent messages in `rove open`"
            );
        }
    }
    client.close().await;
    match left {
        Err(error) if crate::explain::is_by_policy(&error) => Err(error.into()),
        Err(Error::Server { code: ErrorCode::Forbidden, .. }) if args.owner.is_none() => {
            Err(Failure::refused(ErrorCode::Forbidden)
                .prefixed("if you are the last owner, name a new one with --owner HANDLE"))
        }
        left => Ok(left?),
    }
}
