//! The arguments of the commands for accounts. The doc comments are the texts of `--help`.

use std::path::PathBuf;

use clap::Args;
use rove_client::ServerAddress;

#[derive(Debug, Args)]
pub struct SignUpArgs {
    /// The handle of the account
    pub handle: String,

    #[command(flatten)]
    pub device: DeviceArgs,

    /// A signup link or an invitation code, if the server requires one
    #[arg(long, value_name = "CODE")]
    pub invitation: Option<String>,
}

#[derive(Debug, Args)]
pub struct PasswordArgs {
    /// Log out all other devices of the account, and unlink single sign-on
    #[arg(long, value_name = "BOOL", action = clap::ArgAction::Set, num_args = 0..=1, require_equals = true)]
    #[arg(default_value_t = true, default_missing_value = "true")]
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
    #[arg(long, value_name = "PATH", value_parser = rove_input::path_parser())]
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

    /// Use an OIDC ID token, or a token from an app's backend, instead of a password; - reads it
    /// from standard input
    #[arg(long, value_name = "PATH", conflicts_with = "password_stdin", value_parser = rove_input::path_parser())]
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
