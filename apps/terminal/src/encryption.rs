//! End-to-end encryption, for the commands and for the chat.

use std::collections::BTreeMap;
use std::time::Duration;

use rove_client::ids::{AccountId, ConversationId};
use rove_client::registry::{ConversationKind, ErrorCode};
use rove_client::{
    AccountInfo, Client, Conversation, EncryptionNotice, EncryptionStatus, Error, RefusalCause, SafetyNumber,
};

use crate::consent;

/// What the user must know before a reset.
pub const RESET_WARNING: &str = "A reset gives your account new keys. Your other devices read no new encrypted \
    messages until you link them again. This device cannot read the messages that only they have. \
    Your contacts see that your safety number has changed. Your history code saves no more messages: create a \
    new one.";

/// The warning in the offer of a report.
pub const REPORT_WARNING: &str =
    "This conversation is encrypted. The operators get the reported messages in readable form, with their files.";

/// The time between two looks at the changed identities. The client has no event for them.
const LOOK_EVERY: Duration = Duration::from_millis(200);

/// Returns the name of a status in JSON.
pub fn status_name(status: EncryptionStatus) -> &'static str {
    match status {
        EncryptionStatus::Off => "off",
        EncryptionStatus::NeedsLink => "needs_link",
        EncryptionStatus::Registering => "registering",
        EncryptionStatus::On => "on",
        EncryptionStatus::Replaced => "replaced",
        _ => "unsupported",
    }
}

/// Describes a status, with the next step.
pub fn describe(status: EncryptionStatus) -> &'static str {
    match status {
        EncryptionStatus::Off => "this device has no keys: `rove encryption on` or /encryption creates them",
        EncryptionStatus::NeedsLink => {
            "this device lacks the keys of your account: get a code from a device that has them, with \
             `rove encryption link`, and give it or your history code to `rove encryption use-code`; if you \
             have neither, use `rove encryption reset`"
        }
        EncryptionStatus::Registering => "this device has keys, and the server has not confirmed them yet",
        EncryptionStatus::On => "encryption is on: this device can read and write encrypted conversations",
        EncryptionStatus::Replaced => {
            "a copy of this profile has taken over its keys: stop using the copy, and run `rove encryption on`; or \
             use both, after `rove log-in` here"
        }
        _ => "this rove was built without end-to-end encryption",
    }
}

/// Returns the commands for the next step that an error about a code names.
pub fn code_advice(error: &Error) -> Option<&'static str> {
    let advice = [
        ("looks like a password reset code", "give this one to `rove reset-password`"),
        ("looks like a history code", "give this one to `rove encryption use-code`"),
        ("enter the code here once", "use `rove encryption use-code` or `rove encryption recovery new`"),
        ("has no history code", "`rove encryption recovery new` creates one"),
        ("were reset after this code", "see `rove encryption status`"),
    ];
    let text = error.to_string();
    advice.into_iter().find_map(|(words, advice)| text.contains(words).then_some(advice))
}

/// Describes a notice, with the names of its accounts and the remedy for an unreadable message.
/// A warning begins with that word.
pub fn notice_text(notice: &EncryptionNotice, names: &BTreeMap<AccountId, String>) -> String {
    let text = notice.describe(&|account| names.get(&account).cloned().unwrap_or_default());
    match notice {
        EncryptionNotice::NotOpened => format!(
            "{text}: this device has no key for it yet. To get it, run `rove encryption link` on a device that \
             shows it, and `rove encryption use-code` here"
        ),
        EncryptionNotice::BeforeDevice => format!("{text}: `rove encryption use-code` takes both codes"),
        EncryptionNotice::Unreadable { .. } => format!("{text}. Ask the author to send it again"),
        _ if notice.is_warning() => format!("Warning: {text}"),
        _ => text,
    }
}

/// Explains an error with the code `NoKeys`. `message` is the text of the client library.
pub fn explain_no_keys(message: &str, cause: Option<&RefusalCause>) -> String {
    match cause {
        Some(RefusalCause::EncryptionOff) => describe(EncryptionStatus::Off).to_owned(),
        Some(RefusalCause::NeedsLink) => describe(EncryptionStatus::NeedsLink).to_owned(),
        Some(RefusalCause::DeviceReplaced) => describe(EncryptionStatus::Replaced).to_owned(),
        Some(_) => message.to_owned(),
        None => format!("{message}; each member must first run `rove encryption on`"),
    }
}

/// Names the accounts without keys, if the server has refused a call because of them.
pub async fn name_keyless(client: &Client, accounts: &[AccountId], error: Error) -> Error {
    if error.code() != ErrorCode::NoKeys || client.device_keys().obstacle().is_some() {
        return error;
    }
    let mut names = Vec::new();
    for account in accounts {
        if client.safety_number(*account).await.is_err_and(|error| error.code() == ErrorCode::NoKeys)
            && let Ok(info) = client.account_info(*account).await
        {
            names.push(consent::name_in(client, &info));
        }
    }
    let verb = match names.len() {
        0 => return error,
        1 => "has",
        _ => "have",
    };
    Error::refused(ErrorCode::NoKeys, format!("{} {verb} no keys", names.join(", ")))
}

/// Encrypts a direct conversation. A repeated call succeeds too.
pub async fn encrypt(conversation: &Conversation) -> Result<(), Error> {
    let summary = conversation.summary();
    match &summary {
        Some(summary) if summary.is_encrypted() => return Ok(()),
        Some(summary) if summary.kind != ConversationKind::Direct => {
            let why = "a group is encrypted only from its start: use `rove new-group --encrypted` or /group";
            return Err(Error::InvalidArgument(why.to_owned()));
        }
        _ => {}
    }
    let peer = summary.and_then(|summary| summary.peer).map(|peer| peer.account);
    match conversation.encrypt().await {
        Ok(()) => Ok(()),
        Err(error) => Err(name_keyless(conversation.client(), peer.as_slice(), error).await),
    }
}

/// Returns the safety number with another account.
pub async fn safety_number(client: &Client, account: AccountId) -> Result<SafetyNumber, Error> {
    match client.safety_number(account).await {
        Ok(number) => Ok(number),
        Err(error) => Err(name_keyless(client, &[account], error).await),
    }
}

/// Returns the digits in three rows, which are easier to read aloud than one.
pub fn digit_rows(number: &SafetyNumber) -> String {
    let groups: Vec<&str> = number.digits.split(' ').collect();
    groups.chunks(4).map(|row| row.join(" ")).collect::<Vec<_>>().join("\n")
}

/// Describes whether the user has verified a safety number.
pub fn verification(number: &SafetyNumber) -> &'static str {
    match (number.is_verified, number.has_changed) {
        (true, _) => "verified",
        (_, true) => "changed since you verified it; your messages wait",
        _ => "not verified",
    }
}

/// Why the posts of a conversation wait for the user.
pub enum Hold {
    /// A verified group has these new readers. The text names them.
    Readers(Vec<AccountId>, String),
    /// A safety number has changed. The text has the next step.
    Identity(String),
}

/// Waits until posts of the conversation are held back for the user.
pub async fn held_back(conversation: &Conversation) -> Hold {
    let client = conversation.client();
    let mut checked = Vec::new();
    loop {
        tokio::time::sleep(LOOK_EVERY).await;
        let changed = client.changed_identities();
        let waits = conversation.summary().is_some_and(|summary| summary.is_encrypted()) && conversation.queued() > 0;
        let readers = client.readers(conversation.id());
        if waits && readers.holds_posts {
            let mut names = Vec::new();
            for account in &readers.unaccepted {
                let info = client.account_info(*account).await;
                names.push(info.map_or_else(|_| account.to_string(), |info| consent::name_in(client, &info)));
            }
            let names = names.join(", ");
            let harm = format!("you have verified all readers of this group except the new reader {names}");
            return Hold::Readers(readers.unaccepted, harm);
        }
        if waits && changed != checked {
            match member_among(client, conversation.id(), &changed).await {
                Ok(Some(member)) => {
                    let name = consent::name_in(client, &member);
                    return Hold::Identity(format!(
                        "the safety number of {name} has changed since you verified it, so your post is queued: \
                         `rove safety-number {name}` shows the new one, and its --verify or --accept sends the post"
                    ));
                }
                Ok(None) => checked = changed,
                Err(_) => {}
            }
        }
    }
}

async fn member_among(
    client: &Client,
    id: ConversationId,
    accounts: &[AccountId],
) -> Result<Option<AccountInfo>, Error> {
    match client.summary(id).and_then(|summary| summary.peer) {
        Some(peer) if accounts.contains(&peer.account) => client.account_info(peer.account).await.map(Some),
        Some(_) => Ok(None),
        None => Ok(client
            .members(id)
            .await?
            .into_iter()
            .map(|(info, _)| info)
            .find(|info| accounts.contains(&info.account))),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_unreadable_message_has_a_remedy() {
        for (notice, remedy) in [
            (EncryptionNotice::NotOpened, "use-code"),
            (EncryptionNotice::BeforeDevice, "use-code"),
            (EncryptionNotice::Unreadable { committer: None }, "send it again"),
        ] {
            assert!(notice_text(&notice, &BTreeMap::new()).contains(remedy), "{notice:?}");
        }
    }
}
