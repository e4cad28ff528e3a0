//! The commands. Each file has its commands with their arguments, and [`args`] lists them all.

pub mod accounts;
pub mod args;
pub mod common;
pub mod conversations;
pub mod encryption;
mod help;
pub mod messages;
pub mod replay;
pub mod shell;

use std::process::ExitCode;

use accounts::{about, account, devices, people, trace};
use args::{Cli, Command};
use common::error::Failure;
use conversations::{chat, consent, leave, list, members, mute, notifications, organize};
use messages::{files, history, search, send, signals, tail};

/// Runs a command and returns its exit code.
pub async fn run(cli: Cli) -> ExitCode {
    let at = cli.profile.as_deref();
    let proxy_hint = match cli.proxy.apply() {
        Ok(hint) => hint,
        Err(failure) => return failure.report(),
    };
    let outcome = match cli.command {
        Command::SignUp(args) => account::sign_up(at, args).await,
        Command::LogIn(args) => account::log_in(at, args).await,
        Command::Password(args) => account::change_password(at, &args).await,
        Command::LinkIdentity(args) => account::link_identity(at, &args).await,
        Command::UnlinkIdentity(args) => account::unlink_identity(at, &args).await,
        Command::RecoveryCodes(args) => account::recovery_codes(at, &args).await,
        Command::ResetPassword(args) => account::reset_password(&args).await,
        Command::Devices(args) => devices::run(at, &args).await,
        Command::Export => account::export(at).await,
        Command::LogOut { yes } => account::log_out(at, yes).await,
        Command::DeleteAccount { proof, yes } => account::delete(at, &proof, yes).await,
        Command::List(args) => list::run(at, &args).await,
        Command::Open(args) => chat::run(at, args).await,
        Command::NewGroup(args) => list::new_group(at, &args).await,
        Command::Members(args) => members::run(at, args).await,
        Command::People(args) => people::run(at, args).await,
        Command::Leave(args) => leave::run(at, &args).await,
        Command::Organize(command) => Box::pin(organize::run(at, command)).await,
        Command::Consent(command) => Box::pin(consent::run(at, command)).await,
        Command::Encryption(command) => Box::pin(encryption::run(at, command)).await,
        Command::Profile(args) => about::run(at, args).await,
        Command::Mute(args) => mute::mute(at, &args).await,
        Command::Read(args) => mute::read(at, &args).await,
        Command::Post(command) => Box::pin(send::run(at, command)).await,
        Command::Files(command) => Box::pin(files::run(at, command)).await,
        Command::Signals(command) => Box::pin(signals::run(at, command)).await,
        Command::Tail(args) => tail::run(at, args).await,
        Command::Notifications(args) => notifications::run(at, args).await,
        Command::Trace(args) => trace::run(at, &args).await,
        Command::History(args) => history::run(at, args).await,
        Command::Search(args) => search::run(at, args).await,
        Command::Completions { shell } => shell::completions(shell),
        Command::Man { dir } => shell::man(&dir),
        Command::Replay(args) => return replay::run(args).await,
        Command::Demo(args) => {
            return match Box::pin(crate::demo::run(args)).await {
                Ok(code) if code == ExitCode::SUCCESS => rove_input::console::exit_code("rove"),
                Ok(code) => code,
                Err(error) => Failure::failed(error.to_string()).report(),
            };
        }
    };
    match outcome {
        Ok(()) => rove_input::console::exit_code("rove"),
        Err(failure) => {
            // Exit code 3 includes an untrusted certificate.
            if let (Some(hint), 3 | 4) = (proxy_hint, failure.exit_code()) {
                note!("rove: {hint}");
            }
            failure.report()
        }
    }
}
