//! The commands `rove mute` and `rove read`.

use std::path::Path;
use std::time::Duration;

use clap::Args;
use rove_client::ids::{ConversationId, Seq};
use rove_client::registry::NotifyLevel;
use rove_client::{Client, NotifyPreference};

use super::organize;
use crate::cli::common::error::Failure;
use crate::cli::common::{profile, target, waiting};
use crate::mute::{Mute, parse_time};
use crate::ui::now_ms;

/// How long to wait until the server has the setting. It is stored on this device before.
const TIMEOUT: Duration = Duration::from_secs(5);

#[derive(Debug, Args)]
pub struct MuteArgs {
    /// A handle, #TITLE for a group, or the id of a conversation
    pub target: String,

    /// For how long: 30m, 8h, 2d [default: until you undo it]
    #[arg(long = "for", value_name = "TIME")]
    pub time: Option<String>,

    /// Still notify of messages that mention you
    #[arg(long)]
    pub mentions: bool,

    /// Notify of all messages again
    #[arg(long, conflicts_with_all = ["time", "mentions"])]
    pub undo: bool,
}

#[derive(Debug, Args)]
pub struct ReadArgs {
    /// A handle, #TITLE for a group, or the id of a conversation
    pub target: String,
}

pub async fn mute(at: Option<&Path>, args: &MuteArgs) -> Result<(), Failure> {
    let for_ms = args.time.as_deref().map(parse_time).transpose().map_err(Failure::usage)?;
    let level = if args.mentions { NotifyLevel::Mentions } else { NotifyLevel::Muted };
    let mute = if args.undo { Mute::UNDO } else { Mute { level, for_ms } };
    let client = profile::open(at).await?;
    let id = target::find_or_start(&client, &args.target).await?;
    mute.set(&client, id, now_ms()).await?;
    let stored = waiting::within(&client, TIMEOUT, wait_until_stored(&client, id)).await;
    if stored.is_err() {
        target::note_outage(&client);
    }
    client.close().await;
    match stored {
        Ok(preference) if preference.as_ref().is_ok_and(|preference| preference.level != mute.level) => {
            Err(Failure::failed(
                "the setting was not saved: \
                 rejected by the server, or changed by another device",
            ))
        }
        Ok(preference) => preference.map(|_| ()),
        Err(_) => {
            note!(
                "rove: the server has not answered: the setting applies on this device, \
                 and on the others after the next connection"
            );
            Ok(())
        }
    }
}

/// Waits until the server has answered, and returns the setting that applies now.
async fn wait_until_stored(client: &Client, id: ConversationId) -> Result<NotifyPreference, Failure> {
    let mut conversations = client.find_conversations(crate::search::among_all(""));
    loop {
        let preference = client.summary(id).map(|summary| summary.notify);
        match preference {
            Some(preference) if preference.unsent => _ = conversations.next().await?,
            preference => return Ok(preference.unwrap_or_default()),
        }
    }
}

pub async fn read(at: Option<&Path>, args: &ReadArgs) -> Result<(), Failure> {
    let client = profile::open(at).await?;
    let id = target::find_existing(&client, &args.target).await?;
    let conversation = client.open_conversation(id).await?;
    target::synchronize(&client, &conversation).await?;
    conversation.mark_read(conversation.cursor()).await?;
    let threads = client.summary(id).map(|summary| summary.unread_mentions).unwrap_or_default();
    if threads.iter().any(|mention| mention.thread > Seq(0)) {
        conversation.mark_threads_read().await?;
    }
    let result =
        match waiting::within(&client, target::TIMEOUT, conversation.read_acknowledged()).await {
            Ok(Ok(())) => organize::flags_sent(&client, id).await,
            Ok(Err(error)) => Err(error.into()),
            Err(_) => Err(Failure::unreachable(target::connection_problem(&client))
                .prefixed("marked as read only on this device")),
        };
    drop(conversation);
    client.close().await;
    result
}
