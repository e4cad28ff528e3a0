//! The arguments of the commands for encryption. The doc comments are the texts of `--help`.

use clap::{Args, Subcommand};

use crate::cli::common::password::ProofArgs;

#[derive(Debug, Subcommand)]
pub enum Command {
    /// Turn on end-to-end encryption, and manage the keys of your account
    #[command(after_help = "Examples:
  rove encryption on                     both of you do this once
  rove encryption recovery new           and this, to keep your messages if you lose the device
  rove encrypt bob                       then one of you encrypts the conversation
  rove new-group Family bob --encrypted

The server cannot read encrypted messages. Your devices have the only readable copies.")]
    Encryption {
        #[command(subcommand)]
        command: Option<EncryptionCommand>,
    },

    /// Encrypt a direct conversation end to end, from now on
    #[command(after_help = "Example:
  rove encrypt bob

Both of you must have run `rove encryption on`. This cannot be undone.
Earlier messages stay readable for the server.")]
    Encrypt {
        /// The handle of the other account, or the id of the conversation
        target: String,

        /// Print JSON
        #[arg(long)]
        json: bool,
    },

    /// Show or verify the number that proves who reads your encrypted messages
    #[command(after_help = "Examples:
  rove safety-number bob                 bob must see the same 60 digits
  rove safety-number bob --verify 31415 92653 …
  rove safety-number bob --accept

Compare the digits in person or in a call. If a verified number changes, your messages
to this account wait until you use --verify or --accept.")]
    SafetyNumber(SafetyNumberArgs),
}

#[derive(Debug, Subcommand)]
pub enum EncryptionCommand {
    /// Create the keys of your account on this device
    On {
        /// Print JSON
        #[arg(long)]
        json: bool,
    },

    /// Show whether this device has keys
    Status {
        /// Print JSON
        #[arg(long)]
        json: bool,
    },

    #[command(flatten)]
    Linking(super::linking::Command),

    /// Replace the keys of your account, if you have lost the devices that have them
    Reset {
        /// Do not ask for a confirmation
        #[arg(long)]
        yes: bool,

        #[command(flatten)]
        proof: ProofArgs,

        /// Print JSON
        #[arg(long)]
        json: bool,
    },

    /// End the warning that another device has removed or replaced the history code
    Dismiss,
}

#[derive(Debug, Args)]
pub struct SafetyNumberArgs {
    /// The handle of the other account
    pub handle: String,

    /// Mark the account as verified, if these are the digits that its owner sees
    #[arg(long, value_name = "DIGITS", num_args = 1..)]
    pub verify: Vec<String>,

    /// Accept a changed number without comparing it; the account is then no longer verified
    #[arg(long, conflicts_with = "verify")]
    pub accept: bool,

    /// Print JSON
    #[arg(long)]
    pub json: bool,
}
