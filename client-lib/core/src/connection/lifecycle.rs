//! Decides when the client of a phone app runs, and when it pauses.
//!
//! The client runs in three cases:
//!
//! - The app is on screen.
//! - The app has just left the screen, and posts are queued. This lasts at most [`LINGER_MS`].
//! - A *task* runs: a job of the system, a reply from a notification, or a login.
//!
//! At all other times the client is paused, so it has no socket and no open file. If posts are
//! still queued then, the system has been asked for a job. So it has for a logout that the server
//! does not know of yet, which needs no client.
//!
//! The shell gives events to [`Lifecycle::handle`], and carries out the actions of
//! [`Lifecycle::poll`] one after the other. Each action follows from the present state and not from
//! an event, so the order and the number of events do not matter.

#[cfg(test)]
mod tests;

use std::collections::BTreeMap;

/// The longest time for sending after the app has left the screen. iOS grants about 30 s, and the
/// pause needs some of them.
pub const LINGER_MS: u64 = 20_000;
/// The shortest such time. The last read position leaves in it, and an app that returns at once
/// keeps its session.
const SETTLE_MS: u64 = 1_000;
/// How long a post may be queued on screen before it gets a job, in case the app crashes. Most
/// posts are gone long before.
const JOB_AFTER_MS: u64 = 2_000;
/// The pause after a failed resume. Another process seldom holds the store for longer.
const RESUME_AGAIN_MS: u64 = 1_000;
/// The pause after a failed push registration. The server may lack the keys for days.
const REGISTER_AGAIN_MS: u64 = 60_000;
/// The pause on screen after a failure to finish a logout. A new network ends it.
const LOG_OUT_AGAIN_MS: u64 = 60_000;

/// The id of a task. [`Lifecycle::begin`] assigns it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct TaskId(u64);

/// The reason why the client has to run without the screen.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[non_exhaustive]
pub enum Task {
    /// A job that the system has started. It sends the queue for at most this many milliseconds.
    Job(u64),
    /// The app sends the queue for at most this many milliseconds.
    Send(u64),
    /// A call that ends by itself.
    Call,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[non_exhaustive]
pub enum Event {
    /// The app has come to the screen, or has left it.
    Screen(bool),
    /// The device has another network, or none.
    Network(bool),
    /// The system takes back the time that it has granted.
    TimeIsUp,
    /// A task has ended. After a job that is not complete, the system runs another one.
    Ended { task: TaskId, is_complete: bool },
    /// The state of the outboxes. `is_storing`: a post is not on disk yet.
    Queue { has_posts: bool, is_storing: bool },
    /// There is a new client, which runs. The field is its option `foreground`.
    Opened(bool),
    /// The client has ended.
    Closed,
    /// The result of [`Action::Pause`].
    Paused,
    /// The result of [`Action::Resume`]: whether the client runs.
    Resumed(bool),
    /// The app has a new address for push notifications.
    PushChanged,
    /// The result of [`Action::RegisterPush`]: whether the server has the address.
    PushRegistered(bool),
    /// The user has logged out, and the server does not know it.
    LogOutLeft,
    /// The end of an attempt to finish such logouts: whether none needs another attempt.
    LogOutsTried(bool),
    /// The app may have stored a post. Off the screen, it gets the time to be sent.
    Stored,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Action {
    Pause,
    Resume,
    SetForeground(bool),
    /// Move the connection to the present network.
    Move,
    ScheduleJob,
    CancelJob,
    /// Register the newest address. Other actions do not wait for the result.
    RegisterPush,
    /// Tell the servers of earlier logouts. Other actions do not wait for the result.
    FinishLogOuts,
}

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
enum Stage {
    /// The store is not open, or has no account.
    #[default]
    Absent,
    Running,
    Pausing,
    Paused,
    Resuming,
}

/// The time in which the client runs on, although the app is not on screen.
#[derive(Debug, Clone, Copy, Default)]
struct Linger {
    at_least_until_ms: u64,
    at_most_until_ms: u64,
}

#[derive(Debug, Clone, Copy)]
struct Running {
    is_job: bool,
    deadline_ms: u64,
}

#[derive(Debug, Default)]
struct Push {
    has_address: bool,
    /// When to register. `None` if the server has the address, or gets it now.
    due_ms: Option<u64>,
    is_registering: bool,
}

#[derive(Debug, Default)]
struct LogOuts {
    are_left: bool,
    /// When to try them. `None` during an attempt.
    due_ms: Option<u64>,
}

/// The work for which the system has a job.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Job {
    /// Its backoff may have grown to hours, so new posts ask for a new job.
    LogOuts,
    Posts,
}

/// The state of a phone app, as far as its client is concerned. See the [module](self).
#[derive(Debug, Default)]
pub struct Lifecycle {
    on_screen: bool,
    /// `None` before the first report.
    has_network: Option<bool>,
    has_moved: bool,
    linger: Linger,
    tasks: BTreeMap<TaskId, Running>,
    last_task: u64,
    stage: Stage,
    /// The value that the client has.
    foreground: bool,
    resume_at_ms: u64,
    /// Since when posts are queued.
    queued_ms: Option<u64>,
    is_storing: bool,
    job: Option<Job>,
    push: Push,
    log_outs: LogOuts,
}

impl Lifecycle {
    pub fn new(on_screen: bool) -> Self {
        Self { on_screen, ..Self::default() }
    }

    /// Begins a task. The client runs until [`Event::Ended`].
    pub fn begin(&mut self, task: Task, now_ms: u64) -> TaskId {
        let is_job = matches!(task, Task::Job(_));
        if is_job {
            // The system starts a job only with a network. Its report of that may come later.
            self.has_network = self.has_network.map(|_| true);
        }
        let deadline_ms = match task {
            Task::Job(ms) | Task::Send(ms) => now_ms.saturating_add(ms),
            Task::Call => u64::MAX,
        };
        self.resume_at_ms = 0;
        self.last_task += 1;
        self.tasks.insert(TaskId(self.last_task), Running { is_job, deadline_ms });
        TaskId(self.last_task)
    }

    pub fn handle(&mut self, event: Event, now_ms: u64) {
        match event {
            Event::Screen(on_screen) => {
                if std::mem::replace(&mut self.on_screen, on_screen) && !on_screen {
                    self.linger(now_ms, LINGER_MS);
                }
                self.try_again(now_ms);
            }
            Event::Network(is_available) => {
                // The first report names the network that the client uses already.
                self.has_moved |= self.has_network.replace(is_available).is_some() && is_available;
                self.try_again(now_ms);
            }
            Event::TimeIsUp => {
                self.linger = Linger::default();
                self.tasks.values_mut().for_each(|task| task.deadline_ms = 0);
            }
            Event::Ended { task, is_complete } => {
                if self.tasks.remove(&task).is_some_and(|task| task.is_job) {
                    self.job = (!is_complete).then(|| self.needed_job().unwrap_or(Job::Posts));
                }
            }
            Event::Queue { has_posts, is_storing } => {
                self.queued_ms = has_posts.then(|| self.queued_ms.unwrap_or(now_ms));
                self.is_storing = is_storing;
            }
            Event::Opened(foreground) => {
                (self.stage, self.foreground, self.has_moved) = (Stage::Running, foreground, false);
                self.push.due_ms = self.push.has_address.then_some(now_ms);
                // An app opens its store just before its first screen.
                if self.tasks.is_empty() {
                    self.linger(now_ms, SETTLE_MS);
                }
            }
            Event::Closed => (self.stage, self.queued_ms, self.is_storing) = (Stage::Absent, None, false),
            Event::Paused if self.stage == Stage::Pausing => self.stage = Stage::Paused,
            Event::Resumed(true) if self.stage == Stage::Resuming => {
                (self.stage, self.has_moved) = (Stage::Running, false);
            }
            Event::Resumed(false) if self.stage == Stage::Resuming => {
                (self.stage, self.resume_at_ms) = (Stage::Paused, now_ms + RESUME_AGAIN_MS);
            }
            // These results belong to a client that has ended.
            Event::Paused | Event::Resumed(_) => {}
            Event::PushChanged => {
                (self.push.has_address, self.push.due_ms) = (true, Some(now_ms));
                self.linger(now_ms, LINGER_MS);
            }
            Event::PushRegistered(is_done) => {
                self.push.is_registering = false;
                self.push.due_ms = self.push.due_ms.or((!is_done).then_some(now_ms + REGISTER_AGAIN_MS));
            }
            Event::Stored => self.linger(now_ms, LINGER_MS),
            Event::LogOutLeft => self.log_outs = LogOuts { are_left: true, due_ms: Some(now_ms) },
            Event::LogOutsTried(is_done) => {
                let due_ms = self.log_outs.due_ms.or((!is_done).then_some(now_ms + LOG_OUT_AGAIN_MS));
                self.log_outs = LogOuts { are_left: due_ms.is_some(), due_ms };
            }
        }
    }

    fn linger(&mut self, now_ms: u64, at_most_ms: u64) {
        let at_most_until_ms = self.linger.at_most_until_ms.max(now_ms + at_most_ms);
        self.linger = Linger { at_least_until_ms: now_ms + SETTLE_MS, at_most_until_ms };
    }

    /// Ends the pauses after failures, because their cause may be gone.
    fn try_again(&mut self, now_ms: u64) {
        self.resume_at_ms = 0;
        self.push.due_ms = self.push.due_ms.map(|_| now_ms);
        self.log_outs.due_ms = self.log_outs.due_ms.map(|_| now_ms);
    }

    /// Returns the next action. After a pause or a resume, call it again only after the result.
    pub fn poll(&mut self, now_ms: u64) -> Option<Action> {
        if let Some(action) = self.job_action(now_ms) {
            self.job = self.needed_job();
            return Some(action);
        }
        if self.log_outs.due_ms.take_if(|due_ms| *due_ms <= now_ms).is_some() {
            return Some(Action::FinishLogOuts);
        }
        let should_run = self.should_run(now_ms);
        if !should_run {
            // The system may suspend the app from now on, so the rest of the time is void.
            self.linger = Linger::default();
        }
        match self.stage {
            Stage::Paused if should_run && self.resume_at_ms <= now_ms => {
                self.stage = Stage::Resuming;
                Some(Action::Resume)
            }
            Stage::Running if self.foreground != self.on_screen => {
                self.foreground = self.on_screen;
                Some(Action::SetForeground(self.on_screen))
            }
            Stage::Running if !should_run => {
                self.stage = Stage::Pausing;
                Some(Action::Pause)
            }
            Stage::Running if self.has_moved => {
                self.has_moved = false;
                Some(Action::Move)
            }
            Stage::Running if !self.push.is_registering && self.is_push_due(now_ms) => {
                (self.push.due_ms, self.push.is_registering) = (None, true);
                Some(Action::RegisterPush)
            }
            _ => None,
        }
    }

    fn is_push_due(&self, now_ms: u64) -> bool {
        self.push.due_ms.is_some_and(|due_ms| due_ms <= now_ms)
    }

    fn job_action(&self, now_ms: u64) -> Option<Action> {
        // Android stops a running job when it is scheduled or cancelled.
        if self.runs_job() {
            return None;
        }
        let has_waited = self.queued_ms.is_some_and(|since_ms| since_ms + JOB_AFTER_MS <= now_ms);
        match (self.needed_job(), self.job) {
            (Some(Job::Posts), None | Some(Job::LogOuts)) if !self.on_screen || has_waited => Some(Action::ScheduleJob),
            (Some(Job::LogOuts), None) => Some(Action::ScheduleJob),
            // A store that is not open may have posts.
            (None, Some(_)) if self.stage != Stage::Absent => Some(Action::CancelJob),
            _ => None,
        }
    }

    fn needed_job(&self) -> Option<Job> {
        if self.queued_ms.is_some() { Some(Job::Posts) } else { self.log_outs.are_left.then_some(Job::LogOuts) }
    }

    fn should_run(&self, now_ms: u64) -> bool {
        let has_work = self.queued_ms.is_some() || self.push.is_registering || self.is_push_due(now_ms);
        let is_useful = self.is_storing || (has_work && self.has_network != Some(false));
        let until_ms = if is_useful { self.linger.at_most_until_ms } else { self.linger.at_least_until_ms };
        self.on_screen || !self.tasks.is_empty() || now_ms < until_ms
    }

    /// Returns the next time at which an action or an answer of this type may change.
    pub fn next_wake_ms(&self, now_ms: u64) -> Option<u64> {
        let job_ms = self.queued_ms.map(|since_ms| since_ms + JOB_AFTER_MS);
        let times = [self.linger.at_least_until_ms, self.linger.at_most_until_ms, self.resume_at_ms];
        let deadlines = self.tasks.values().map(|task| task.deadline_ms).filter(|ms| *ms < u64::MAX);
        let retries = [job_ms, self.push.due_ms, if self.on_screen { self.log_outs.due_ms } else { None }];
        times.into_iter().chain(deadlines).chain(retries.into_iter().flatten()).filter(|ms| *ms > now_ms).min()
    }

    pub fn is_on_screen(&self) -> bool {
        self.on_screen
    }

    /// Returns whether there is a client that is not paused.
    pub fn is_running(&self) -> bool {
        self.stage == Stage::Running
    }

    /// Returns whether a job of the system is in progress.
    pub fn runs_job(&self) -> bool {
        self.tasks.values().any(|task| task.is_job)
    }

    /// Returns whether the app is off the screen, and the time of a task is over.
    pub fn is_overdue(&self, task: TaskId, now_ms: u64) -> bool {
        !self.on_screen && self.tasks.get(&task).is_none_or(|task| task.deadline_ms <= now_ms)
    }

    /// Returns whether the client should run, but its last resume has failed.
    pub fn is_blocked(&self, now_ms: u64) -> bool {
        self.stage == Stage::Paused && now_ms < self.resume_at_ms && self.should_run(now_ms)
    }

    /// Returns whether a task has to stop sending: its time is over, or there is no network.
    pub fn must_stop(&self, task: TaskId, now_ms: u64) -> bool {
        self.has_network == Some(false) || self.tasks.get(&task).is_none_or(|task| task.deadline_ms <= now_ms)
    }

    /// Returns whether the system may suspend the app.
    pub fn is_asleep(&self, now_ms: u64) -> bool {
        !self.should_run(now_ms) && self.is_at_rest(now_ms)
    }

    /// Returns whether the client is paused unless something else needs it, and whether the system
    /// knows about queued posts.
    pub fn is_at_rest(&self, now_ms: u64) -> bool {
        let is_paused = matches!(self.stage, Stage::Absent | Stage::Paused);
        (is_paused || self.should_run(now_ms)) && self.job_action(now_ms).is_none()
    }
}
