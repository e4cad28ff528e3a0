//! Signs up a client for each nick, and creates the conversations.

use std::collections::BTreeMap;
use std::time::Duration;

use rove_client::ids::{AccountId, ConversationId, Seq};
use rove_client::registry::ErrorCode;
use rove_client::{Client, Conversation, Error, Options, ServerAddress, SharedEndpoint, StoreLocation};
use rove_protocol::backoff::Backoff;
use tokio::task::JoinSet;

use super::ReplayArgs;
use super::plan::{Plan, handle};
use super::progress::Progress;
use crate::cli::common::error::Failure;

/// The accounts exist for one run on a test server, so this password protects nothing.
const PASSWORD: &str = "replayed for testing";
/// The pauses before a retry, if the server does not suggest a longer one.
const RETRY: Backoff<Duration> = Backoff::new(Duration::from_millis(200), Duration::from_secs(5));
/// Clients that close at the same time. Each one waits until its connection has ended.
const LEAVING: usize = 64;
/// Conversations that are opened at the same time.
const OPENING: usize = 64;

#[derive(Debug)]
pub struct People {
    clients: Vec<Client>,
}

/// A conversation, as seen by each member.
#[derive(Debug)]
pub struct Group {
    pub id: ConversationId,
    /// The first seq that each member must have. It is 1, or the first seq after the last members
    /// were added.
    pub from: Seq,
    /// In the order of the file's members.
    pub members: Vec<Member>,
}

/// A member of a conversation, with the member's client.
#[derive(Debug)]
pub struct Member {
    /// An index into [`Plan::nicks`].
    pub nick: usize,
    pub account: AccountId,
    pub conversation: Conversation,
}

impl Group {
    /// Returns the member with this index into [`Plan::nicks`].
    pub fn member(&self, nick: usize) -> Option<&Member> {
        self.members.iter().find(|member| member.nick == nick)
    }
}

impl People {
    /// Signs up all nicks. Fails if one cannot be signed up, even after retries.
    pub async fn sign_up(args: &ReplayArgs, plan: &Plan, prefix: &str, progress: &Progress) -> Result<Self, Failure> {
        if let Some(dir) = &args.stores {
            std::fs::create_dir_all(dir).map_err(|error| {
                Failure::usage(format!("could not create the directory {}: {error}", dir.display()))
            })?;
        }
        progress.stage("signing up", plan.nicks.len());
        let sockets = plan.nicks.len().div_ceil(args.clients_per_socket.max(1));
        let endpoints: Vec<SharedEndpoint> = if args.clients_per_socket > 1 {
            (0..sockets).map(|_| Client::shared_endpoint()).collect::<Result<_, _>>()?
        } else {
            Vec::new()
        };
        let mut jobs: JoinSet<Result<(usize, Client), (String, Error)>> = JoinSet::new();
        let mut clients: BTreeMap<usize, Client> = BTreeMap::new();
        let mut waiting = plan.nicks.iter().enumerate();
        loop {
            while jobs.len() < args.sign_ups.max(1)
                && let Some((index, nick)) = waiting.next()
            {
                let handle = handle(prefix, index, nick);
                let store = match &args.stores {
                    Some(dir) => StoreLocation::File(dir.join(format!("{handle}.db"))),
                    None => StoreLocation::Memory,
                };
                let options = Options {
                    name: "rove replay".to_owned(),
                    endpoint: endpoints.get(index % sockets.max(1)).cloned(),
                    // Without all events, the logs could not be compared.
                    initial_events: u64::MAX,
                    ..Options::new(store)
                };
                let server = args.server.clone();
                let progress = progress.clone();
                jobs.spawn(async move {
                    let signed_up = sign_up_or_log_in(&server, &handle, &options, &progress).await;
                    signed_up.map(|client| (index, client)).map_err(|error| (handle, error))
                });
            }
            match jobs.join_next().await {
                None => break,
                Some(Ok(Ok((index, client)))) => {
                    clients.insert(index, client);
                    progress.step(1);
                }
                Some(Ok(Err((handle, error)))) => {
                    let what = format!("could not sign up {handle}");
                    return Err(match error {
                        Error::Server { code: ErrorCode::RateLimited, .. } => {
                            Failure::failed(format!("{what}: {error}; {LIMITED}"))
                        }
                        error => Failure::from(error).prefixed(&what),
                    });
                }
                Some(Err(error)) => return Err(Failure::failed(format!("could not sign up: {error}"))),
            }
        }
        Ok(Self { clients: clients.into_values().collect() })
    }

    /// Returns the clients in the order of [`Plan::nicks`].
    pub fn clients(&self) -> &[Client] {
        &self.clients
    }

    /// Creates a group for each file, and opens it for each member.
    pub async fn create_groups(&self, plan: &Plan, progress: &Progress) -> Result<Vec<Group>, Failure> {
        progress.stage("creating groups", plan.files.len());
        let mut groups = Vec::new();
        for file in &plan.files {
            let Some(creator) = file.members.first().and_then(|nick| self.clients.get(*nick)) else {
                groups.push(None);
                continue;
            };
            let others: Vec<AccountId> =
                file.members[1..].iter().filter_map(|nick| self.clients.get(*nick)).map(Client::account).collect();
            let made = retry(progress, || {
                crate::group::create_with(creator, &file.title, &others, rove_client::History::Joined)
            })
            .await;
            let (id, further) = made.map_err(|error| Failure::from(error).prefixed(&file.title))?;
            // Unless the server has `consent = "open"`, the others are only invited so far.
            let details = retry(progress, || creator.details(id, AccountId(0))).await?;
            let are_invited = (details.member_count as usize) < file.members.len();
            if are_invited {
                for invited in file.members[1..].iter().filter_map(|nick| self.clients.get(*nick)) {
                    retry(progress, || invited.accept(id)).await?;
                }
            }
            // Members who were added by a later request may not see earlier events.
            let from = if further == 0 && !are_invited {
                Seq(1)
            } else {
                let details = retry(progress, || creator.details(id, AccountId(0))).await?;
                details.head.next()
            };
            groups.push(Some((id, from)));
            progress.step(1);
        }
        self.open(plan, groups, progress).await
    }

    async fn open(
        &self,
        plan: &Plan,
        groups: Vec<Option<(ConversationId, Seq)>>,
        progress: &Progress,
    ) -> Result<Vec<Group>, Failure> {
        let memberships = plan.files.iter().map(|file| file.members.len()).sum();
        progress.stage("opening conversations", memberships);
        let mut to_open = Vec::new();
        for (file, group) in plan.files.iter().zip(&groups) {
            let Some((id, _)) = group else { continue };
            to_open.extend(file.members.iter().map(|nick| (*id, *nick)));
        }
        let mut to_open = to_open.into_iter();
        let mut jobs: JoinSet<Result<(ConversationId, usize, Conversation), Error>> = JoinSet::new();
        let mut open: BTreeMap<(ConversationId, usize), Conversation> = BTreeMap::new();
        loop {
            while jobs.len() < OPENING
                && let Some((id, nick)) = to_open.next()
            {
                let Some(client) = self.clients.get(nick).cloned() else { continue };
                let progress = progress.clone();
                jobs.spawn(async move {
                    let conversation = retry(&progress, || client.open_conversation(id)).await?;
                    Ok((id, nick, conversation))
                });
            }
            match jobs.join_next().await {
                None => break,
                Some(Ok(Ok((id, nick, conversation)))) => {
                    open.insert((id, nick), conversation);
                    progress.step(1);
                }
                Some(Ok(Err(error))) => return Err(Failure::from(error).prefixed("could not open a conversation")),
                Some(Err(error)) => return Err(Failure::failed(format!("could not open a conversation: {error}"))),
            }
        }
        let mut result = Vec::new();
        for (file, group) in plan.files.iter().zip(groups) {
            let (id, from) = group.unwrap_or_default();
            let member = |nick: usize| {
                let account = self.clients.get(nick)?.account();
                Some(Member { nick, account, conversation: open.remove(&(id, nick))? })
            };
            result.push(Group { id, from, members: file.members.iter().copied().filter_map(member).collect() });
        }
        Ok(result)
    }

    pub async fn leave(self) {
        let mut clients = self.clients.into_iter();
        let mut jobs = JoinSet::new();
        loop {
            while jobs.len() < LEAVING
                && let Some(client) = clients.next()
            {
                jobs.spawn(client.close());
            }
            if jobs.join_next().await.is_none() {
                break;
            }
        }
    }
}

/// The advice if the server limits the sign-ups from one address.
const LIMITED: &str = "set rate_limits = false under [accounts] \
                       in the server's configuration, and restart it";

/// Signs up, or logs in if the answer to an earlier sign-up was lost. No other user can have this
/// handle.
///
/// There is no retry after a rate limit: hundreds of accounts would take about a minute each.
async fn sign_up_or_log_in(
    server: &ServerAddress,
    handle: &str,
    options: &Options,
    progress: &Progress,
) -> Result<Client, Error> {
    let mut first = true;
    retry(progress, || {
        let repeated = !std::mem::replace(&mut first, false);
        async move {
            match Client::sign_up(server, handle, PASSWORD, options.clone()).await {
                Err(Error::Server { code: ErrorCode::NameTaken, .. }) if repeated => {
                    Client::log_in(server, handle, PASSWORD, options.clone()).await.map(Ok)
                }
                Err(error @ Error::Server { code: ErrorCode::RateLimited, .. }) => Ok(Err(error)),
                outcome => outcome.map(Ok),
            }
        }
    })
    .await?
}

/// Repeats an attempt until it succeeds, fails permanently, or there is no progress for too long.
async fn retry<T, F>(progress: &Progress, mut attempt: impl FnMut() -> F) -> Result<T, Error>
where
    F: Future<Output = Result<T, Error>>,
{
    let mut wait = RETRY.first;
    loop {
        let error = match attempt().await {
            Ok(value) => return Ok(value),
            Err(error) => error,
        };
        let Some(advice) = retry_after(&error) else { return Err(error) };
        tokio::select! {
            () = tokio::time::sleep(wait.max(advice)) => {}
            () = progress.stalled() => return Err(error),
        }
        wait = RETRY.after(wait);
    }
}

/// Returns the suggested pause before a retry. `None` if the error is permanent.
fn retry_after(error: &Error) -> Option<Duration> {
    match error {
        Error::Server { code, retry_after_ms, .. } => {
            let temporary = matches!(
                *code,
                ErrorCode::Busy
                    | ErrorCode::RateLimited
                    | ErrorCode::Unavailable
                    | ErrorCode::Behind
                    | ErrorCode::GoingAway
                    | ErrorCode::Internal
                    | ErrorCode::Timeout
            );
            temporary.then(|| Duration::from_millis(u64::from(*retry_after_ms)))
        }
        Error::Transport(_) | Error::Timeout(_) => Some(Duration::ZERO),
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn busy(retry_after_ms: u32) -> Error {
        Error::Server { code: ErrorCode::Busy, message: String::new(), retry_after_ms, cause: None }
    }

    #[tokio::test]
    async fn only_temporary_errors_are_retried() {
        let progress = Progress::new(false, Duration::from_secs(60));
        let mut tries = 0;
        let outcome = retry(&progress, || {
            tries += 1;
            let now = tries;
            async move { if now < 3 { Err(busy(1)) } else { Ok(now) } }
        })
        .await;
        assert_eq!(outcome.unwrap(), 3);
        let mut tries = 0;
        let refused = retry(&progress, || {
            tries += 1;
            async { Err::<(), _>(Error::refused(ErrorCode::Forbidden, "")) }
        })
        .await;
        assert!(refused.is_err());
        assert_eq!(tries, 1);
    }

    #[tokio::test]
    async fn retries_end_without_progress() {
        let progress = Progress::new(false, Duration::from_millis(20));
        let outcome = retry(&progress, || async { Err::<(), _>(busy(0)) }).await;
        assert!(matches!(outcome, Err(Error::Server { code: ErrorCode::Busy, .. })));
    }
}
