//! The commands that post: `rove send`, and those that act on a message. The doc comments of the
//! arguments are the texts of `--help`.

mod repeat;
mod timeline;
mod unfinished;
mod upload;

use std::io::ErrorKind;
use std::path::{Path, PathBuf};
use std::time::Duration;

use clap::{Args, Subcommand};
use rove_client::ids::Seq;
use rove_client::registry::ErrorCode;
use rove_client::{
    Client, ConnectionState, Conversation, CustomData, Error, ItemId, Outcome, PostOptions, Risk, TimelineItem,
};
use rove_protocol::limits::BODY;
use serde_json::json;

use self::repeat::{Attempts, Posting};
use super::history;
use super::history::NO_MESSAGE;
use crate::cli::common::data::DataArgs;
use crate::cli::common::error::Failure;
use crate::cli::common::output::{print_json, print_line};
use crate::cli::common::question::{Consent, declined, require};
use crate::cli::common::waiting::{self, Limit};
use crate::cli::common::warnings::Warnings;
use crate::cli::common::{profile, target};
use crate::encryption::{Hold, held_back};
use crate::files::{self, Chosen};

#[derive(Debug, Subcommand)]
pub enum Command {
    /// Send a message, and wait until the server has stored it
    #[command(after_help = "Examples:
  rove send bob See you at noon
  make 2>&1 | tail -20 | rove send '#build' -
  rove send bob done --json | jq .seq
  rove send bob --reply-to 17 Good idea
  rove send '#build' --thread 17 --format --automatic 'Tests **passed**, @bob'
  rove send bob --expires 10m The door code is 4711
  rove send bob --data-type eta --data '{\"minutes\": 3}' There in 3 minutes
  rove send bob -- --text that begins with a hyphen
  rove send bob --file boat.jpg --file map.png Our trip
  rove send '#build' --file screenshot.png --as-file

After a failure, retry the command: it continues its queued message, which is posted once.
If a file has changed since then, the retry replaces the queued message.
A rejected message stays on this device: retry or delete it in `rove open`.")]
    Send {
        #[command(flatten)]
        post: PostArgs,
        /// The message, or the caption of the files; - reads it from standard input
        #[arg(required_unless_present = "files", value_name = "TEXT", value_parser = word)]
        words: Vec<String>,
        #[command(flatten)]
        options: SendArgs,
        #[command(flatten)]
        data: DataArgs,
    },

    /// Change the text of your message
    #[command(after_help = "Example:
  seq=$(rove send '#build' Building --json | jq .seq)
  rove edit '#build' $seq The build has passed

The message keeps its data, unless you give --data. `--data null` without a type removes it.")]
    Edit {
        #[command(flatten)]
        message: MessageArgs,
        /// The new text; - reads it from standard input
        #[arg(required = true, value_name = "TEXT", value_parser = word)]
        words: Vec<String>,
        #[command(flatten)]
        data: DataArgs,
    },

    /// Delete a message for everybody
    #[command(after_help = "Example:
  rove delete bob 17

You can always delete your own messages, also after you have left or blocked.
Admins and owners of a group can also delete the messages of others.")]
    Delete(MessageArgs),

    /// React to a message
    #[command(after_help = "Examples:\n  rove react bob 17 👍\n  rove react bob 17 --undo")]
    React {
        #[command(flatten)]
        message: MessageArgs,
        /// Usually one emoji; at most 128 bytes
        #[arg(required_unless_present = "undo", value_parser = rove_input::trimmed)]
        reaction: Option<String>,
        /// Remove your reactions to the message
        #[arg(long, conflicts_with = "reaction")]
        undo: bool,
    },

    /// Forward a message to another conversation
    #[command(after_help = "Example:
  rove forward bob 17 '#Lunch'

The copy is marked as forwarded. It does not name the author.")]
    Forward {
        #[command(flatten)]
        message: MessageArgs,
        /// The conversation that gets the copy
        to: String,
    },
}

#[derive(Debug, Args)]
pub struct PostArgs {
    /// A handle, #TITLE for a group, or the id of a conversation
    target: String,

    /// Print JSON
    #[arg(long)]
    json: bool,

    /// Do not ask before the server gets an encrypted text, a file keeps its location, or a
    /// verified group's new reader gets the post
    #[arg(long)]
    yes: bool,

    /// Seconds to wait for the server, or for progress of an upload; after that, the post stays
    /// queued in the profile; the default grows on a slow link [default: 30]
    #[arg(long, value_name = "SECONDS", value_parser = rove_input::seconds)]
    timeout: Option<u64>,
}

impl PostArgs {
    fn consent(&self) -> Consent {
        Consent::new(self.yes, self.json)
    }

    fn limit(&self) -> Limit {
        Limit::of(self.timeout, Duration::from_secs(30))
    }
}

#[derive(Debug, Args)]
pub struct SendArgs {
    /// Attach this file; may be given 16 times
    #[arg(long = "file", value_name = "PATH", value_parser = rove_input::path_parser())]
    files: Vec<PathBuf>,

    /// Send pictures and videos unchanged [default: they lose their location, and photos are
    /// scaled down]
    #[arg(long, requires = "files")]
    as_file: bool,

    /// Reply to the message with this seq
    #[arg(long, value_name = "SEQ")]
    reply_to: Option<u64>,

    /// Do not mention the author of the message that you reply to
    #[arg(long, requires = "reply_to")]
    quiet_reply: bool,

    /// Reply in the thread of the message with this seq
    #[arg(long, value_name = "SEQ", value_parser = clap::value_parser!(u64).range(1..))]
    thread: Option<u64>,

    /// Format the text: *bold*, _italic_, ~struck~, `code`, > quotes and - lists
    #[arg(long)]
    format: bool,

    /// Mark the message as written by a program, so that bots do not answer it
    #[arg(long)]
    automatic: bool,

    /// Let the message disappear after this time: 30s, 8h or 7d
    #[arg(long, value_name = "TIME", value_parser = seconds)]
    expires: Option<u32>,

    /// Post a separate message, even if the same command has failed before or is repeated later
    #[arg(long)]
    separate: bool,
}

impl SendArgs {
    fn is_reply(&self) -> bool {
        self.reply_to.or(self.thread).is_some()
    }

    fn to_options(&self) -> PostOptions {
        PostOptions {
            reply_to: self.reply_to.map(|seq| Seq(seq).into()),
            quiet_reply: self.quiet_reply,
            thread: self.thread.map(Seq),
            formatted: self.format,
            automatic: self.automatic,
            expires_s: self.expires,
        }
    }
}

fn seconds(text: &str) -> Result<u32, String> {
    u32::try_from(crate::mute::parse_time(text)?.div_ceil(1_000)).map_err(|_| "the time is too long".to_owned())
}

#[derive(Debug, Args)]
pub struct MessageArgs {
    #[command(flatten)]
    post: PostArgs,

    /// The seq of the message, as printed by `rove send` and `rove history --json`
    seq: u64,
}

/// Posts once, and waits until the server has answered.
pub async fn run(at: Option<&Path>, command: Command) -> Result<(), Failure> {
    // The program that writes to standard input may need the profile, so it is opened later.
    let text = match &command {
        Command::Send { words, options, .. } => {
            options.files.iter().try_for_each(|path| files::inspect(path).map(drop)).map_err(Failure::usage)?;
            if words.is_empty() { String::new() } else { text(words)? }
        }
        Command::Edit { words, .. } => text(words)?,
        _ => String::new(),
    };
    let data = match &command {
        Command::Send { data, .. } | Command::Edit { data, .. } => data.checked()?,
        _ => None,
    };
    let client = profile::open(at).await?;
    let is_separate = matches!(&command, Command::Send { options, .. } if options.separate);
    let mut attempts = Attempts::read(&profile::dir(at)?, &client, is_separate);
    let result = carry_out(&client, &mut attempts, command, &text, data.as_ref()).await;
    crate::cli::common::key_warning::print(&client);
    crate::cli::common::undone_blocks::print(&client).await;
    profile::close(client).await;
    result
}

async fn carry_out(
    client: &Client,
    attempts: &mut Attempts,
    command: Command,
    text: &str,
    data: Option<&CustomData>,
) -> Result<(), Failure> {
    let warnings = Warnings::begin(client);
    let args = match &command {
        Command::Send { post, .. } => post,
        Command::Edit { message, .. }
        | Command::Delete(message)
        | Command::React { message, .. }
        | Command::Forward { message, .. } => &message.post,
    };
    let id = match &command {
        Command::Send { options, .. } if !options.is_reply() => target::find(client, &args.target).await?,
        _ => target::find_existing(client, &args.target).await?,
    };
    if matches!(command, Command::Send { .. } | Command::Edit { .. }) {
        target::check_title(client, &args.target, id)?;
    }
    if matches!(command, Command::Edit { .. }) || text.contains(rove_text::AT) {
        // Only a session can look up handles, and load the message that an edit changes. Without
        // one, the post is still queued, and the wait for its outcome reports the problem.
        let connected = waiting::within(client, target::TIMEOUT, client.connected());
        _ = waiting::within(client, args.limit(), connected).await;
    }
    let consent = args.consent();
    if !matches!(command, Command::Delete(_)) && client.device_keys() != rove_client::EncryptionStatus::Unsupported {
        client.ask_about_readers(true).await?;
    }
    let mut conversation = client.open_conversation(id).await?;
    let needs_keys = !matches!(command, Command::Delete(_) | Command::Forward { .. });
    if needs_keys && conversation.summary().is_some_and(|summary| summary.is_encrypted()) {
        // Only the server knows whether a device without keys has to create them, or to be linked.
        client.encryption_status().await?.check()?;
    }
    let (what, post) = match &command {
        Command::Send { options, .. } if !options.files.is_empty() => {
            let chosen = |path: &PathBuf| Chosen { path: path.clone(), as_file: options.as_file };
            let files: Vec<_> = options.files.iter().map(chosen).collect();
            for warning in files.iter().filter_map(Chosen::location_warning) {
                require(consent.allows(&warning, "Send it?")?)?;
                conversation = conversation.accepting(Risk::Location);
            }
            let message = (&*files, text, data, options.to_options());
            let time_limit = args.limit();
            let outcome = unless_held_back(
                &conversation,
                args,
                &warnings,
                upload::send(attempts, &conversation, message, time_limit),
            )
            .await?;
            return report(attempts, &command, args, &conversation, "message", (None, outcome));
        }
        Command::Send { options, .. } => {
            let what = if options.is_reply() { "reply" } else { "message" };
            let options = options.to_options();
            let has_content = |item: &TimelineItem| item.text() == Some(text) && item.data.as_ref() == data;
            let queue = conversation.post_data(text, data, options);
            (what, attempts.post(&conversation, (&format!("{options:?}"), options), has_content, queue).await?)
        }
        Command::Edit { message, data: given, .. } if given.is_empty() => {
            if matches!(*client.state().borrow(), ConnectionState::Connected { .. }) {
                // Another device may have changed the data that the edit keeps.
                waiting::within(client, args.limit(), target::synchronize(client, &conversation))
                    .await
                    .unwrap_or(Ok(()))?;
            }
            ("edit", Posting::New(conversation.edit(Seq(message.seq), text).await?))
        }
        Command::Edit { message, .. } => {
            ("edit", Posting::New(conversation.edit_data(Seq(message.seq), text, data).await?))
        }
        Command::Forward { message, to } => {
            let from = conversation.clone();
            let item = history::message(&conversation, Seq(message.seq)).await?;
            if item.files.is_empty() && item.text() == Some("") {
                return Err(Failure::usage("the message was edited, and its new text is not available to you"));
            }
            conversation = client.open_conversation(target::find(client, to).await?).await?;
            target::check_title(client, to, conversation.id())?;
            let forward = |accept| {
                let to = conversation.accepting(accept);
                let from = &from;
                async move { to.forward_files(from, Seq(message.seq)).await }
            };
            let queue = async { consent.call("Forward it?", forward).await?.ok_or_else(declined) };
            let original = format!("forward {} {}", from.id(), message.seq);
            ("message", attempts.post(&conversation, (&original, PostOptions::default()), |_| true, queue).await?)
        }
        Command::Delete(message) => ("deletion", Posting::New(conversation.delete(Seq(message.seq)).await?)),
        Command::React { message, reaction, .. } => {
            let reaction = reaction.as_deref().unwrap_or_default();
            ("reaction", Posting::New(conversation.react(Seq(message.seq), reaction).await?))
        }
    };
    let item = post.item();
    let answered = outcome(&conversation, post, what, args.limit());
    let outcome = match command {
        Command::Delete(_) => answered.await?,
        _ => unless_held_back(&conversation, args, &warnings, answered).await?,
    };
    report(attempts, &command, args, &conversation, what, (Some(item), outcome))
}

/// Waits for the outcome of a post, and prints the warnings about its readers. Asks about new
/// readers, and fails as soon as the post waits for the user.
async fn unless_held_back(
    conversation: &Conversation,
    args: &PostArgs,
    warnings: &Warnings,
    outcome: impl Future<Output = Result<Outcome, Failure>>,
) -> Result<Outcome, Failure> {
    let mut outcome = std::pin::pin!(outcome);
    let outcome = loop {
        let hold = tokio::select! {
            biased;
            outcome = &mut outcome => break outcome,
            hold = held_back(conversation) => hold,
        };
        if let Err(failure) = release(conversation, args, hold).await {
            break Err(failure);
        }
    };
    let posted = if let Ok(Outcome::Posted { seq, .. }) = outcome { Some(seq) } else { None };
    warnings.print(conversation, posted).await;
    outcome
}

/// Lets the queued posts go to the new readers, if the user agrees.
async fn release(conversation: &Conversation, args: &PostArgs, hold: Hold) -> Result<(), Failure> {
    const QUEUED: &str = "the post stays queued until you accept or verify its readers";
    let (readers, harm) = match hold {
        Hold::Readers(readers, harm) => (readers, harm),
        Hold::Identity(cause) => return Err(Failure::failed(cause)),
    };
    let consent = args.consent();
    if !consent.allows(&harm, "Send it to all readers?").map_err(|failure| failure.prefixed(QUEUED))? {
        return Err(Failure::failed(QUEUED));
    }
    conversation.accept_readers(&readers).await?;
    if matches!(consent, Consent::Person) {
        // The question has used up the time of the outcome. After a failure, that reports it.
        let client = conversation.client();
        _ = waiting::within(client, args.limit(), client.send_queued(Duration::MAX)).await;
    }
    Ok(())
}

/// Prints the seq of a post, or fails with the reason for its refusal.
fn report(
    attempts: &mut Attempts,
    command: &Command,
    args: &PostArgs,
    conversation: &Conversation,
    what: &str,
    (item, outcome): (Option<ItemId>, Outcome),
) -> Result<(), Failure> {
    let printed = match outcome {
        Outcome::Posted { seq, message_id, time_ms } if args.json => print_json(&json!({
            "conversation": conversation.id().to_string(),
            "seq": seq.0,
            "message_id": message_id.to_string(),
            "time_ms": time_ms,
        })),
        Outcome::Posted { seq, message_id, .. } => print_line(&format!("seq {seq}, message id {message_id}")),
        Outcome::Refused(code) => {
            attempts.end();
            let why = crate::wrap::clean_line(&explain_refusal(command, conversation, item, code));
            return Err(Failure::rejected(format!("the server rejected the {what}: {why} ({code})")));
        }
    };
    printed.map_err(|failure| failure.prefixed(&format!("the {what} is posted, but its seq is not printed")))?;
    attempts.end();
    Ok(())
}

async fn outcome(conversation: &Conversation, post: Posting, what: &str, limit: Limit) -> Result<Outcome, Failure> {
    let client = conversation.client();
    match waiting::within(client, limit, post.outcome(conversation)).await {
        Ok(Err(Error::Server { message, .. })) => Err(Failure::rejected(format!("{message}, when rove runs again"))),
        Ok(outcome) => Ok(outcome?),
        Err(waited) => Err(Failure::unreachable(format!(
            "no answer after {} s ({}): the {what} is queued, and is sent when rove runs again",
            waited.as_secs(),
            target::connection_problem(client)
        ))),
    }
}

fn explain_refusal(command: &Command, conversation: &Conversation, item: Option<ItemId>, code: ErrorCode) -> String {
    if let Some(why) = item.and_then(|item| conversation.client().explain_backend_refusal(conversation.id(), item)) {
        return why;
    }
    match (command, code) {
        (Command::Delete(_), ErrorCode::Forbidden) => "the message is not yours, or is deleted already".to_owned(),
        (Command::React { .. }, ErrorCode::Forbidden | ErrorCode::BodyTooLarge) => {
            crate::explain::refused_reaction(conversation, code)
        }
        (Command::Edit { .. }, ErrorCode::Forbidden) => {
            "the message is not yours, or you may not write here".to_owned()
        }
        (Command::Send { options, .. }, ErrorCode::InvalidArgument) if options.is_reply() => NO_MESSAGE.to_owned(),
        (Command::Edit { .. } | Command::Delete(_) | Command::React { .. }, ErrorCode::InvalidArgument) => {
            NO_MESSAGE.to_owned()
        }
        (_, ErrorCode::NoKeys) => "the conversation is encrypted: see `rove encryption status`".to_owned(),
        _ => conversation.explain_refusal(code),
    }
}

/// Drops the CR that a script with CRLF passes. `-` must not become the text of a message by it.
#[allow(clippy::unnecessary_wraps, reason = "a parser of clap returns a `Result`")]
fn word(text: &str) -> Result<String, std::convert::Infallible> {
    Ok(text.trim_end_matches('\r').to_owned())
}

/// Joins the words, or reads standard input without the blank lines at its end.
fn text(words: &[String]) -> Result<String, Failure> {
    let text = if words == ["-"] {
        // Blank lines at the end do not count, so the exact limit is checked below.
        let text = rove_input::read_all(std::io::stdin(), 2 * BODY).map_err(|error| match error.kind() {
            ErrorKind::FileTooLarge => Error::TooLong { what: "the message", limit: BODY }.into(),
            ErrorKind::InvalidData => Failure::usage(format!("standard input: {error}")),
            _ => Failure::failed(format!("could not read standard input: {error}")),
        })?;
        let last = text.trim_end().len();
        text[..text[last..].find('\n').map_or(text.len(), |spaces| last + spaces)].to_owned()
    } else {
        words.join(" ")
    };
    if text.trim().is_empty() {
        return Err(Failure::usage("the message is empty: write some text"));
    }
    // The client would refuse it only after a request to a stranger.
    Failure::check_length("the message", Some(&text), BODY)?;
    Ok(text)
}

#[cfg(test)]
mod tests {
    use clap::Parser as _;

    use super::*;
    use crate::cli::args::{self, Cli};

    #[test]
    fn options_may_follow_the_text_and_text_may_look_like_options() {
        for (line, text, json) in
            [("all done --json", "all done", true), ("-- --json", "--json", false), ("-", "-", false)]
        {
            let cli = Cli::try_parse_from(format!("rove send bob {line}").split(' ')).unwrap();
            let args::Command::Post(Command::Send { post, words, .. }) = cli.command else { panic!("{line}") };
            assert_eq!((words.join(" ").as_str(), post.json), (text, json));
        }
    }
}
