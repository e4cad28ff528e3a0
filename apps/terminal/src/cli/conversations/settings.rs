//! The commands `rove settings`, `rove pin` and `rove unpin`.

use clap::{Args, ValueEnum};
use rove_client::ids::Seq;
use rove_client::registry::{ConversationKind, Role};
use rove_client::{Client, Conversation, ConversationSummary, History, Right, SettingChange, describe_seconds};
use rove_protocol::limits;
use serde_json::{Value, json};

use crate::cli::common::error::Failure;
use crate::cli::common::output::{print_json, print_line};
use crate::cli::common::target;
use crate::group::{NewMembersSee, history_name, role_name};
use crate::mute::parse_time;
use crate::wrap::clean_line;

/// The names of the options, in the order of [`Right::ALL`].
const RIGHTS: [&str; 4] = ["may-post", "may-add", "may-edit", "may-mention-all"];

#[derive(Debug, Args)]
#[command(after_help = "Examples:
  rove settings '#Lunch'                     shows the settings and the pins
  rove settings '#Lunch' --topic 'Noodles on Friday'
  rove settings '#News' --may-post admin     members only read and react
  rove settings '#Team' --history all        new members see what is written from now on
  rove settings bob --keep 7d                new messages disappear after a week")]
pub struct SettingsArgs {
    /// A handle, #TITLE for a group, or the id of a conversation
    target: String,

    /// Rename the group
    #[arg(long, value_parser = rove_input::trimmed)]
    title: Option<String>,

    /// Set the topic; '' removes it
    #[arg(long)]
    topic: Option<String>,

    /// Make new messages disappear after 30m, 8h, 7d, …; `forever` keeps them
    #[arg(long, value_name = "TIME", value_parser = keep)]
    keep: Option<SettingChange>,

    /// The history that accounts see if they join from now on
    #[arg(long, value_name = "RULE")]
    history: Option<NewMembersSee>,

    /// Let everybody on a team's server find and join the group
    #[arg(long, value_name = "yes|no", value_parser = clap::builder::BoolishValueParser::new())]
    open: Option<bool>,

    /// The lowest role that may post
    #[arg(long, value_name = "ROLE")]
    may_post: Option<Lowest>,

    /// The lowest role that may add members and see the join link
    #[arg(long, value_name = "ROLE")]
    may_add: Option<Lowest>,

    /// The lowest role that may pin, and use --title, --topic and --keep
    #[arg(long, value_name = "ROLE")]
    may_edit: Option<Lowest>,

    /// The lowest role that may mention @everyone
    #[arg(long, value_name = "ROLE")]
    may_mention_all: Option<Lowest>,

    /// Print JSON
    #[arg(long)]
    json: bool,
}

#[derive(Debug, Clone, Copy, ValueEnum)]
enum Lowest {
    Member,
    Admin,
    Owner,
    Default,
}

impl Lowest {
    fn role(self) -> Option<Role> {
        match self {
            Self::Member => Some(Role::Member),
            Self::Admin => Some(Role::Admin),
            Self::Owner => Some(Role::Owner),
            Self::Default => None,
        }
    }
}

#[derive(Debug, Args)]
pub struct MessageArgs {
    /// A handle, #TITLE for a group, or the id of a conversation
    pub target: String,

    /// The seq of the message, from `rove send` or `rove history --json`
    pub seq: u64,
}

fn keep(text: &str) -> Result<SettingChange, String> {
    Ok(SettingChange::Keep(if text.eq_ignore_ascii_case("forever") {
        None
    } else {
        Some(parse_time(text)?.div_ceil(1_000))
    }))
}

pub async fn run(client: &Client, args: SettingsArgs) -> Result<(), Failure> {
    Failure::check_length("the title", args.title.as_deref(), limits::TITLE)?;
    Failure::check_length("the topic", args.topic.as_deref(), limits::TOPIC)?;
    let conversation = target::open_synced(client, &args.target).await?;
    let rights = Right::ALL.into_iter().zip([args.may_post, args.may_add, args.may_edit, args.may_mention_all]);
    let rights = rights.map(|(right, lowest)| Some(SettingChange::Right(right, lowest?.role())));
    let others = [args.title.map(SettingChange::Title), args.topic.map(SettingChange::Topic), args.keep];
    let changes: Vec<_> = others.into_iter().chain(rights).flatten().collect();
    if let Some(rule) = args.history {
        conversation.set_history(rule.into()).await?;
    }
    if !changes.is_empty() {
        let set = conversation.change_settings(&changes).await.map_err(Failure::from);
        set.map_err(
            |failure| if args.history.is_some() { failure.prefixed("only --history is set") } else { failure },
        )?;
    }
    let has_changed = args.history.is_some() || !changes.is_empty();
    // Last, so that nobody joins under the earlier settings.
    if let Some(is_open) = args.open {
        let ends_default =
            !is_open && client.team().await.is_ok_and(|team| team.default_groups.contains(&conversation.id()));
        let set = conversation.set_open(is_open).await.map_err(Failure::from);
        set.map_err(|failure| if has_changed { failure.prefixed("all but --open is set") } else { failure })?;
        if ends_default {
            note!("rove: this was a default group; new accounts no longer join it");
        }
    }
    let Some(summary) = conversation.summary() else { return Ok(()) };
    if summary.settings.is_open()
        && summary.settings.shares_history()
        && (args.open.is_some() || args.history.is_some())
    {
        note!("rove: everybody on this server can join and read the shared history; `--history joined` ends that");
    }
    let printed = if args.json { print_json(&to_json(&summary)) } else { print_line(&to_text(&summary)) };
    printed.map_err(Failure::after_change_if(has_changed || args.open.is_some()))
}

pub async fn pin(client: &Client, args: &MessageArgs, change: fn(Seq) -> SettingChange) -> Result<(), Failure> {
    let conversation = target::open_synced(client, &args.target).await?;
    set(&conversation, change(Seq(args.seq))).await
}

/// Makes a change, and says if it had no effect.
pub async fn set(conversation: &Conversation, change: SettingChange) -> Result<(), Failure> {
    let needless = crate::group::needless(conversation, &change);
    conversation.change_settings(&[change]).await?;
    if let Some(why) = needless {
        note!("rove: {why}");
    }
    Ok(())
}

/// Returns the name and the value of each setting that only groups have.
fn of_group(summary: &ConversationSummary) -> impl Iterator<Item = (&'static str, &'static str)> {
    let roles = Right::ALL.map(|right| role_name(summary.settings.lowest_role(right, summary.member_count)));
    let history = ("history", history_name(History::of(&summary.settings)));
    let mut settings = Vec::new();
    if summary.kind != ConversationKind::Direct {
        settings.extend(RIGHTS.into_iter().zip(roles).chain([history]));
    }
    settings.into_iter()
}

/// Leaves out the join link, because it is a secret.
pub fn to_json(summary: &ConversationSummary) -> Value {
    let settings = &summary.settings;
    let pins: Vec<u64> = settings.pins().iter().map(|seq| seq.0).collect();
    let mut value =
        json!({ "title": summary.title, "topic": settings.topic(), "keep_s": settings.keep_s(), "pins": pins });
    value["encrypted"] = json!(summary.is_encrypted());
    value["open"] = json!(settings.is_open());
    value["data"] = json!(settings.data().map(crate::cli::common::data::parsed));
    for (name, text) in of_group(summary) {
        value[name.replace('-', "_")] = json!(text);
    }
    value
}

fn to_text(summary: &ConversationSummary) -> String {
    let settings = &summary.settings;
    let keep = settings.keep_s().map_or("forever".to_owned(), describe_seconds);
    let pins = settings.pins().iter().map(ToString::to_string).collect::<Vec<_>>().join(" ");
    let mut lines = vec![("title", &*summary.title), ("topic", settings.topic()), ("keep", &keep), ("pins", &pins)];
    lines.extend(summary.is_encrypted().then_some(("encrypted", "end to end")));
    lines.extend(settings.is_open().then_some(("open", "to everybody on this server")));
    lines.extend(of_group(summary).collect::<Vec<_>>());
    lines.retain(|(_, value)| !value.is_empty());
    lines.iter().map(|(name, value)| format!("{name:15}  {}", clean_line(value))).collect::<Vec<_>>().join("\n")
}
