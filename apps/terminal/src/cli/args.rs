//! The list of all commands. The doc comments are the texts of `--help`.

use std::path::PathBuf;

use clap::{Parser, Subcommand};

use super::accounts::account_args::{
    LinkIdentityArgs, LogInArgs, PasswordArgs, PasswordInput, ResetPasswordArgs, SignUpArgs,
};
use super::accounts::devices::DevicesArgs;
use super::accounts::trace::TraceArgs;
use super::common::error::EXIT_CODES;
use super::conversations::chat::OpenArgs;
use super::conversations::leave::LeaveArgs;
use super::conversations::list::{ListArgs, NewGroupArgs};
use super::conversations::mute::{MuteArgs, ReadArgs};
use super::conversations::notifications::NotificationsArgs;
use super::messages::history::HistoryArgs;
use super::messages::search::SearchArgs;
use super::messages::tail::TailArgs;
use super::replay::ReplayArgs;
use crate::demo::DemoArgs;

#[derive(Debug, Parser)]
#[command(name = "rove", version, about, after_help = EXIT_CODES, max_term_width = 100)]
#[command(help_template = super::help::template::<Command>())]
pub struct Cli {
    /// The directory with your account and its messages [default: $XDG_DATA_HOME/rove or
    /// ~/.local/share/rove]
    #[arg(long, global = true, value_name = "DIR", env = "ROVE_PROFILE", value_parser = rove_input::path_parser())]
    pub profile: Option<PathBuf>,

    #[command(flatten)]
    pub proxy: super::common::proxy::ProxyArgs,

    #[command(subcommand)]
    pub command: Command,
}

#[derive(Debug, Subcommand)]
pub enum Command {
    /// Create an account and log in
    #[command(after_help = "Examples:
  rove signup alice --server 'rove://localhost:7683?pin=…'
  pass show rove | rove signup alice --server rove://chat.example --password-stdin")]
    #[command(visible_alias = "signup")]
    SignUp(SignUpArgs),

    /// Log in to your account on this device
    #[command(after_help = "Examples:
  rove login alice --server rove://chat.example
  ROVE_PASSWORD=… rove --profile /tmp/second login alice --server rove://chat.example
  rove login --id-token-file token.jwt --server rove://chat.example")]
    #[command(visible_alias = "login")]
    LogIn(LogInArgs),

    /// Change your password, and log out your other devices
    #[command(after_help = "Examples:
  rove password
  rove password --log-out-others=false   your other devices stay logged in")]
    Password(PasswordArgs),

    /// Create password reset codes, for the day when you forget your password
    #[command(after_help = "Write the codes down, and keep them in a safe place. Each works once.
New codes replace the old ones. They do not bring back encrypted messages: that needs your
history code, from `rove encryption recovery new`.")]
    RecoveryCodes(PasswordInput),

    /// Link your account to your identity at the server's SSO provider
    #[command(after_help = "Example:\n  rove link-identity --id-token-file token.txt")]
    LinkIdentity(LinkIdentityArgs),

    /// Turn off single sign-on (SSO) for your account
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
    #[command(visible_alias = "logout")]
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
    DeleteAccount {
        #[command(flatten)]
        proof: super::common::password::ProofArgs,
        /// Do not ask before encrypted messages are deleted that no history code restores
        #[arg(long)]
        yes: bool,
    },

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
    Members(super::conversations::members::MembersArgs),

    /// Find people by name, among the members of your conversations
    People(super::accounts::people::PeopleArgs),

    /// Leave a group
    #[command(after_help = "Examples:
  rove leave '#Lunch'
  rove leave '#Lunch' --owner bob        makes bob an owner first")]
    Leave(LeaveArgs),

    #[command(flatten)]
    Organize(super::conversations::organize::Command),

    #[command(flatten)]
    Consent(super::conversations::consent::Command),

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
    Profile(super::accounts::about::AboutArgs),

    /// Mark a conversation as read on all your devices
    #[command(after_help = "Example:\n  rove read bob")]
    Read(ReadArgs),

    #[command(flatten)]
    Post(super::messages::send::Command),

    #[command(flatten)]
    Files(super::messages::files::Command),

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
    Signals(super::messages::signals::Command),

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
        #[arg(value_parser = rove_input::path_parser())]
        dir: PathBuf,
    },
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
    fn the_help_lists_each_command_in_one_group() {
        let help = Cli::command().render_help().to_string();
        for command in Cli::command().get_subcommands() {
            let row = format!("\n  {} ", command.get_name());
            assert_eq!(help.matches(&row).count(), 1, "{row} in {help}");
        }
        assert!(help.contains("\n\nGroup commands:\n  new-group "), "{help}");
    }

    #[test]
    fn login_logout_and_signup_work_with_and_without_a_hyphen() {
        for hyphen in ["", "-"] {
            let parse = |line: &str| Cli::try_parse_from(line.replace('_', hyphen).split(' ')).unwrap().command;
            assert!(matches!(parse("rove sign_up alice --server rove://x"), Command::SignUp(_)));
            assert!(matches!(parse("rove log_in alice --server rove://x"), Command::LogIn(_)));
            assert!(matches!(parse("rove log_out"), Command::LogOut { yes: false }));
        }
    }

    #[test]
    fn an_invalid_server_address_is_rejected_with_the_reason() {
        let error = Cli::try_parse_from(["rove", "log-in", "alice", "--server", "http://x"]).unwrap_err();
        assert!(error.to_string().contains("rove://"), "{error}");
    }
}
