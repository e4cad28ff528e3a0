//! The command `rove open`.

use std::io::IsTerminal as _;
use std::path::Path;

use clap::Args;
use rove_client::EncryptionStatus;

use crate::cli::common::error::Failure;
use crate::cli::common::{profile, target};
use crate::ui::state::Glyphs;
use crate::ui::{self, Look};

#[derive(Debug, Args)]
pub struct OpenArgs {
    /// A handle, #TITLE for a group, or the id of a conversation [default: show the list]
    pub target: Option<String>,

    /// Use only ASCII characters [default: depends on the locale]
    #[arg(long)]
    pub plain: bool,
}

pub async fn run(at: Option<&Path>, args: OpenArgs) -> Result<(), Failure> {
    if !std::io::stdout().is_terminal() || !std::io::stdin().is_terminal() {
        return Err(Failure::usage("`rove open` needs a terminal; use `rove tail` or `rove send`"));
    }
    let client = profile::open(at).await?;
    if client.device_keys() != EncryptionStatus::Unsupported {
        client.ask_about_readers(true).await?;
    }
    let first = match &args.target {
        Some(target) => Some(target::find(&client, target).await?),
        None => None,
    };
    let mut look = Look::from_environment();
    if args.plain {
        look.glyphs = Glyphs::Plain;
    }
    let chatted = ui::run(client.clone(), first, look, &profile::dir(at)?).await;
    client.close().await;
    Ok(chatted?)
}
