//! Requests, invitations, blocks, reports and privacy.

use rove_client::ids::Seq;
use rove_client::{Report, registry};

use crate::client::Client;
use crate::error::RoveError;
use crate::runtime::run;
use crate::types::{Account, account_id, conversation_id};

/// The relation of the account to a conversation. It is the same on all its devices.
#[derive(Debug, Clone, Copy, PartialEq, Eq, uniffi::Enum)]
pub enum Standing {
    /// The account takes part, or has left.
    Normal,
    /// A request for a direct conversation, or an invitation to a group, waits for an answer.
    Request,
    /// The account has declined. It can still accept.
    Declined,
    /// The other account of the direct conversation is blocked.
    Blocked,
    /// The account has used a join link, and waits for the approval of an admin.
    Asked,
}

impl From<rove_client::Standing> for Standing {
    fn from(standing: rove_client::Standing) -> Self {
        match standing {
            rove_client::Standing::Normal => Self::Normal,
            rove_client::Standing::Request(_) => Self::Request,
            rove_client::Standing::Declined(_) => Self::Declined,
            rove_client::Standing::Blocked(_) => Self::Blocked,
            rove_client::Standing::Asked => Self::Asked,
        }
    }
}

/// Why an account is reported.
#[derive(Debug, Clone, Copy, PartialEq, Eq, uniffi::Enum)]
pub enum ReportReason {
    /// Unwanted advertising, or the same message to many accounts.
    Spam,
    /// Insults, threats or stalking.
    Harassment,
    /// Content that is against the law.
    Illegal,
    /// The account pretends to be another person.
    Impersonation,
    /// The comment explains the reason.
    Other,
}

impl From<ReportReason> for registry::ReportReason {
    fn from(reason: ReportReason) -> Self {
        match reason {
            ReportReason::Spam => Self::Spam,
            ReportReason::Harassment => Self::Harassment,
            ReportReason::Illegal => Self::Illegal,
            ReportReason::Impersonation => Self::Impersonation,
            ReportReason::Other => Self::Other,
        }
    }
}

/// The people who can see the account's presence.
#[derive(Debug, Clone, Copy, PartialEq, Eq, uniffi::Enum)]
pub enum Audience {
    /// All accounts that share a conversation with it.
    Conversations,
    /// Accounts with which it has an accepted direct conversation.
    Contacts,
    Nobody,
}

/// The account's privacy settings.
#[derive(Debug, Clone, Copy, PartialEq, Eq, uniffi::Record)]
pub struct Privacy {
    pub presence: Audience,
    /// True if the account shares its receipts and typing indicators.
    pub activity: bool,
}

#[uniffi::export]
impl Client {
    /// Accepts a request or an invitation, also one that was declined. A message in a direct
    /// conversation accepts it too. `Filter::Requests` lists them.
    pub async fn accept(&self, conversation: String) -> Result<(), RoveError> {
        let (client, id) = (self.get()?, conversation_id(&conversation)?);
        run(async move { client.accept(id).await }).await
    }

    /// Declines a request or an invitation. The other account is not told.
    pub async fn decline(&self, conversation: String) -> Result<(), RoveError> {
        let (client, id) = (self.get()?, conversation_id(&conversation)?);
        run(async move { client.decline(id).await }).await
    }

    /// Blocks the account with this id, which is not told. Its direct messages and invitations no
    /// longer arrive. Its messages in groups become `ItemKind::Blocked`.
    pub async fn block(&self, account: String) -> Result<(), RoveError> {
        let (client, id) = (self.get()?, account_id(&account)?);
        run(async move { client.block(id).await }).await
    }

    /// Ends a block. Messages in groups show again, but direct messages from that time do not.
    pub async fn unblock(&self, account: String) -> Result<(), RoveError> {
        let (client, id) = (self.get()?, account_id(&account)?);
        run(async move { client.unblock(id).await }).await
    }

    /// Returns the blocked accounts. Works without a connection.
    pub fn blocked(&self) -> Result<Vec<Account>, RoveError> {
        Ok(self.get()?.blocked().into_iter().map(Account::from).collect())
    }

    /// Reports an account to the operators of the server. The account is neither told nor blocked.
    ///
    /// The operators get copies of the messages at `positions` in the conversation, at most 20. The
    /// comment has at most 1,000 bytes.
    #[uniffi::method(default(comment = None))]
    pub async fn report(
        &self,
        conversation: String,
        account: String,
        reason: ReportReason,
        positions: Vec<i64>,
        comment: Option<String>,
    ) -> Result<(), RoveError> {
        let client = self.get()?;
        let messages: Result<_, _> = positions.into_iter().map(|position| u64::try_from(position).map(Seq)).collect();
        let report = Report {
            conversation: conversation_id(&conversation)?,
            account: account_id(&account)?,
            messages: messages.map_err(|_| RoveError::invalid("a position is negative"))?,
            reason: reason.into(),
            comment: comment.unwrap_or_default(),
        };
        run(async move { client.report(report).await }).await
    }

    /// Returns what the account shows of itself.
    pub async fn privacy(&self) -> Result<Privacy, RoveError> {
        let client = self.get()?;
        let privacy = run(async move { client.privacy().await }).await?;
        let presence = match privacy.presence {
            registry::Audience::Conversations => Audience::Conversations,
            registry::Audience::Contacts => Audience::Contacts,
            _ => Audience::Nobody,
        };
        Ok(Privacy { presence, activity: privacy.activity })
    }

    /// Sets what the account shows of itself, on all its devices.
    pub async fn set_privacy(&self, privacy: Privacy) -> Result<(), RoveError> {
        let client = self.get()?;
        let presence = match privacy.presence {
            Audience::Conversations => registry::Audience::Conversations,
            Audience::Contacts => registry::Audience::Contacts,
            Audience::Nobody => registry::Audience::Nobody,
        };
        run(async move { client.set_privacy(rove_client::Privacy { presence, activity: privacy.activity }).await })
            .await
    }
}
