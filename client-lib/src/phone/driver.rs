//! Gives events to the lifecycle, and carries out its actions on the client.

use std::sync::Arc;
use std::time::{Duration, Instant};

use futures::future::BoxFuture;
use parking_lot::Mutex;
use rove_client_core::connection::lifecycle::{Action, Event, Lifecycle, Task, TaskId};
use tokio::runtime::Handle;
use tokio::sync::{MutexGuard, Notify, watch};
use tokio_util::sync::CancellationToken;

use super::push::Push;
use super::{PhoneSystem, millis};
use crate::log_outs::LogOuts;
use crate::store::Extent;
use crate::store::users::current_store;
use crate::system::instant;
use crate::{Client, Error, Options, StoreLocation, Unsent};

/// The shortest time between two looks at the queue. A burst of changes shares one look.
const LOOK_EVERY: Duration = Duration::from_millis(50);

pub(super) struct Shared {
    pub(super) options: Options,
    system: Arc<dyn PhoneSystem>,
    state: Mutex<State>,
    pub(super) push: Mutex<Push>,
    /// Held while a client is opened or closed, because the store admits only one.
    pub(super) opening: tokio::sync::Mutex<()>,
    /// Held during an attempt, so that the results are reported in order.
    log_outs: tokio::sync::Mutex<LogOuts>,
    /// Wakes the driver.
    reported: Notify,
    /// Wakes the calls that wait for a state of the lifecycle.
    changed: watch::Sender<()>,
    /// Cancelled when the app drops the phone.
    pub(super) stop: CancellationToken,
    runtime: Handle,
    started: Instant,
}

struct State {
    lifecycle: Lifecycle,
    client: Option<Client>,
    unsent: Unsent,
    /// The error of the last resume.
    failure: Option<Error>,
    /// True while the driver schedules or cancels a job. The lifecycle counts that as done already,
    /// but the app must not be suspended before the call returns.
    is_scheduling: bool,
    /// The part of the store to wait for. Only the first client starts with the first page: if the
    /// rest is damaged, that client closes, and the next attempt returns the error.
    extent: Extent,
}

impl State {
    fn look_at_queue(&mut self, now_ms: u64) {
        let Some(client) = &self.client else { return };
        let is_storing = client.is_composing();
        self.unsent = client.unsent();
        self.lifecycle.handle(Event::Queue { has_posts: !self.unsent.is_empty(), is_storing }, now_ms);
    }
}

fn is_closed(client: &Client) -> bool {
    client.inner.client_now().is_closed()
}

impl Shared {
    pub(super) fn start(options: Options, system: Arc<dyn PhoneSystem>) -> Arc<Self> {
        let lifecycle = Lifecycle::new(options.foreground);
        let state = State {
            lifecycle,
            client: None,
            unsent: Unsent::default(),
            failure: None,
            is_scheduling: false,
            extent: Extent::FirstPage,
        };
        let shared = Arc::new(Self {
            log_outs: tokio::sync::Mutex::new(LogOuts::of(&options.store)),
            options,
            system,
            state: Mutex::new(state),
            push: Mutex::default(),
            opening: tokio::sync::Mutex::new(()),
            reported: Notify::new(),
            changed: watch::Sender::new(()),
            stop: CancellationToken::new(),
            runtime: Handle::current(),
            started: instant(),
        });
        shared.spawn(drive(shared.clone()));
        shared.finish_log_outs_in_background();
        shared
    }

    /// Runs `work` until it ends, or the app drops the phone.
    pub(super) fn spawn(&self, work: impl Future<Output = ()> + Send + 'static) {
        self.runtime.spawn(self.stop.clone().run_until_cancelled_owned(futures::FutureExt::boxed(work)));
    }

    fn now_ms(&self) -> u64 {
        millis(self.started.elapsed())
    }

    fn change<T>(&self, change: impl FnOnce(&mut State, u64) -> T) -> T {
        let result = {
            let mut state = self.state.lock();
            let now_ms = self.now_ms();
            let result = change(&mut state, now_ms);
            state.look_at_queue(now_ms);
            result
        };
        self.reported.notify_one();
        self.changed.send_replace(());
        result
    }

    pub(super) fn report(&self, event: Event) {
        self.change(|state, now_ms| state.lifecycle.handle(event, now_ms));
    }

    async fn wait_for<T>(&self, answer: impl Fn(&State, u64) -> Option<T>) -> T {
        let mut changed = self.changed.subscribe();
        loop {
            let answer = answer(&self.state.lock(), self.now_ms());
            match answer {
                Some(answer) => return answer,
                // `self` has the sender.
                None => _ = changed.changed().await,
            }
        }
    }

    pub(super) async fn until(&self, is_so: impl Fn(&Lifecycle, u64) -> bool) {
        self.wait_for(|state, now_ms| (!state.is_scheduling && is_so(&state.lifecycle, now_ms)).then_some(())).await;
    }

    /// Waits until the client runs. It neither opens nor resumes it.
    pub(super) async fn running(&self) -> Client {
        self.wait_for(|state, _| if state.lifecycle.is_running() { state.client.clone() } else { None }).await
    }

    /// Returns the options for a client that is opened now, with the store of the present user.
    pub(super) fn options_now(&self) -> Result<Options, Error> {
        let mut options = self.named_options();
        if let StoreLocation::File(store) = &mut options.store {
            // The file is small and local, so reading it here is cheaper than a separate thread.
            *store = current_store(store)?;
        }
        Ok(options)
    }

    /// Like [`Shared::options_now`], with the store that the app has named.
    pub(super) fn named_options(&self) -> Options {
        Options { foreground: self.state.lock().lifecycle.is_on_screen(), ..self.options.clone() }
    }

    pub(super) fn opened(&self, client: Client, foreground: bool) -> Client {
        self.change(|state, now_ms| {
            state.client = Some(client.clone());
            state.extent = Extent::Whole;
            state.lifecycle.handle(Event::Opened(foreground), now_ms);
        });
        client
    }

    pub(super) fn take_client(&self) -> Option<Client> {
        self.change(|state, now_ms| {
            state.lifecycle.handle(Event::Closed, now_ms);
            state.unsent = Unsent::default();
            state.client.take()
        })
    }

    /// Returns the client if it is open. Releases the store of one that the app or the server has
    /// closed.
    pub(super) async fn open_client(&self, _opening: &MutexGuard<'_, ()>) -> Option<Client> {
        let client = self.state.lock().client.clone()?;
        if !is_closed(&client) {
            return Some(client);
        }
        self.release(client).await;
        self.take_client();
        None
    }

    /// Closes a client. A device that was logged out shows no more notifications.
    async fn release(&self, client: Client) {
        // Closing would drop the answer to a deletion, after which the store is emptied.
        drop(client.inner.deleting.lock().await);
        if client.was_logged_out()
            && let Err(error) = self.forget_push().await
        {
            tracing::debug!(%error, "the secret for notifications stays until the next start");
        }
        client.close().await;
    }

    pub(super) async fn client(&self) -> Result<Option<Client>, Error> {
        let opening = self.opening.lock().await;
        if let Some(client) = self.open_client(&opening).await {
            let state = self.state.lock();
            let failure = if state.lifecycle.is_blocked(self.now_ms()) { state.failure.clone() } else { None };
            return failure.map_or(Ok(Some(client)), Err);
        }
        let options = self.options_now()?;
        let foreground = options.foreground;
        let extent = self.state.lock().extent;
        let client = match Box::pin(Client::start(options, extent)).await {
            Err(Error::NotLoggedIn) => return Ok(None),
            opened => opened?,
        };
        if client.was_logged_out() {
            self.release(client).await;
            return Ok(None);
        }
        Ok(Some(self.opened(client, foreground)))
    }

    pub(super) async fn finish_log_outs(&self) -> Result<(), Error> {
        let log_outs = self.log_outs.lock().await;
        let finished = log_outs.finish().await;
        if let Err(error) = &finished {
            tracing::debug!(%error, "an earlier logout is not finished yet");
        }
        self.report(Event::LogOutsTried(finished.is_ok()));
        finished
    }

    fn finish_log_outs_in_background(self: &Arc<Self>) {
        let shared = self.clone();
        self.spawn(async move { _ = shared.finish_log_outs().await });
    }

    fn next_action(&self) -> Option<(Action, Option<Client>, Unsent)> {
        let mut state = self.state.lock();
        let now_ms = self.now_ms();
        state.look_at_queue(now_ms);
        let action = state.lifecycle.poll(now_ms);
        state.is_scheduling = matches!(action, Some(Action::ScheduleJob | Action::CancelJob));
        Some((action?, state.client.clone(), state.unsent))
    }

    async fn carry_out(self: &Arc<Self>, action: Action, client: Option<Client>, unsent: Unsent) {
        match (action, client) {
            (Action::ScheduleJob, _) => self.system.schedule_job(unsent),
            (Action::CancelJob, _) => self.system.cancel_job(),
            (Action::FinishLogOuts, _) => self.finish_log_outs_in_background(),
            // Only a lifecycle with a client has the other actions.
            (_, None) => {}
            (Action::Pause, Some(client)) => {
                if let Err(error) = client.pause().await {
                    tracing::debug!(%error, "the pause has failed");
                }
                self.report(Event::Paused);
            }
            (Action::Resume, Some(client)) => {
                let failure = client.resume().await.err();
                self.change(|state, now_ms| {
                    state.lifecycle.handle(Event::Resumed(failure.is_none()), now_ms);
                    state.failure = failure;
                });
            }
            (Action::SetForeground(foreground), Some(client)) => client.set_foreground(foreground),
            (Action::Move, Some(client)) => {
                if let Err(error) = client.network_changed(None) {
                    tracing::warn!(%error, "the connection stays on its socket");
                }
            }
            (Action::RegisterPush, Some(client)) => self.spawn(self.clone().register_push(client)),
        }
    }
}

async fn drive(shared: Arc<Shared>) {
    loop {
        // Before the actions, so that no change after them is missed.
        let watch = |it: &Client| (it.inner.list.subscribe(), it.inner.composing.subscribe(), it.state());
        let watched = shared.state.lock().client.as_ref().map(watch);
        if let Ok(opening) = shared.opening.try_lock() {
            shared.open_client(&opening).await;
        }
        // The actions are those of this time or a later one, so no time is skipped.
        let now_ms = shared.now_ms();
        while let Some((action, client, unsent)) = shared.next_action() {
            shared.carry_out(action, client, unsent).await;
        }
        shared.changed.send_replace(());
        let wake_ms = shared.state.lock().lifecycle.next_wake_ms(now_ms);
        let wake = tokio::time::sleep(Duration::from_millis(wake_ms.unwrap_or(0).saturating_sub(shared.now_ms())));
        let client_changed = async {
            let Some((mut list, mut composing, mut connection)) = watched else { return std::future::pending().await };
            tokio::select! {
                _ = list.changed() => {}
                _ = composing.changed() => {}
                _ = connection.changed() => {}
            }
            tokio::time::sleep(LOOK_EVERY).await;
        };
        tokio::select! {
            () = shared.reported.notified() => {}
            () = wake, if wake_ms.is_some() => {}
            () = client_changed => {}
        }
    }
}

/// A task of the lifecycle. The client runs until this is dropped.
pub(super) struct Hold<'a> {
    shared: &'a Shared,
    task: TaskId,
    is_complete: bool,
}

impl<'a> Hold<'a> {
    pub(super) fn new(shared: &'a Shared, task: Task) -> Self {
        Self { shared, task: shared.change(|state, now_ms| state.lifecycle.begin(task, now_ms)), is_complete: false }
    }

    /// Opens or resumes the client.
    pub(super) async fn client(&self) -> Result<Option<Client>, Error> {
        if let Some(client) = self.shared.client().await? {
            client.inner.loaded().await?;
        }
        let running = |state: &State, now_ms| {
            if state.lifecycle.is_blocked(now_ms) {
                return state.failure.clone().map(Err);
            }
            (state.lifecycle.is_running() || state.client.is_none()).then(|| Ok(state.client.clone()))
        };
        self.shared.wait_for(running).await
    }

    /// Runs a call, and drops it if the system takes back the time in the background. The call
    /// would otherwise keep the store open while the app is suspended.
    pub(super) async fn in_time<T>(&self, call: BoxFuture<'_, Result<T, Error>>) -> Result<T, Error> {
        tokio::select! {
            biased;
            result = call => result,
            () = self.shared.until(|phone, now_ms| phone.is_overdue(self.task, now_ms)) => {
                Err(Error::timeout("a call in the background"))
            }
        }
    }

    /// Sends the queue until the lifecycle stops this task.
    pub(super) async fn send_queued(&self, client: &Client) -> Unsent {
        tokio::select! {
            _ = client.send_queued(Duration::MAX) => {}
            () = self.shared.until(|phone, now_ms| phone.must_stop(self.task, now_ms)) => {}
        }
        client.unsent()
    }

    /// Finishes earlier logouts until the lifecycle stops this task.
    pub(super) async fn finish_log_outs(&self) -> Result<(), Error> {
        tokio::select! {
            finished = self.shared.finish_log_outs() => finished,
            () = self.shared.until(|phone, now_ms| phone.must_stop(self.task, now_ms)) => {
                let is_empty = LogOuts::of(&self.shared.options.store).is_empty().await;
                if is_empty { Ok(()) } else { Err(Error::timeout("finishing a logout")) }
            }
        }
    }

    /// Ends the task, and waits for the pause that may follow.
    pub(super) async fn end(mut self, is_complete: bool) {
        let shared = self.shared;
        self.is_complete = is_complete;
        drop(self);
        shared.until(Lifecycle::is_at_rest).await;
    }
}

impl Drop for Hold<'_> {
    fn drop(&mut self) {
        self.shared.report(Event::Ended { task: self.task, is_complete: self.is_complete });
    }
}
