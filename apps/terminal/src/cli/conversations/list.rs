//! The commands `rove list` and `rove new-group`.

use std::path::Path;
use std::time::Duration;

use clap::Args;
use jiff::tz::TimeZone;
use rove_client::ids::ConversationId;
use rove_client::registry::{ConversationKind, NotifyLevel};
use rove_client::{Client, ConversationSummary, Filter, Standing, TimelineItem};
use serde_json::json;

use super::settings;
use crate::caution::{Caution, with_protection};
use crate::cli::common::error::Failure;
use crate::cli::common::names::{NAMING, account_json, load_names, name};
use crate::cli::common::output::{file_json, local, print_json, print_line};
use crate::cli::common::waiting::{self, Limit};
use crate::cli::common::{profile, target};
use crate::group::{NewGroup, NewMembersSee};
use crate::ui::view::{self, Names};
use crate::wrap::{clean_line, cut, pad};

/// The default of `--wait`.
const WAIT: Duration = Duration::from_secs(5);
const TITLE: usize = 28;
/// The width of the last message. A line then has about 100 columns.
const LAST: usize = 36;

#[derive(Debug, Args)]
pub struct ListArgs {
    /// List the archived conversations instead
    #[arg(long)]
    pub archived: bool,

    /// Print one JSON object per line
    #[arg(long)]
    pub json: bool,

    /// Seconds to wait for the server before the list on this device is printed; the default grows
    /// on a slow or stalled link [default: 5]
    #[arg(long, value_name = "SECONDS", value_parser = rove_input::seconds)]
    pub wait: Option<u64>,
}

#[derive(Debug, Args)]
pub struct NewGroupArgs {
    /// The title of the group
    #[arg(value_parser = rove_input::trimmed)]
    pub title: String,

    /// The other members
    #[arg(value_name = "HANDLE")]
    pub handles: Vec<String>,

    /// The history that new members see
    #[arg(long, value_name = "RULE", default_value = "joined")]
    pub history: crate::group::NewMembersSee,

    /// Encrypt the group end to end; new members never see earlier messages
    #[arg(long)]
    pub encrypted: bool,

    /// Print JSON
    #[arg(long)]
    pub json: bool,
}

async fn stored_last(client: &Client, id: ConversationId) -> Option<TimelineItem> {
    let items = client.open_conversation(id).await.ok()?.items(1).await.ok()?;
    items.into_iter().rfind(|item| item.seq.is_some() && item.text().is_some())
}

pub async fn run(at: Option<&Path>, args: &ListArgs) -> Result<(), Failure> {
    let client = profile::open(at).await?;
    let synced = target::synced(&client, Limit::of(args.wait, WAIT)).await;
    if target::is_closed(&client) {
        let failure = profile::logged_out(&client);
        client.close().await;
        return Err(failure);
    }
    if let Err(failure) = &synced {
        // Scripts would take an empty output for an account without conversations.
        if args.wait != Some(0)
            && !client.has_loaded_list()
            && client.conversation_list_of(Filter::AnyStanding).is_empty()
        {
            client.close().await;
            return Err(failure.clone().prefixed("this device has no conversations, and cannot load them"));
        }
        note!("rove: {failure}; using the data on this device");
    }
    if synced.is_ok() {
        target::decrypted(&client).await;
    }
    let mut all_refused = 0;
    for mut summary in client.conversation_list_of(if args.archived { Filter::Archived } else { Filter::All }) {
        if synced.is_err() && summary.last.is_none() && summary.unread > 0 {
            // The last message has expired, and the client may still be reading the one before it.
            summary.last = stored_last(&client, summary.id).await;
        }
        load_names(&client, &mut summary).await;
        let refused = client.refused_messages(summary.id);
        all_refused += refused;
        if args.json {
            if let Some(last) = &summary.last {
                crate::cli::common::data::load_author(&client, last.author).await;
            }
            print_json(&to_json(&client, &summary))?;
        } else {
            let summary = crate::users::summary_by_ids(&client, summary);
            let last = describe(&client, summary.last.as_ref()).await;
            print_line(&to_text(&summary, &last, refused, Caution::of_last(&summary), &TimeZone::system()))?;
        }
    }
    if all_refused > 0 && !args.json {
        note!("messages that the server has rejected or lost: {all_refused}; retry or delete them in `rove open`");
    }
    let requests = client.conversation_list_of(Filter::Requests).len();
    if requests > 0 && !args.json {
        note!("requests that wait for your answer: {requests}; see `rove requests`");
    }
    let archived = client.conversation_list_of(Filter::Archived).len();
    if archived > 0 && !args.json && !args.archived {
        note!("archived conversations: {archived}; see `rove list --archived`");
    }
    profile::close(client).await;
    Ok(())
}

/// Returns the last message of a conversation, or its last notice.
async fn describe(client: &Client, last: Option<&TimelineItem>) -> String {
    let Some(last) = last else { return String::new() };
    if let Some(text) = last.summary().filter(|text| !text.is_empty()) {
        return text;
    }
    // The first pass finds the accounts that the notice names.
    let mut names = Names::default();
    view::line(last, &mut names);
    let is_connected = matches!(*client.state().borrow(), rove_client::ConnectionState::Connected { .. });
    let timeout = if is_connected { Limit::Usual(NAMING) } else { Limit::Exact(Duration::ZERO) };
    for account in names.to_request() {
        if let Ok(Ok(info)) = waiting::within(client, timeout, client.account_info(account)).await {
            names.learn(account, crate::consent::name_in(client, &info));
            names.learn_handle(&crate::users::by_id(client, info));
        }
    }
    view::line(last, &mut names)
}

pub fn to_json(client: &Client, summary: &ConversationSummary) -> serde_json::Value {
    json!({
        "conversation": summary.id.to_string(),
        "kind": summary.kind.to_string(),
        "title": summary.title,
        "role": summary.role.to_string(),
        "peer": summary.peer.as_ref().map(account_json),
        "asked_by": summary.asked_by.as_ref().map(account_json),
        "head": summary.head.0,
        "read": summary.read.0,
        "unread": summary.unread,
        "mentions": summary.mentions,
        "notify": { "level": summary.notify.level.to_string(), "until_ms": summary.notify.until_ms },
        "queued": summary.queued,
        "refused": client.refused_messages(summary.id),
        "draft": summary.draft,
        "archived": summary.archived,
        "favourite": summary.favourite,
        "marked_unread": summary.marked_unread,
        "encrypted": summary.is_encrypted(),
        "notes": summary.is_notes,
        "asked_to_join": summary.standing == Standing::Asked,
        "asking": summary.asking.iter().map(account_json).collect::<Vec<_>>(),
        "settings": settings::to_json(summary),
        "last": summary.last.as_ref().map(|last| with_protection(crate::cli::common::data::with_data(json!({
            "seq": last.seq.map(|seq| seq.0),
            "time_ms": last.time_ms,
            "author": last.author.0,
            "text": last.text(),
            "files": last.files.iter().map(|file| file_json(&file.info)).collect::<Vec<_>>(),
        }), client, last.author, last.data.clone()), last.protection)),
    })
}

/// Returns the labels in front of the last message: "[favourite, draft] ".
fn labels(summary: &ConversationSummary, refused: usize, caution: Option<Caution>) -> String {
    let caution = caution.map(|caution| format!("last message: {}", caution.words()));
    let not_sent = format!("{refused} not sent");
    let asking = format!("{} asking", summary.asking.len());
    let labels = [
        summary.is_encrypted().then_some("encrypted"),
        summary.favourite.then_some("favourite"),
        (refused > 0).then_some(&not_sent),
        (!summary.draft.is_empty()).then_some("draft"),
        (summary.standing == Standing::Asked).then_some("asked to join"),
        (!summary.asking.is_empty()).then_some(&asking),
        caution.as_deref(),
    ];
    let labels: Vec<&str> = labels.into_iter().flatten().collect();
    if labels.is_empty() { String::new() } else { format!("[{}] ", labels.join(", ")) }
}

fn to_text(
    summary: &ConversationSummary,
    last: &str,
    refused: usize,
    caution: Option<Caution>,
    zone: &TimeZone,
) -> String {
    let name = name(summary);
    let unread = match (summary.unread, summary.mentions) {
        (0, 0) if summary.marked_unread => "unread".to_owned(),
        (0, 0) => String::new(),
        (0, mentions) => format!("@{mentions}"),
        (unread, 0) => unread.to_string(),
        (unread, mentions) => format!("{unread} @{mentions}"),
    };
    let notify = match summary.notify.level {
        NotifyLevel::Muted => "muted",
        NotifyLevel::Mentions => "mentions",
        _ => "",
    };
    let when = summary.last.as_ref().map(|last| local(last.time_ms, zone)).unwrap_or_default();
    let kind = match summary.kind {
        ConversationKind::Direct => "direct",
        _ if summary.is_notes => "notes",
        _ => "group",
    };
    let line = format!(
        "{}  {}  {}  {:>9}  {}  {}  {}{}",
        summary.id,
        pad(kind, 6),
        pad(&cut(&clean_line(&name), TITLE, "…"), TITLE),
        unread,
        pad(notify, 8),
        pad(&when, 19),
        labels(summary, refused, caution),
        cut(&clean_line(last), LAST, "…"),
    );
    line.trim_end().to_owned()
}

pub async fn new_group(at: Option<&Path>, args: &NewGroupArgs) -> Result<(), Failure> {
    let kind = match (args.encrypted, args.history) {
        (false, rule) => NewGroup::Plain(rule.into()),
        (true, NewMembersSee::Joined) => NewGroup::Encrypted,
        (true, NewMembersSee::All) => {
            return Err(Failure::usage("new members of an encrypted group never see earlier messages: omit --history"));
        }
    };
    let client = profile::open(at).await?;
    let id = crate::group::create(&client, &args.title, &args.handles, kind).await?;
    client.close().await;
    let printed = if args.json {
        print_json(&json!({ "conversation": id.to_string(), "encrypted": args.encrypted }))
    } else {
        print_line(&id.to_string())
    };
    printed.map_err(Failure::after_change)
}
