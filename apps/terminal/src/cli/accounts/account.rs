//! The commands for accounts: sign-up, login, log-out, passwords and deletion.

use std::io::IsTerminal as _;
use std::path::Path;
use std::time::Duration;

use jiff::tz::TimeZone;
use rove_client::registry::ErrorCode;
use rove_client::{Client, EncryptionStatus, Error, Options, PasswordChange, Proof, Risk};

use super::account_args::{
    DeviceArgs, LinkIdentityArgs, LogInArgs, PasswordArgs, PasswordInput, ResetPasswordArgs, SignUpArgs,
};
use crate::cli::common::error::Failure;
use crate::cli::common::loss::Warning;
use crate::cli::common::question::{Consent, declined};
use crate::cli::common::unsent::{self, Outbox};
use crate::cli::common::{output, password, profile, target};

/// Creates an account and logs in.
pub async fn sign_up(at: Option<&Path>, args: SignUpArgs) -> Result<(), Failure> {
    let options = Options { invitation: args.invitation, ..new_profile(at, &args.device)? };
    let accept = earlier_device(at).await?.confirm_deletion(args.device.yes)?;
    let password = password::get(args.device.password_stdin, true)?;
    let client = Client::sign_up(&args.device.server, &args.handle, &password, Options { accept, ..options }).await?;
    profile::remove_files(at)?;
    entered("signed up", client).await;
    Ok(())
}

/// Logs in as a new device. The profile keeps the messages of the same account.
pub async fn log_in(at: Option<&Path>, args: LogInArgs) -> Result<(), Failure> {
    let server = &args.device.server;
    let options = new_profile(at, &args.device)?;
    let mut earlier = earlier_device(at).await?;
    let handle = args.handle.as_deref().unwrap_or_default();
    let proof = match &args.id_token_file {
        Some(path) => Proof::IdToken(password::id_token(path)?),
        None => Proof::Password(password::get(args.device.password_stdin, false)?),
    };
    let client = match Client::log_in_again(server, handle, proof.clone(), options.clone()).await {
        Err(error) if error.code() == ErrorCode::Forbidden && !matches!(earlier, Earlier::None) => {
            let options = Options { accept: earlier.confirm_deletion(args.device.yes)?, ..options };
            earlier = Earlier::None;
            profile::remove_files(at)?;
            match &proof {
                Proof::IdToken(token) => Client::log_in_with_id_token(server, token, None, options).await?,
                Proof::Password(password) => Client::log_in(server, handle, password, options).await?,
            }
        }
        Err(error @ Error::Server { code: ErrorCode::NameTaken | ErrorCode::InvalidArgument, .. })
            if args.id_token_file.is_some() =>
        {
            return Err(Failure::rejected(format!("{error}: use `rove log-in --id-token-file PATH HANDLE`")));
        }
        client => client?,
    };
    if let Earlier::LoggedOut(_, kept) | Earlier::Replaced(kept) = earlier {
        kept.send_after_log_in(&client).await?;
    }
    entered("logged in", client).await;
    Ok(())
}

fn new_profile(at: Option<&Path>, args: &DeviceArgs) -> Result<Options, Failure> {
    let dir = profile::dir(at)?;
    profile::prepare(&dir)?;
    Ok(Options { device_name: args.device_name.clone(), ..profile::options(&dir) })
}

/// The device that a profile has before a login.
enum Earlier {
    None,
    LoggedOut(Warning, Outbox),
    /// A copy of the profile goes on as this device.
    Replaced(Outbox),
}

impl Earlier {
    /// Fails unless another account may empty the profile. Returns the accepted risk.
    fn confirm_deletion(&self, yes: bool) -> Result<Option<Risk>, Failure> {
        match self {
            Self::None => Ok(None),
            Self::LoggedOut(warning, outbox) => {
                warning.confirm(outbox, "Empty the profile for the other account?", yes)?;
                Ok(Some(Risk::HistoryLoss))
            }
            Self::Replaced(_) => Err(Error::AlreadyLoggedIn.into()),
        }
    }
}

/// Fails if the profile has a device that still works.
async fn earlier_device(at: Option<&Path>) -> Result<Earlier, Failure> {
    let client = match Client::open(profile::options(&profile::dir(at)?)).await {
        Err(Error::NotLoggedIn) => return Ok(Earlier::None),
        client => client?,
    };
    let outbox = Outbox::of(&client).await?;
    if !client.was_logged_out() {
        // After a reset of the password, the device does not know yet that it was logged out.
        _ = target::synced(&client, target::TIMEOUT).await;
    }
    let earlier = if client.was_logged_out() {
        Warning::after_saving(&client).await.map(|warning| Earlier::LoggedOut(warning, outbox))
    } else if client.device_keys() == EncryptionStatus::Replaced {
        Ok(Earlier::Replaced(outbox))
    } else {
        Err(Error::AlreadyLoggedIn)
    };
    let outage = client.outage();
    client.close().await;
    match (earlier, outage) {
        // The usual advice is a log-out, which would delete messages and not end the outage.
        (Err(Error::AlreadyLoggedIn), Some(outage)) => Err(Failure::failed(format!(
            "this profile already has an account, which continues when the server can be reached \
             ({outage}); for another account or address, use --profile DIR"
        ))),
        (earlier, _) => Ok(earlier?),
    }
}

async fn entered(what: &str, client: Client) {
    tell!("{what} as {} (account {}, device {})", crate::users::own_name(&client), client.account(), client.device());
    // The first session brings the pins of the spare key and of the next one.
    _ = target::synced(&client, target::TIMEOUT).await;
    client.close().await;
}

/// Changes the password of the account.
pub async fn change_password(at: Option<&Path>, args: &PasswordArgs) -> Result<(), Failure> {
    let (password, new_password) = password::get_both(args.password_stdin)?;
    let client = profile::open(at).await?;
    let log_out_others = args.log_out_others;
    let changed = client.change_password(PasswordChange { password, new_password, log_out_others }).await;
    client.close().await;
    changed?;
    tell!("the password is changed{}", if log_out_others { ", and all other devices are logged out" } else { "" });
    note!("rove: earlier password reset codes no longer work; `rove recovery-codes` creates new ones");
    Ok(())
}

/// Prints new password reset codes, one per line.
pub async fn recovery_codes(at: Option<&Path>, args: &PasswordInput) -> Result<(), Failure> {
    let password = password::get(args.password_stdin, false)?;
    let client = profile::open(at).await?;
    let codes = client.recovery_codes(&password).await;
    client.close().await;
    output::print_line(&codes?.join("\n"))
        .map_err(|failure| failure.prefixed("only the new codes work, and they are lost; create others"))
}

/// Lets the identity in an ID token log in to this account.
pub async fn link_identity(at: Option<&Path>, args: &LinkIdentityArgs) -> Result<(), Failure> {
    if args.input.password_stdin && args.id_token_file == Path::new("-") {
        return Err(Failure::usage("standard input cannot have both the token and the password: use a token file"));
    }
    let token = password::id_token(&args.id_token_file)?;
    let password = password::get(args.input.password_stdin, false)?;
    profile::run(at, async |client| {
        let was_linked = client.log_in_methods().await?.is_linked;
        client.link_identity(&password, &token).await?;
        if was_linked {
            note!("rove: an identity was linked before; if it is another one, it can no longer log in");
        }
        Ok(())
    })
    .await?;
    tell!("the identity is linked: single sign-on now logs in to this account");
    Ok(())
}

/// Removes the identity that [`link_identity`] has added.
pub async fn unlink_identity(at: Option<&Path>, args: &PasswordInput) -> Result<(), Failure> {
    let password = password::get(args.password_stdin, false)?;
    profile::run(at, async |client| Ok(client.unlink_identity(&password).await?)).await?;
    tell!("no identity is linked now: log in with your password");
    Ok(())
}

/// Sets a new password with a code.
pub async fn reset_password(args: &ResetPasswordArgs) -> Result<(), Failure> {
    let password = password::get(args.password_stdin, true)?;
    let handle = Client::reset_password(&args.server, &args.code, &password).await?;
    tell!("the password of {handle} is changed: log in with `rove log-in {handle} --server '{}'`", args.server);
    Ok(())
}

/// Prints everything that the server has about the account. Shows the progress if standard output
/// is not the terminal. If the server fails, it still prints the unsent posts and the drafts.
pub async fn export(at: Option<&Path>) -> Result<(), Failure> {
    let shows_progress = std::io::stderr().is_terminal() && !std::io::stdout().is_terminal();
    let client = profile::open(at).await?;
    let mut after = None;
    let mut lines = 0;
    let mut outcome = Ok::<(), Failure>(());
    let exported = loop {
        let page = match client.export(after.as_deref()).await {
            Ok(page) => page,
            Err(error) if outcome.is_err() || error.is_signed_out() || client.was_logged_out() => {
                break Err(error.into());
            }
            Err(error) => {
                let partial = "the export is partial; only this device's unsent messages and drafts are complete";
                outcome = Err(Failure::from(error).prefixed(partial));
                after = Some(unsent::EXPORT_CURSOR.to_owned());
                continue;
            }
        };
        if !page.lines.is_empty()
            && let Err(failure) = output::print_line(&page.lines)
        {
            break Err(failure);
        }
        lines += page.lines.lines().count();
        if shows_progress {
            draw!("\r{lines} lines");
        }
        after = page.next;
        if after.is_none() {
            break outcome;
        }
    };
    if shows_progress {
        draw!("\n");
    }
    client.close().await;
    exported
}

/// How long a log-out waits to learn the cause of an outage.
const FIRST_ATTEMPT: Duration = Duration::from_secs(3);

/// Logs this device out and deletes its data from the profile.
pub async fn log_out(at: Option<&Path>, yes: bool) -> Result<(), Failure> {
    let client = Client::open(profile::existing(at)?).await?;
    let before = Outbox::of(&client).await?;
    let has_keys = !matches!(client.device_keys(), EncryptionStatus::Off | EncryptionStatus::Unsupported);
    if yes || (before.is_empty() && !has_keys) {
        // No question will come, and each of the next steps may wait for the server.
        begin_log_out(at, &client, yes.then_some(Risk::HistoryLoss)).await?;
    }
    // After a suspension, the server accepts the device again, which can then save its history.
    client.is_logged_in().await;
    let confirmed = match Warning::save_and_confirm(&client, &before, "Log out?", yes).await {
        Ok(accept) => begin_log_out(at, &client, accept).await,
        Err(failure) => Err(failure),
    };
    // With nothing to save, the first attempt to connect has only just begun.
    _ = tokio::time::timeout(FIRST_ATTEMPT, crate::cli::common::waiting::is_online(&client)).await;
    target::note_outage(&client);
    if let Err(failure) = confirmed {
        client.close().await;
        return Err(failure);
    }
    let handle = crate::users::own_name(&client);
    let is_revoked = client.log_out().await?;
    tell!("logged out {handle}");
    if !is_revoked {
        note!(
            "rove: the server did not answer: this device stays in the account's list of devices \
             until the next login with this profile, or until you remove it on another device"
        );
    }
    Ok(())
}

/// After this, the next command completes the logout if this one is interrupted.
async fn begin_log_out(at: Option<&Path>, client: &Client, accept: Option<Risk>) -> Result<(), Failure> {
    client.accepting(accept).begin_log_out().await?;
    profile::remove_files(at)
}

/// Deletes the account, and its data from the profile.
pub async fn delete(at: Option<&Path>, args: &password::ProofArgs, yes: bool) -> Result<(), Failure> {
    let client = profile::open(at).await?;
    let handle = crate::users::own_name(&client);
    if client.policy().await.is_some_and(|policy| !policy.delete_account) {
        client.close().await;
        return Err(Failure::rejected("the policy of this server does not let users delete their account"));
    }
    note!(
        "This deletes the account {handle}, and logs out all its devices at once.\n\
         After a waiting period, the server erases the account and all its messages."
    );
    Warning::after_saving(&client).await?.print();
    let proof = args.get()?;
    let delete = |accept| {
        let client = client.accepting(accept);
        let proof = proof.clone();
        async move { client.delete_account(proof).await }
    };
    let deleted = Consent::new(yes, false).call("Delete the account?", delete).await;
    client.close().await;
    let time = output::local(deleted?.ok_or_else(declined)?, &TimeZone::system());
    profile::remove_files(at)?;
    tell!("{handle} will be erased on {time}: log in before that to keep it");
    Ok(())
}
