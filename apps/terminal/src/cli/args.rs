//! The arguments of all commands. The doc comments are the texts of `--help`.

use std::path::PathBuf;

use clap::{Args, Parser, Subcommand};
use rove_client::ServerAddress;

use super::devices::DevicesArgs;
use super::error::EXIT_CODES;
use super::replay::ReplayArgs;
use crate::demo::DemoArgs;

#[derive(Debug, Parser)]
#[command(name = "rove", version, about, after_help = EXIT_CODES, max_term_width = 100)]
pub struct Cli {
    /// The directory with your account and its messages [default: $XDG_DATA_HOME/rove or
    /// ~/.local/share/rove]
    #[arg(long, global = true, value_name = "DIR", env = "ROVE_PROFILE")]
    pub profile: Option<PathBuf>,

    #[command(flatten)]
    pub proxy: super::proxy::ProxyArgs,

    #[command(subcommand)]
    pub command: Command,
}

#[derive(Debug, Subcommand)]
pub enum Command {
    /// Create an account and log in
    #[command(after_help = "Examples:
  rove sign-up alice --server 'rove://localhost:7683?pin=…'
  pass show rove | rove sign-up alice --server rove://chat.example --password-stdin")]
    SignUp(SignUpArgs),

    /// Log in to your account on this device
    #[command(after_help = "Examples:
  rove log-in alice --server rove://chat.example
  ROVE_PASSWORD=… rove --profile /tmp/second log-in alice --server rove://chat.example
  rove log-in --id-token-file token.jwt --server rove://chat.example")]
    LogIn(LogInArgs),

    /// Change your password
    #[command(after_help = "Examples:
  rove password
  rove password --log-out-others         also logs out all your other devices")]
    Password(PasswordArgs),

    /// Create password reset codes, for the day when you forget your password
    #[command(after_help = "Write the codes down, and keep them in a safe place. Each works once.
New codes replace the old ones. They do not bring back encrypted messages: that needs your
history code, from `rove encryption recovery new`.")]
    RecoveryCodes(PasswordInput),

    /// Link your account to your identity at the server's provider of single sign-on
    #[command(after_help = "Example:\n  rove link-identity --id-token-file token.txt")]
    LinkIdentity(LinkIdentityArgs),

    /// End the single sign-on to your account
    #[command(after_help = "Example:\n  rove unlink-identity")]
    UnlinkIdentity(PasswordInput),

    /// Set a new password with a password reset code of yours or from the operator
    #[command(after_help = "Example:
  rove reset-password 7KQ2-X9MD-4RTP-0HWV --server rove://chat.example

All devices of the account are logged out. Log in again with the new password.")]
    ResetPassword(ResetPasswordArgs),

    /// List the devices of your account, or log one out
    Devices(DevicesArgs),

    /// Print everything that the server has about you
    #[command(after_help = "Example:
  rove export >my-data.jsonl

Each line is a JSON object: your account, your devices, your conversations, and the messages in
them. Encrypted messages have their text if this device can read them. The unsent messages and the
drafts of this device follow. If the server does not answer, they are still printed, and the
command then fails.")]
    Export,

    /// Log out, and delete the account's messages from this device
    LogOut {
        /// Do not ask before unsent or encrypted messages are deleted
        #[arg(long)]
        yes: bool,
    },

    /// Delete your account and all your messages
    #[command(after_help = "Examples:
  rove delete-account
  rove delete-account --id-token-file token.jwt

All your devices are logged out at once. The server erases the account and its
messages later, usually after 14 days. Log in before that to keep the account.")]
    DeleteAccount(super::password::ProofArgs),

    /// List your conversations
    List(ListArgs),

    /// Chat in the terminal
    #[command(
        visible_alias = "chat",
        after_help = "Examples:
  rove open              shows the list of conversations
  rove open bob          chats with bob, also for the first time
  rove open '#Lunch'     opens the group with this title

The signs after your messages:
  ✓                      stored by the server (with --plain: +)
  ✓✓                     received by everybody (++)
  ✓✓ in colour           read by everybody (+r)

/attach PATH adds a picture or file to your next message. Previews need 256 colours.
For a link that you type, rove loads the page to preview it; /previews off ends this.
In an encrypted chat, it does so only after /previews on."
    )]
    Open(OpenArgs),

    /// Create a group
    #[command(after_help = "Examples:
  rove new-group Lunch bob carla
  rove new-group Team --history all      later members see the earlier messages
  rove new-group Family bob --encrypted  all members need `rove encryption on`")]
    NewGroup(NewGroupArgs),

    /// List, add or remove the members of a group, or change their roles
    Members(super::members::MembersArgs),

    /// Find people by name, among the members of your conversations
    People(super::people::PeopleArgs),

    /// Leave a group
    #[command(after_help = "Examples:
  rove leave '#Lunch'
  rove leave '#Lunch' --owner bob        makes bob an owner first")]
    Leave(LeaveArgs),

    #[command(flatten)]
    Organize(super::organize::Command),

    #[command(flatten)]
    Consent(super::consent::Command),

    #[command(flatten)]
    Encryption(super::encryption::Command),

    /// Mute a conversation on all your devices
    #[command(after_help = "Examples:
  rove mute '#Lunch'                     until you undo it
  rove mute '#Lunch' --for 8h
  rove mute '#Lunch' --mentions          except for messages that mention you
  rove mute '#Lunch' --undo")]
    Mute(MuteArgs),

    /// Show or set your name and status, or show those of another account
    #[command(after_help = "Examples:
  rove profile --name 'Alice Miller'
  rove profile --status 'at lunch' --for 1h
  rove profile bob")]
    Profile(super::about::AboutArgs),

    /// Mark a conversation as read on all your devices
    #[command(after_help = "Example:\n  rove read bob")]
    Read(ReadArgs),

    #[command(flatten)]
    Post(super::send::Command),

    #[command(flatten)]
    Files(super::files::Command),

    /// Print the events of a conversation as they arrive
    #[command(after_help = "Examples:
  rove tail bob                          new events only
  rove tail bob --json --after 0         all events, one JSON object per line
  rove tail bob --json --after 17 --count 5

With --json, each line is {\"type\":\"event\",…}, or for events that the server will
never send: {\"type\":\"unavailable\",\"from\",\"to\"}.
To continue later, give the last seq to --after.")]
    Tail(TailArgs),

    #[command(flatten)]
    Signals(super::signals::Command),

    /// Print changes in all your conversations as they happen
    #[command(after_help = "Examples:
  rove notifications
  rove notifications --json | jq 'select(.unread > 0)'
  rove notifications --json --after AQAAAA…

Each line shows the newest state of one conversation.
Others do not see you online during this time.

With --json, each line is {\"type\":\"conversation\",…}, or after all changes so far:
{\"type\":\"synced\",\"id\"}. To continue from there later, give this id to --after.")]
    Notifications(NotificationsArgs),

    /// Connect, and print what happens to the connection
    #[command(after_help = "Examples:
  rove trace
  rove trace --json | jq 'select(.type == \"lost\")'

It runs until Ctrl-C. Others see you online during this time.
With --json, each line is {\"type\":\"connected\",\"time_ms\",…}.
Durations are in milliseconds.")]
    Trace(TraceArgs),

    /// Print past messages
    #[command(after_help = "Examples:
  rove history bob --limit 20
  rove history bob --before 300
  rove history '#Lunch' --since 2026-11-24 --json
  rove history '#Lunch' --since 2026-11-24T12:30")]
    History(HistoryArgs),

    /// Search your messages
    #[command(after_help = "Examples:
  rove search boat                    also finds Boats and boathouse
  rove search boat tomorrow --in bob
  rove search boat --from bob --since 'last month'
  rove search --files --before 2026-01-01
  rove search boat --json | jq .text

The newest messages come first. The server searches your whole history. Without a
connection, only the messages on this device are searched, and a note says so.")]
    Search(SearchArgs),

    /// Replay IRC logs, and check that all clients receive the same messages
    #[command(after_help = "Examples:
  rove replay chat.txt --server 'rove://localhost:7683?pin=…'
  rove replay *.txt --server … --speed 60        plays an hour in a minute
  rove replay *.txt --server … --json | jq .ok

The exit code is 0 only if no message was lost, duplicated, altered or reordered.")]
    Replay(ReplayArgs),

    /// Start a temporary server and try the chat
    Demo(DemoArgs),

    /// Print the script with which a shell completes these commands
    #[command(after_help = "Example:\n  source <(rove completions bash)")]
    Completions {
        /// The shell that reads the script
        shell: clap_complete::Shell,
    },

    /// Write the man pages
    #[command(after_help = "Example:\n  rove man /usr/local/share/man/man1")]
    Man {
        /// Directory to write to; created if it does not exist
        dir: PathBuf,
    },
}

#[derive(Debug, Args)]
pub struct SignUpArgs {
    /// The handle of the account
    pub handle: String,

    #[command(flatten)]
    pub device: DeviceArgs,

    /// An invitation from the operator, if the server requires one
    #[arg(long, value_name = "CODE")]
    pub invitation: Option<String>,
}

#[derive(Debug, Args)]
pub struct PasswordArgs {
    /// Log out all other devices of the account
    #[arg(long)]
    pub log_out_others: bool,

    /// Read the present password and the new one from the first two lines of standard input
    /// [default: ask]
    #[arg(long)]
    pub password_stdin: bool,
}

#[derive(Debug, Args)]
pub struct PasswordInput {
    /// Read the password from the first line of standard input [default: $ROVE_PASSWORD, or ask]
    #[arg(long)]
    pub password_stdin: bool,
}

#[derive(Debug, Args)]
pub struct LinkIdentityArgs {
    /// A file with a new ID token of the provider; - is standard input
    #[arg(long, value_name = "PATH")]
    pub id_token_file: PathBuf,

    #[command(flatten)]
    pub input: PasswordInput,
}

#[derive(Debug, Args)]
pub struct ResetPasswordArgs {
    /// The code
    pub code: String,

    /// The address of the server
    #[arg(long, value_name = "rove://HOST:PORT?pin=…", env = "ROVE_SERVER")]
    pub server: ServerAddress,

    /// Read the new password from the first line of standard input [default: $ROVE_PASSWORD, or
    /// ask]
    #[arg(long)]
    pub password_stdin: bool,
}

#[derive(Debug, Args)]
pub struct LogInArgs {
    /// The handle of the account; with an ID token, it is used only for a new account
    #[arg(required_unless_present = "id_token_file")]
    pub handle: Option<String>,

    #[command(flatten)]
    pub device: DeviceArgs,

    /// Use an OIDC ID token, or a token from an app's back end, instead of a password; - reads it
    /// from standard input
    #[arg(long, value_name = "PATH", conflicts_with = "password_stdin")]
    pub id_token_file: Option<PathBuf>,
}

#[derive(Debug, Args)]
pub struct DeviceArgs {
    /// The address of the server, as printed by `rove-server init` or `rove-server dev`
    #[arg(long, value_name = "rove://HOST:PORT?pin=…", env = "ROVE_SERVER")]
    pub server: ServerAddress,

    /// Read the password from the first line of standard input [default: $ROVE_PASSWORD, or ask]
    #[arg(long)]
    pub password_stdin: bool,

    /// The name of this device in the account's list of devices
    #[arg(long, value_name = "NAME")]
    pub device_name: Option<String>,

    /// Do not ask before the encrypted messages of another account are deleted from the profile
    #[arg(long)]
    pub yes: bool,
}

#[derive(Debug, Args)]
pub struct ListArgs {
    /// List the archived conversations instead
    #[arg(long)]
    pub archived: bool,

    /// Print one JSON object per line
    #[arg(long)]
    pub json: bool,

    /// Seconds to wait for the server before the list on this device is printed; the default grows
    /// on a slow or silent link [default: 5]
    #[arg(long, value_name = "SECONDS")]
    pub wait: Option<u64>,
}

#[derive(Debug, Args)]
pub struct OpenArgs {
    /// A handle, #TITLE for a group, or the id of a conversation [default: show the list]
    pub target: Option<String>,

    /// Use only ASCII characters [default: depends on the locale]
    #[arg(long)]
    pub plain: bool,
}

#[derive(Debug, Args)]
pub struct NewGroupArgs {
    /// The title of the group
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

#[derive(Debug, Args)]
pub struct LeaveArgs {
    /// #TITLE or the id of the group
    pub group: String,

    /// A member to make an owner; required if you are the last owner and other members stay
    #[arg(long, value_name = "HANDLE")]
    pub owner: Option<String>,
}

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

#[derive(Debug, Args)]
pub struct TailArgs {
    /// A handle, #TITLE for a group, or the id of a conversation
    pub target: String,

    /// Print one JSON object per line
    #[arg(long)]
    pub json: bool,

    /// Start after this seq; 0 prints all events [default: print only new events]
    #[arg(long, value_name = "SEQ")]
    pub after: Option<u64>,

    /// Start at this time: yesterday, 3d, 2026-11-24 or 2026-11-24T12:30
    #[arg(long, value_name = "DATE", conflicts_with = "after")]
    pub since: Option<String>,

    /// Stop after this number of events
    #[arg(long, value_name = "N")]
    pub count: Option<u64>,
}

#[derive(Debug, Args)]
pub struct NotificationsArgs {
    /// Print one JSON object per line
    #[arg(long)]
    pub json: bool,

    /// Print only changes since this id [default: start with all conversations]
    #[arg(long, value_name = "ID")]
    pub after: Option<String>,
}

#[derive(Debug, Args)]
pub struct TraceArgs {
    /// Print one JSON object per line
    #[arg(long)]
    pub json: bool,
}

#[derive(Debug, Args)]
pub struct HistoryArgs {
    /// A handle, #TITLE for a group, or the id of a conversation
    pub target: String,

    /// Print the last messages before this seq [default: the newest messages]
    #[arg(long, value_name = "SEQ", conflicts_with = "since")]
    pub before: Option<u64>,

    /// Print the thread that begins with the message with this seq
    #[arg(long, value_name = "SEQ", conflicts_with_all = ["before", "since"])]
    pub thread: Option<u64>,

    /// Print the first messages since this time: yesterday, 3d, 2026-11-24 or 2026-11-24T12:30, in
    /// local time or with an offset or Z
    #[arg(long, value_name = "DATE")]
    pub since: Option<String>,

    /// Print all encrypted messages that the server has lost and this device keeps, and no others
    #[arg(long, conflicts_with_all = ["before", "since", "thread", "limit"])]
    pub lost: bool,

    /// Delete a lost message from this device: its id from --lost --json, or "all"
    #[arg(long, value_name = "ID", conflicts_with_all = ["before", "since", "thread", "limit", "lost", "json"])]
    pub remove_lost: Option<String>,

    /// Print at most this number of events
    #[arg(long, value_name = "N", default_value_t = 50)]
    pub limit: usize,

    /// Print one JSON object per line
    #[arg(long)]
    pub json: bool,
}

#[derive(Debug, Args)]
#[allow(clippy::struct_excessive_bools, reason = "these are flags")]
pub struct SearchArgs {
    /// Words to search for; a message must contain all of them, or words that begin with them
    #[arg(required_unless_present_any = ["target", "from", "since", "before", "files"], value_name = "WORD")]
    pub words: Vec<String>,

    /// Search only this conversation: a handle, #TITLE for a group, or an id
    #[arg(long = "in", value_name = "CONVERSATION")]
    pub target: Option<String>,

    /// Only messages of this author
    #[arg(long, value_name = "HANDLE")]
    pub from: Option<String>,

    /// Only messages from this time on: yesterday, 3d, 2026-11-24 or 2026-11-24T12:30
    #[arg(long, value_name = "DATE")]
    pub since: Option<String>,

    /// Only messages before this time; a date means the start of that day
    #[arg(long, value_name = "DATE")]
    pub before: Option<String>,

    /// Only messages with files; the words are also found in their names
    #[arg(long)]
    pub files: bool,

    /// Search only the messages on this device
    #[arg(long, requires = "words")]
    pub local: bool,

    /// Give the words to the server without a warning, although you have encrypted conversations
    #[arg(long, conflicts_with = "local")]
    pub remote: bool,

    /// Print at most this number of messages
    #[arg(long, value_name = "N", default_value_t = 50)]
    pub limit: usize,

    /// Print one JSON object per line
    #[arg(long)]
    pub json: bool,
}

#[cfg(test)]
mod tests {
    use super::*;
    use clap::CommandFactory as _;

    #[test]
    fn the_command_line_is_consistent() {
        Cli::command().debug_assert();
    }

    #[test]
    fn an_invalid_server_address_is_rejected_with_the_reason() {
        let error = Cli::try_parse_from(["rove", "log-in", "alice", "--server", "http://x"]).unwrap_err();
        assert!(error.to_string().contains("rove://"), "{error}");
    }
}
