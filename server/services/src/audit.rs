//! Records requests in the audit log.
//!
//! A request has a [`Trace`], which queues its record when it is dropped. So a request is also
//! recorded if its caller hangs up. Batches bring the records into the log of a partition. While
//! that is impossible, a file keeps them for the next start.

use std::collections::HashSet;
use std::fmt::Display;
use std::hash::BuildHasher as _;
use std::net::SocketAddr;
use std::path::Path;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, OnceLock};
use std::time::{Duration, Instant};

use axum::extract::{ConnectInfo, FromRequestParts as _, MatchedPath, RawPathParams};
use http::StatusCode;
use http::request::Parts;
use parking_lot::Mutex;
use rove_core::audit_queue::AuditQueue;
pub use rove_core::command::audit::AuditKind;
use rove_core::command::audit::AuditRecord;
use rove_core::command::{ConversationCommand, ConversationOutcome};
use rove_core::conversation::audit::PARTITION;
use rove_server_node::engine::Node;
use rove_server_node::storage::notes::NoteFile;
use tokio_util::sync::CancellationToken;

use crate::secrets::KEY_PREFIX;

const FILE: &str = "audit-queue.json";
/// The interval of batches, which is what a crash of the node can lose.
const FLUSH_EVERY: Duration = Duration::from_millis(500);
/// How long a caller waits for the log: enough for an election.
const TIMEOUT: Duration = Duration::from_secs(1);
/// How long a caller then waits for the file: the time after which a disk counts as degraded.
const SAVE_WITHIN: Duration = Duration::from_secs(3);
/// The interval of writes of the file while records wait. It can have 15 MB.
const SAVE_EVERY: Duration = Duration::from_secs(10);
/// Limits of the details of a record. The longest id of a user has 128 bytes.
const DETAILS: usize = 12;
const TEXT: usize = 128;
/// For how long the repeats of a request are left out, and how many requests are remembered.
const REPEATS_FOR: Duration = Duration::from_secs(60);
const REMEMBERED: usize = 4_096;

pub struct Audit {
    node: Node,
    queue: Mutex<AuditQueue>,
    /// The hashes of the requests since a time whose repeats are left out.
    recent: Mutex<(Instant, HashSet<u64>)>,
    file: OnceLock<NoteFile<AuditQueue>>,
    /// The numbers of pushed and of waiting records in the file. Locked while it is written.
    saved: Mutex<(u64, usize)>,
}

impl Audit {
    pub fn new(node: Node) -> Arc<Self> {
        let queue = Mutex::new(AuditQueue::new(rand::random()));
        let recent = Mutex::new((Instant::now(), HashSet::new()));
        Arc::new(Self { node, queue, recent, file: OnceLock::new(), saved: Mutex::default() })
    }

    /// Reads the records that the last run has left. Returns the task that proposes the batches.
    pub fn start(self: Arc<Self>, data_dir: &Path, stop: CancellationToken) -> impl Future<Output = ()> + use<> {
        if let Some(earlier) = self.file.get_or_init(|| NoteFile::new(data_dir, FILE)).read() {
            *self.saved.lock() = (0, earlier.all_waiting());
            self.queue.lock().resume(earlier);
        }
        async move { _ = stop.run_until_cancelled(self.work()).await }
    }

    async fn work(self: &Arc<Self>) {
        let mut next_save = Instant::now();
        loop {
            tokio::time::sleep(FLUSH_EVERY).await;
            let is_flushed = self.flush(&AuditKind::ALL).await;
            if Instant::now() >= next_save {
                self.save(is_flushed).await;
                next_save = Instant::now() + SAVE_EVERY;
            }
        }
    }

    /// Returns when the queued records of these kinds are in the log, or else in the file. With a
    /// hanging disk it returns sooner, so that the operator can still drain the node.
    pub async fn settle(self: &Arc<Self>, kinds: &[AuditKind]) {
        let is_flushed = self.flush(kinds).await;
        if tokio::time::timeout(SAVE_WITHIN, self.save(is_flushed)).await.is_err() {
            tracing::warn!(records = self.waiting(), "records of the audit log wait for the disk");
        }
    }

    /// Returns the number of records that this node has yet to bring into the log.
    pub fn waiting(&self) -> usize {
        self.queue.lock().all_waiting()
    }

    /// Returns whether the records that were queued have reached the log in time.
    async fn flush(&self, kinds: &[AuditKind]) -> bool {
        let all = futures::future::join_all(kinds.iter().map(|kind| self.flush_kind(*kind)));
        tokio::time::timeout(TIMEOUT, all).await.is_ok_and(|results| !results.contains(&false))
    }

    async fn flush_kind(&self, kind: AuditKind) -> bool {
        let mut left = self.queue.lock().waiting(kind);
        while left > 0 {
            let Some(batch) = self.queue.lock().batch(kind) else { break };
            let command = ConversationCommand::Audit { batch: batch.clone() };
            if self.node.run_in(PARTITION, &command).await != Ok(ConversationOutcome::Done) {
                return false;
            }
            self.queue.lock().applied(&batch);
            left = left.saturating_sub(batch.records.len());
        }
        true
    }

    /// Updates the file if records are stuck, or if it has records that no longer wait.
    async fn save(self: &Arc<Self>, is_flushed: bool) {
        let this = self.clone();
        let write = tokio::task::spawn_blocking(move || {
            let mut saved = this.saved.lock();
            if is_flushed && saved.1 == 0 {
                return Ok(());
            }
            let Some(file) = this.file.get() else { return Ok(()) };
            let queue = this.queue.lock().clone();
            let state = (queue.pushed(), queue.all_waiting());
            if state == *saved { Ok(()) } else { file.write(&queue).map(|()| *saved = state) }
        });
        if let Err(error) = write.await.unwrap_or_else(|error| Err(error.into())) {
            tracing::error!(%error, records = self.waiting(), "records of the audit log are lost if this node stops now");
        }
    }

    /// Begins the record of a request, with its route and its address.
    pub fn trace(self: &Arc<Self>, kind: AuditKind, head: &Parts) -> Trace {
        // A path without a route is the caller's text, and may contain anything.
        let route = head.extensions.get::<MatchedPath>().map_or("*", MatchedPath::as_str);
        let peer = head.extensions.get::<ConnectInfo<SocketAddr>>();
        let record = AuditRecord {
            node: self.node.id().0,
            address: peer.map(|peer| peer.0.ip().to_canonical().to_string()),
            action: format!("{} {route}", rove_text::cut(head.method.as_str(), TEXT)),
            ..AuditRecord::default()
        };
        Trace {
            audit: self.clone(),
            kind,
            record: Mutex::new(record),
            skips_repeats: head.method.is_safe(),
            is_discarded: AtomicBool::new(false),
        }
    }

    /// Records that an edit of this node's configuration has changed the cluster's policy.
    pub fn record_edit(self: &Arc<Self>, key: &str, value: &str) {
        self.record("edit of the configuration", "local", None, &[("key", &key), ("value", &value)]);
    }

    /// Records an event of this node that is no request of the admin API.
    pub fn record(
        self: &Arc<Self>,
        action: &str,
        actor: &str,
        from: Option<SocketAddr>,
        details: &[(&str, &dyn Display)],
    ) {
        let record = AuditRecord {
            node: self.node.id().0,
            address: from.map(|from| from.ip().to_canonical().to_string()),
            action: action.to_owned(),
            ..AuditRecord::default()
        };
        let trace = Trace {
            audit: self.clone(),
            kind: AuditKind::Operator,
            record: Mutex::new(record),
            skips_repeats: false,
            is_discarded: AtomicBool::new(false),
        };
        let trace = trace.by(Some(actor.to_owned()), None);
        for (name, value) in details {
            trace.note(name, value);
        }
        trace.answered(StatusCode::OK);
    }

    fn is_repeat(&self, record: &AuditRecord) -> bool {
        let (since, hashes) = &mut *self.recent.lock();
        if since.elapsed() >= REPEATS_FOR || hashes.len() >= REMEMBERED {
            *since = Instant::now();
            hashes.clear();
        }
        let hash = hashes.hasher().hash_one(record);
        !hashes.insert(hash)
    }
}

/// The record of a request in progress.
pub struct Trace {
    audit: Arc<Audit>,
    kind: AuditKind,
    record: Mutex<AuditRecord>,
    skips_repeats: bool,
    is_discarded: AtomicBool,
}

impl Trace {
    #[must_use]
    pub fn by(mut self, actor: Option<String>, key: Option<String>) -> Self {
        let record = self.record.get_mut();
        (record.actor, record.key) = (actor, key);
        self
    }

    /// Leaves out equal requests for a while, as for reads.
    pub fn skip_repeats(&mut self) {
        self.skips_repeats = true;
    }

    /// Leaves the request out, because another one stands for it.
    pub fn discard(&self) {
        self.is_discarded.store(true, Ordering::Relaxed);
    }

    /// Adds a detail. It must be neither a secret nor the text of a message.
    pub fn note(&self, name: &str, value: &dyn Display) {
        let value = value.to_string();
        let details = &mut self.record.lock().details;
        // People paste a key where its id belongs.
        let value = if value.contains(KEY_PREFIX) { "(a key)" } else { rove_text::cut(&value, TEXT) };
        if details.len() < DETAILS {
            details.entry(rove_text::cut(name, TEXT).to_owned()).or_insert_with(|| value.to_owned());
        }
    }

    /// Adds the parameters of the route, except those with these names.
    pub async fn note_path(&self, head: &mut Parts, except: &[&str]) {
        let Ok(parameters) = RawPathParams::from_request_parts(head, &()).await else { return };
        for (name, value) in parameters.iter().filter(|(name, _)| !except.contains(name)) {
            self.note(name, &value);
        }
    }

    pub fn answered(&self, status: StatusCode) {
        self.record.lock().status = Some(status.as_u16());
    }
}

impl Drop for Trace {
    fn drop(&mut self) {
        if *self.is_discarded.get_mut() {
            return;
        }
        let record = std::mem::take(self.record.get_mut());
        if self.kind == AuditKind::FailedLogIn || !self.skips_repeats || !self.audit.is_repeat(&record) {
            self.audit.queue.lock().push(self.kind, AuditRecord { time_ms: self.audit.node.now_ms(), ..record });
        }
    }
}
