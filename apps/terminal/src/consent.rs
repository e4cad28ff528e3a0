//! Answers to requests, blocks and reports, for the commands and for the chat.

use rove_client::ids::{AccountId, ConversationId, Seq};
use rove_client::registry::{ContentType, ReportReason};
use rove_client::{AccountInfo, Client, Conversation, Error, Report, Standing};

use crate::users;
use crate::wrap::clean_line;

/// Events that are searched for evidence: ten pages, which load within seconds.
const RECENT: u64 = 5_000;
/// Messages in a report, unless the user chooses them: all that a request can have.
const EVIDENCE: usize = 10;
/// Their size: a little less than the 64 KiB that the server accepts.
const EVIDENCE_BYTES: usize = 60 << 10;

/// Why a block offers a report.
pub const REPORT_FIRST: &str = "A report gives the operators a copy of the account's last messages. After a block, \
                                it can change or delete them unseen.";

#[derive(Debug, Clone, Copy, PartialEq, Eq, clap::ValueEnum)]
pub enum Reason {
    Spam,
    Harassment,
    Illegal,
    Impersonation,
    Other,
}

/// A decision of the user. Without a handle, it is about the other account of the conversation, or
/// the account that has invited the user.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Decision {
    Accept,
    Decline,
    Block(Option<String>),
    /// The answer to the offer of a report, with the conversation that has the evidence.
    BlockAfter {
        other: Box<AccountInfo>,
        report: Option<(ConversationId, Reason)>,
    },
    Unblock(Option<String>),
    /// Without `seqs`, the last messages of the account are the evidence.
    Report {
        handle: Option<String>,
        reason: Reason,
        comment: String,
        seqs: Vec<Seq>,
    },
}

impl Decision {
    /// Tells the server. Returns a confirmation for the user.
    pub async fn carry_out(self, client: &Client, open: Option<&Conversation>) -> Result<String, Error> {
        let conversation = || open.ok_or_else(|| Error::InvalidArgument("open a conversation first".to_owned()));
        match self {
            Self::Accept if conversation()?.summary().is_some_and(|summary| summary.standing == Standing::Normal) => {
                Ok("there is no request to accept here".to_owned())
            }
            Self::Accept => client.accept(conversation()?.id()).await.map(|()| "accepted".to_owned()),
            Self::Decline if conversation()?.summary().is_some_and(|summary| summary.standing == Standing::Asked) => {
                client.decline(conversation()?.id()).await.map(|()| "you no longer ask to join".to_owned())
            }
            Self::Decline => {
                client.decline(conversation()?.id()).await.map(|()| "declined; the sender is not told".to_owned())
            }
            Self::Block(handle) => block(client, &other(client, open, handle).await?).await,
            Self::BlockAfter { other, report: None } => block(client, &other).await,
            Self::BlockAfter { other, report: Some((id, reason)) } => {
                // The offer has said what the operators get.
                report_and_block(&client.accepting(rove_client::Risk::Disclosure), &other, id, reason).await
            }
            Self::Unblock(handle) => {
                let other = other(client, open, handle).await?;
                let result = if is_blocked(client, other.account) { "is no longer blocked" } else { "was not blocked" };
                client.unblock(other.account).await?;
                Ok(format!("{} {result}", name_in(client, &other)))
            }
            Self::Report { handle, reason, comment, seqs } => {
                let conversation = conversation()?;
                let other = other(client, open, handle).await?;
                let draft = ReportDraft::new(conversation, &other, reason, comment, seqs).await?;
                let sent = draft.send(client).await?;
                Ok(draft.gap().map_or(sent, |gap| format!("reported, but {gap}")))
            }
        }
    }
}

/// A report whose evidence is chosen.
#[derive(Debug)]
pub struct ReportDraft {
    report: Report,
    name: String,
    /// The number of its messages whose text is gone.
    missing: usize,
}

impl ReportDraft {
    /// Without `seqs`, the last messages of the account are the evidence.
    pub async fn new(
        place: &Conversation,
        other: &AccountInfo,
        reason: Reason,
        comment: String,
        seqs: Vec<Seq>,
    ) -> Result<Self, Error> {
        let messages = if seqs.is_empty() { evidence(place, other.account).await? } else { seqs };
        let report =
            Report { conversation: place.id(), account: other.account, messages, reason: reason.into(), comment };
        let missing = place.client().missing_evidence(report.clone()).await?.len();
        Ok(Self { report, name: name_in(place.client(), other), missing })
    }

    /// Describes the evidence that the report lacks.
    pub fn gap(&self) -> Option<String> {
        (self.missing > 0).then(|| format!("the text of {} is gone", count_of_messages(self.missing)))
    }

    /// Returns a confirmation for the user.
    pub async fn send(&self, client: &Client) -> Result<String, Error> {
        client.report(self.report.clone()).await?;
        Ok(format!("reported {} to the operators, with {}", self.name, count_of_messages(self.report.messages.len())))
    }
}

fn count_of_messages(count: usize) -> String {
    if count == 1 { "1 message".to_owned() } else { format!("{count} messages") }
}

fn is_blocked(client: &Client, account: AccountId) -> bool {
    client.blocked().iter().any(|info| info.account == account)
}

/// Blocks an account. Returns a confirmation for the user.
pub async fn block(client: &Client, other: &AccountInfo) -> Result<String, Error> {
    let result = if is_blocked(client, other.account) { "is already blocked" } else { "is blocked, and is not told" };
    client.block(other.account).await?;
    Ok(format!("{} {result}", name_in(client, other)))
}

/// A failed report does not prevent the block.
async fn report_and_block(
    client: &Client,
    other: &AccountInfo,
    id: ConversationId,
    reason: Reason,
) -> Result<String, Error> {
    let report = async {
        let place = client.open_conversation(id).await?;
        let draft = ReportDraft::new(&place, other, reason, String::new(), Vec::new()).await?;
        draft.send(client).await?;
        let count = count_of_messages(draft.report.messages.len());
        Ok::<_, Error>(draft.gap().map_or_else(|| format!("with {count}"), |gap| format!("but {gap}")))
    };
    let reported = report.await;
    client.block(other.account).await?;
    Ok(match reported {
        Ok(evidence) => format!("{} is blocked and reported, {evidence}", name_in(client, other)),
        Err(error) => {
            format!("{} is blocked, but not reported: {}", name_in(client, other), clean_line(&error.to_string()))
        }
    })
}

/// Opens the direct conversation with an account, if the device knows it.
pub async fn direct(client: &Client, account: AccountId) -> Option<Conversation> {
    let id = client.summary(ConversationId::direct(client.account(), account))?.id;
    client.open_conversation(id).await.ok()
}

/// Returns whether a block should offer to report the account's messages in this conversation.
pub async fn offers_report(place: &Conversation, account: AccountId) -> bool {
    let client = place.client();
    let may_block = account != client.account() && !is_blocked(client, account);
    may_block && evidence(place, account).await.is_ok_and(|seqs| !seqs.is_empty())
}

impl Reason {
    /// Returns the word that commands accept.
    pub fn word(self) -> String {
        format!("{self:?}").to_lowercase()
    }
}

impl From<Reason> for ReportReason {
    fn from(reason: Reason) -> Self {
        match reason {
            Reason::Spam => Self::Spam,
            Reason::Harassment => Self::Harassment,
            Reason::Illegal => Self::Illegal,
            Reason::Impersonation => Self::Impersonation,
            Reason::Other => Self::Other,
        }
    }
}

/// Returns the handle of an account, or its number if the handle is unknown.
pub fn name(info: &AccountInfo) -> String {
    if info.is_deleted() {
        info.name.clone()
    } else if info.handle.is_empty() {
        format!("account {}", info.account)
    } else {
        clean_line(&info.handle)
    }
}

/// Like [`name`], with the user id in place of a generated handle.
pub fn name_in(client: &Client, info: &AccountInfo) -> String {
    name(&users::by_id(client, info.clone()))
}

/// Returns the account with this handle or user id.
pub async fn account(client: &Client, handle: &str) -> Result<AccountInfo, Error> {
    let handle = handle.trim_start_matches('@');
    if let Some(user) = client.find_typed_user(handle).await? {
        return Ok(user);
    }
    let found = client.find_accounts(&[handle]).await?.pop();
    found.ok_or_else(|| Error::NotFound(format!("an account with the handle \"{handle}\"")))
}

/// Returns the account that a [`Decision`] is about.
pub async fn other(client: &Client, open: Option<&Conversation>, handle: Option<String>) -> Result<AccountInfo, Error> {
    if let Some(handle) = handle {
        return account(client, &handle).await;
    }
    let other = open.and_then(|open| client.summary(open.id())).and_then(|summary| summary.peer.or(summary.asked_by));
    other.ok_or_else(|| Error::InvalidArgument("name the account: add @HANDLE after the command".to_owned()))
}

/// Any type counts, so that an author cannot hide a text behind an unusual one.
fn has_content(stored: &rove_client::StoredEvent) -> bool {
    let event = &stored.event;
    // The server adds the last edit, also one that the reporter's block hides.
    let is_replaced = event.extensions.has(rove_client::registry::PostExtension::Replaced);
    event.kind.is_posted() && (is_replaced || !event.body.is_empty()) && event.content_type != ContentType::Notice
}

/// Returns the last texts and files of an account, ascending.
async fn evidence(conversation: &Conversation, account: AccountId) -> Result<Vec<Seq>, Error> {
    let end = conversation.cursor().next();
    let searched = Seq(end.0.saturating_sub(RECENT).max(1))..end;
    let is_theirs = |stored: &rove_client::StoredEvent| stored.event.author == account && has_content(stored);
    let events = crate::recent::last(conversation, searched, EVIDENCE, is_theirs).await?.events;
    let mut seqs = Vec::new();
    let mut bytes = 0;
    for stored in events.iter().rev() {
        bytes += stored.encoded.len();
        if bytes <= EVIDENCE_BYTES {
            seqs.insert(0, stored.seq);
        }
    }
    Ok(seqs)
}
