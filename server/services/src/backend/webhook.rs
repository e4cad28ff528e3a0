//! Sends events to the webhooks of backends.
//!
//! The leader of a partition has one task for each webhook, with one call in flight. The task
//! stores its progress in the log, and the next leader continues there. So events may be repeated,
//! but each arrives for the first time after all earlier ones of its conversation.

use std::collections::BTreeMap;
use std::convert::Infallible;
use std::time::Duration;

use rove_core::conversation::event_table::Listed;
use rove_core::directory::AccountState;
use rove_core::directory::backends::{HookKind, HookRow};
use rove_core::events::{Answer, Due, EventForm, Gap, Lag, Reader, Webhook};
use rove_protocol::ids::{AccountId, PartitionId};
use rove_server_node::engine::Node;
use serde::Serialize;
use serde_json::value::RawValue;
use tokio::sync::watch::Receiver;
use tokio::task::{AbortHandle, JoinSet};
use tokio::time::{Instant, sleep, sleep_until};
use tokio_util::sync::CancellationToken;
use utoipa::ToSchema;

use super::event_types::EventFilter;
use super::events::{EventsError, Loaded, Rendered, led, propose, trim};
use super::hooks::Hooks;
use super::json::AppEvent;

/// Time limit of a call. 10 s: enough for the cold start of a function.
const WITHIN: Duration = Duration::from_secs(10);
/// The least time between two calls that are not full, so that a busy partition fills its calls.
const GATHER: Duration = Duration::from_millis(20);
/// The least time between two entries with the progress. A new leader repeats about this much.
const STORE_EVERY: Duration = Duration::from_secs(1);
/// The pause after this node could not read or propose: about one election.
const RETRY: Duration = Duration::from_millis(500);
const MEASURE_EVERY: Duration = Duration::from_secs(1);

/// The body of a call to the webhook for events. Any status from 200 to 299 accepts it.
#[derive(Serialize, ToSchema)]
pub struct EventBatch {
    /// In the order of each conversation. Empty if the call reports a gap.
    #[schema(value_type = Vec<AppEvent>)]
    events: Vec<Box<RawValue>>,
    #[schema(required)]
    gap: Option<EventGap>,
}

/// The notice that events from a period are lost.
#[derive(Serialize, ToSchema)]
struct EventGap {
    reason: EventGapReason,
    /// In milliseconds of the Unix epoch. 0 if the gap begins with the first event.
    from_ms: u64,
    until_ms: u64,
}

/// `expired`: the receiver was away for seven days. `restored`: a restore has undone the events.
#[derive(Serialize, ToSchema)]
#[serde(rename_all = "snake_case")]
enum EventGapReason {
    Expired,
    Restored,
}

impl From<Gap> for EventGap {
    fn from(gap: Gap) -> Self {
        let reason = if matches!(gap, Gap::Restored(_)) { EventGapReason::Restored } else { EventGapReason::Expired };
        let (from_ms, until_ms) = gap.period_ms();
        Self { reason, from_ms, until_ms }
    }
}

/// Serves the webhooks and trims the event tables, until `stop` is cancelled.
pub async fn watch(node: Node, hooks: Hooks, stop: CancellationToken) {
    stop.run_until_cancelled(async { tokio::join!(supervise(&node, &hooks), measure(&node), trim(&node)) }).await;
}

/// Returns the webhooks that this node must serve, each with a partition.
fn duties(node: &Node) -> Vec<(HookRow, PartitionId)> {
    let rows = node.hooks().borrow().clone();
    let rows = rows.into_iter().filter(|hook| hook.kind == HookKind::Events);
    rows.flat_map(|hook| led(node).map(move |partition| (hook.clone(), partition))).collect()
}

async fn supervise(node: &Node, hooks: &Hooks) {
    let mut leaders = node.leaders();
    let mut rows = node.hooks();
    let mut tasks = JoinSet::new();
    let mut running = BTreeMap::<(AccountId, PartitionId), AbortHandle>::new();
    loop {
        let mut former = std::mem::take(&mut running);
        for (hook, partition) in duties(node) {
            let key = (hook.backend, partition);
            let task = former.remove(&key).filter(|task| !task.is_finished());
            running
                .insert(key, task.unwrap_or_else(|| tasks.spawn(serve(node.clone(), hooks.clone(), hook, partition))));
        }
        former.values().for_each(AbortHandle::abort);
        // The node keeps both senders, so the receivers cannot fail.
        tokio::select! {
            _ = leaders.changed() => {}
            _ = rows.changed() => {}
            Some(Err(ended)) = tasks.join_next() => if ended.is_panic() {
                sleep(RETRY).await;
            },
        }
    }
}

async fn serve(node: Node, hooks: Hooks, hook: HookRow, partition: PartitionId) -> Infallible {
    let backend = hook.backend;
    let webhook = loop {
        if node.catch_up(partition).await.is_ok()
            && let Ok(webhook) = resume(&node, &hook, partition).await
        {
            break webhook;
        }
        sleep(RETRY).await;
    };
    let arrivals = node.listed_events(backend, Some(partition));
    let rows = node.hooks();
    let began = Instant::now();
    let mut task = Task {
        node,
        hooks,
        backend,
        partition,
        webhook,
        arrivals,
        rows,
        began,
        store_at: began,
        has_logged_gap: false,
    };
    loop {
        if let Err(error) = task.step().await {
            tracing::info!(%backend, %partition, %error, "the webhook for events continues later");
            sleep(RETRY).await;
        }
    }
}

async fn resume(node: &Node, hook: &HookRow, partition: PartitionId) -> Result<Webhook, EventsError> {
    let HookRow { backend, since_ms, .. } = *hook;
    let reader = node.read_directory(move |directory| Reader::of(directory, backend)).await??;
    Ok(node.read(move |state| Webhook::resume(&state.snapshot(), partition, reader, since_ms)).await??)
}

/// Returns the lag of a webhook by its stored progress.
pub async fn lag(node: &Node, hook: &HookRow, partition: PartitionId) -> Result<Lag, EventsError> {
    let webhook = resume(node, hook, partition).await?;
    Ok(node.read(move |state| webhook.lag(&state.snapshot())).await??)
}

async fn measure(node: &Node) {
    loop {
        sleep(MEASURE_EVERY).await;
        // After a failed read, the metrics keep their values.
        _ = measure_once(node).await;
    }
}

async fn measure_once(node: &Node) -> Result<(), EventsError> {
    let mut waiting = 0;
    let mut oldest_ms = u64::MAX;
    for (hook, partition) in duties(node) {
        if is_active(node, hook.backend).await? {
            let lag = lag(node, &hook, partition).await?;
            waiting += lag.waiting;
            oldest_ms = oldest_ms.min(lag.oldest_ms.unwrap_or(u64::MAX));
        }
    }
    node.stats().backend_events_waiting.set(waiting);
    node.stats().backend_events_lag_seconds.set(node.now_ms().saturating_sub(oldest_ms) / 1_000);
    Ok(())
}

async fn is_active(node: &Node, backend: AccountId) -> Result<bool, EventsError> {
    let row = node.read_directory(move |directory| directory.account(backend)).await??;
    Ok(row.is_some_and(|row| row.state == AccountState::Active))
}

/// Serves one webhook in one partition.
struct Task {
    node: Node,
    hooks: Hooks,
    backend: AccountId,
    partition: PartitionId,
    webhook: Webhook,
    arrivals: Receiver<()>,
    rows: Receiver<Vec<HookRow>>,
    /// The origin of the times in `webhook`.
    began: Instant,
    /// The earliest time for the next entry with the progress.
    store_at: Instant,
    has_logged_gap: bool,
}

impl Task {
    fn now_ms(&self) -> u64 {
        u64::try_from(self.began.elapsed().as_millis()).unwrap_or(u64::MAX)
    }

    async fn step(&mut self) -> Result<(), EventsError> {
        self.store().await?;
        self.arrivals.mark_unchanged();
        if self.rows.borrow_and_update().has_changed() {
            self.webhook.end_pauses();
        }
        let now_ms = self.now_ms();
        let has_turn = self.webhook.take_turn(now_ms);
        let next_turn = self.webhook.next_turn_ms(now_ms).map(|at_ms| self.began + Duration::from_millis(at_ms));
        if !has_turn {
            return self.wait(next_turn, false).await;
        }
        let began = Instant::now();
        let hook = self.hooks.get(self.backend, HookKind::Events);
        let filter = EventFilter(hook.and_then(|hook| hook.target_and_types().1));
        let webhook = self.webhook.clone();
        let bytes = webhook.pace().bytes();
        let read = self.node.read(move |state| {
            let state = state.snapshot();
            let due = webhook.due(&state)?;
            let listed = if let Due::Events(listed) = &due { &listed[..] } else { &[] };
            let loaded = Loaded::read(&state, listed, filter, (bytes, usize::MAX))?;
            Ok::<_, EventsError>((due, loaded))
        });
        let (mut due, loaded) = read.await??;
        let skipped = match &due {
            Due::Nothing => return self.wait(next_turn, true).await,
            Due::Skipped(last) => Some(*last),
            Due::Events(listed) if loaded.is_empty() => listed.last().map(|last| last.position),
            Due::Events(_) | Due::Gap(_) => None,
        };
        if let Some(last) = skipped {
            self.webhook.accepted(&Due::Skipped(last));
            return Ok(());
        }
        // Also makes sure that a removed address gets no event from after its removal.
        self.node.catch_up_directory().await?;
        let Rendered { events, listed: sent, passed } =
            loaded.json(&self.node, self.backend, bytes, self.webhook.pace().form()).await?;
        let mut batch = EventBatch { events, gap: None };
        let mut is_full = false;
        match &mut due {
            Due::Events(listed) => {
                is_full = listed.len() > passed;
                listed.truncate(passed);
            }
            Due::Gap(gap) => batch.gap = Some(self.report(*gap)),
            Due::Nothing | Due::Skipped(_) => {}
        }
        self.send(&batch, &due, &sent).await?;
        if is_full { Ok(()) } else { self.wait(Some(began + GATHER), false).await }
    }

    fn report(&mut self, gap: Gap) -> EventGap {
        if !std::mem::replace(&mut self.has_logged_gap, true) {
            self.node.stats().backend_event_gaps.inc();
            let cause =
                if matches!(gap, Gap::Restored(_)) { "a restore" } else { "seven days without an accepted call" };
            tracing::error!(
                backend = %self.backend, partition = %self.partition, cause,
                "a back end has lost events; its webhook gets a notice of the gap, see docs/backend/events.md"
            );
        }
        gap.into()
    }

    /// Makes one call. `sent` has the row of each event of the batch.
    async fn send(&mut self, batch: &EventBatch, due: &Due, sent: &[Listed]) -> Result<(), EventsError> {
        let backend = self.backend;
        let partition = self.partition;
        let body = serde_json::to_string(batch)?;
        let events = batch.events.len();
        let bytes = body.len();
        let stats = self.node.stats();
        let reply = match self.hooks.get(backend, HookKind::Events) {
            Some(hook) if is_active(&self.node, backend).await? => {
                self.hooks.call(&hook, body, WITHIN).await.map_err(|error| error.to_string())
            }
            Some(_) => Err("the bot is suspended or removed".to_owned()),
            None => Err("the webhook was switched off".to_owned()),
        };
        let answer = reply.as_ref().map_or(Answer::Failed { retry_after_ms: 0 }, |reply| {
            let retry_after_ms = reply.retry_after.map_or(0, |time| time.as_secs().saturating_mul(1_000));
            Answer::of_status(reply.status.as_u16(), retry_after_ms)
        });
        if answer == Answer::Accepted {
            stats.backend_events_delivered.inc_by(events as u64);
            if let [event] = sent
                && self.webhook.pace().form() != EventForm::Whole
            {
                let event = event.position.id;
                tracing::warn!(%backend, %event, "the webhook has refused an event, and got it without its content");
            }
            self.webhook.accepted(due);
            self.has_logged_gap = false;
        } else {
            stats.backend_event_calls_failed.inc();
            let error = reply.map_or_else(|error| error, |reply| format!("status {}", reply.status.as_u16()));
            let now_ms = self.now_ms();
            if let Some(error) = self.webhook.failed((answer, &error), sent, bytes, now_ms) {
                tracing::warn!(%backend, %partition, error, "a call with events has failed, and is repeated");
            }
        }
        Ok(())
    }

    /// Waits until a time, or for a new event. A new address ends the wait too.
    async fn wait(&mut self, until: Option<Instant>, wants_events: bool) -> Result<(), EventsError> {
        loop {
            let has_news = self.webhook.unstored().is_some();
            tokio::select! {
                () = sleep_until(until.unwrap_or(self.store_at)), if until.is_some() => return Ok(()),
                _ = self.arrivals.changed(), if wants_events => return Ok(()),
                _ = self.rows.changed() => {
                    self.webhook.end_pauses();
                    return Ok(());
                }
                () = sleep_until(self.store_at), if has_news => self.store().await?,
            }
        }
    }

    async fn store(&mut self) -> Result<(), EventsError> {
        if let Some(command) = self.webhook.unstored()
            && self.store_at <= Instant::now()
        {
            self.store_at = Instant::now() + STORE_EVERY;
            propose(&self.node, self.partition, &command).await?;
            self.webhook.mark_stored();
        }
        Ok(())
    }
}
