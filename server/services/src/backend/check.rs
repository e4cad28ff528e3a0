//! Asks a backend for its verdict about a post. [`rove_core::conversation::check`] has the rules.
//!
//! `on_failure` covers only the failures of a call. A post for which this node makes no call,
//! because of a limit or a setting, always waits.

mod exchange;
mod places;

use std::collections::HashMap;
use std::sync::Arc;
use std::time::{Duration, Instant};

use parking_lot::Mutex;
use rove_core::command::ConversationCommand;
use rove_core::conversation::check::{Judgement, Question, needs_verdict};
use rove_core::conversation::read;
use rove_core::directory::backends::HookKind;
use rove_protocol::ids::AccountId;
use rove_protocol::message::{Body as _, Post};
use rove_protocol::registry::ErrorCode;
use rove_push::CallError;
use rove_server_node::engine::{self, Node};
use rove_server_node::limits::Refusals;
use rove_server_node::metrics::Counted;

use super::hooks::Hooks;
use exchange::Request;
use places::OpenCalls;

pub use exchange::{CheckAnswer, CheckRequest};

/// Time limit of a call, with its connection. The sender waits meanwhile.
const ANSWER_WITHIN: Duration = Duration::from_millis(1_500);
/// The shortest time between two equal warnings about one backend.
const WARN_EVERY: Duration = Duration::from_secs(10);

pub struct Checks {
    node: Node,
    hooks: Hooks,
    refusals: Arc<Refusals>,
    calls: OpenCalls,
    /// The warnings of the last [`WARN_EVERY`].
    warned: Mutex<HashMap<(AccountId, &'static str), Instant>>,
}

impl Checks {
    pub fn new(node: Node, hooks: Hooks, refusals: Arc<Refusals>) -> Self {
        Self { node, hooks, refusals, calls: OpenCalls::default(), warned: Mutex::default() }
    }

    pub fn hooks(&self) -> &Hooks {
        &self.hooks
    }

    pub fn is_on(&self, backend: AccountId) -> bool {
        self.hooks.any(|row| (row.backend, row.kind) == (backend, HookKind::Check))
    }

    /// Returns the judgement about a `Post`, if it needs one. Every error is temporary.
    pub async fn judge(&self, command: &ConversationCommand) -> Result<Option<Judgement>, ErrorCode> {
        match self.question(command).await? {
            Some(question) => self.ask(question).await.map(Some),
            None => Ok(None),
        }
    }

    async fn question(&self, command: &ConversationCommand) -> Result<Option<Question>, ErrorCode> {
        let ConversationCommand::Post { conversation, actor, writer, ref post } = *command else { return Ok(None) };
        if !self.hooks.any(|row| row.kind == HookKind::Check) {
            return Ok(None);
        }
        let Ok(post) = Post::decode_body(post.clone()) else { return Ok(None) };
        let node = self.node_for(actor.account);
        let partition = self.node.partition_of(conversation);
        let row = found(node.read(move |state| read::conversation(state, partition, conversation)).await)?;
        let applies = |backend: &AccountId| self.is_on(*backend) && needs_verdict(*backend, actor.account, &post);
        let backend = row.and_then(|row| row.backend()).filter(applies);
        Ok(backend.map(|backend| Question { backend, conversation, actor, writer, post }))
    }

    /// Returns the verdict about a post. Every error is temporary.
    pub async fn ask(&self, question: Question) -> Result<Judgement, ErrorCode> {
        let began = Instant::now();
        let backend = question.backend;
        let author = question.actor.account;
        let Question { conversation, writer, post: Post { post_no, .. }, .. } = question;
        let node = self.node_for(author);
        let partition = self.node.partition_of(conversation);
        let read = node.read_both(move |state, directory| {
            let rows = question.read(state, partition).map_err(drop)?;
            rows.map(|rows| Request::read(directory, question, &rows).map_err(drop)).transpose()
        });
        let Some(request) = found(read.await)? else { return Ok(Judgement::Unasked) };
        let is_repeat = request.is_repeat;
        let verdict = async {
            let _place = self.calls.enter(backend, author).map_err(|limit| {
                self.node.stats().checks_busy.inc();
                self.warn(backend, &request.bot, "posts wait, because the check is overloaded", limit);
                ErrorCode::Busy
            })?;
            let verdict = self.call(backend, request).await;
            self.node.stats().check_duration_seconds.observe(began.elapsed());
            verdict
        };
        let verdict = verdict.await;
        let call = rove_core::delays::Slow::Moderation { conversation, writer, post_no, has_failed: verdict.is_err() };
        self.node.stats().delays.note(call, began.elapsed());
        match verdict {
            refused @ Ok(Judgement::Refused(_)) => refused,
            // The log has refused the post. Only its reason is missing, for which nobody waits.
            _ if is_repeat => Ok(Judgement::Unasked),
            verdict => verdict,
        }
    }

    async fn call(&self, backend: AccountId, Request { bot, body, post, .. }: Request) -> Result<Judgement, ErrorCode> {
        // If the check was just switched off, the repeat of the post needs none.
        let hook = self.hooks.get(backend, HookKind::Check).ok_or(ErrorCode::Unavailable)?;
        let stats = self.node.stats();
        let began = Instant::now();
        let _open = Counted::new(&stats.check_calls);
        let answer = async { exchange::judgement(&self.hooks.call(&hook, body?, ANSWER_WITHIN).await?, &post) }.await;
        stats.check_call_duration_seconds.observe(began.elapsed());
        let (counter, verdict) = match answer {
            Ok(judgement) if judgement.delivers() => (&stats.checks_allowed, Ok(judgement)),
            Ok(judgement) => (&stats.checks_refused, Ok(judgement)),
            Err(CallError::Failed(cause)) if hook.allows_on_failure => {
                self.warn(backend, &bot, "posts are delivered unchecked, because the check fails", &cause);
                (&stats.checks_skipped, Ok(Judgement::Allowed))
            }
            Err(CallError::Failed(cause) | CallError::Impossible(cause)) => {
                self.warn(backend, &bot, "posts wait, because the check fails", &cause);
                (&stats.checks_held, Err(ErrorCode::Unavailable))
            }
        };
        counter.inc();
        verdict
    }

    fn node_for(&self, account: AccountId) -> Node {
        self.node.for_account(account, self.refusals.clone())
    }

    fn warn(&self, backend: AccountId, bot: &str, what: &'static str, cause: &str) {
        let mut warned = self.warned.lock();
        warned.retain(|_, at| at.elapsed() < WARN_EVERY);
        warned.entry((backend, what)).or_insert_with(|| {
            tracing::warn!(bot, cause, "{what}");
            Instant::now()
        });
    }
}

impl std::fmt::Debug for Checks {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Checks").finish_non_exhaustive()
    }
}

/// Returns the result of a read, or the code with which the post waits.
fn found<T, E>(read: Result<Result<T, E>, engine::CallError>) -> Result<T, ErrorCode> {
    read.map_err(|_| ErrorCode::Busy)?.map_err(|_| ErrorCode::Unavailable)
}
