//! A blocking client for a real directory or bucket.
//!
//! The clients have a runtime of their own, so that signatures and TLS never delay the tasks of
//! people who chat. Nobody waits for its threads, because a directory can hang for ever.

use std::cell::RefCell;
use std::collections::VecDeque;
use std::error::Error;
use std::path::PathBuf;
use std::sync::{Arc, LazyLock};
use std::time::{Duration, Instant};
use std::{fs, io, iter};

use futures::StreamExt as _;
use object_store::local::LocalFileSystem;
use object_store::path::Path;
use object_store::{ObjectStore, ObjectStoreExt as _, PutPayload};
use tokio::runtime::{Builder, Runtime};
use tokio::time::timeout;
use tokio_util::task::AbortOnDropHandle;

use super::quota::full_answer;
use super::retry_policy::{RetryPolicy, may_pass};
use super::store::{Found, Items, Store};
use super::{BackupError, kill};
use crate::config::{BucketSection, directory_of};

/// Requests in flight to a bucket. 8 hide a round trip of 50 ms, and hold at most 32 MiB.
const BUCKET_REQUESTS: usize = 8;
/// Writes in flight to a directory. Each is synced, and may share its disk with the Raft log.
const DIRECTORY_REQUESTS: usize = 2;
/// Beats between two looks for a question in a bucket: a minute. Stores bill each request, and a
/// node that takes the backups over waits this long.
pub(super) const BUCKET_LOOK_BEATS: u32 = 12;
/// Limit of the threads that wait for a directory.
const THREADS: usize = 256;

static RUNTIME: LazyLock<io::Result<Runtime>> = LazyLock::new(|| {
    Builder::new_multi_thread()
        .worker_threads(1)
        .max_blocking_threads(THREADS)
        .thread_name("backup")
        .enable_all()
        .build()
});

/// `None` if the store does not answer.
type Answer<T> = Option<object_store::Result<T>>;
type Task<T> = AbortOnDropHandle<Answer<T>>;

pub(super) struct Client {
    objects: Arc<dyn ObjectStore>,
    prefix: Path,
    url: String,
    /// `None` for a bucket.
    dir: Option<PathBuf>,
    retry_policy: RetryPolicy,
    runtime: &'static Runtime,
    puts: RefCell<VecDeque<Task<()>>>,
    opened: Instant,
}

fn if_found<T>(result: object_store::Result<T>) -> object_store::Result<Option<T>> {
    match result {
        Err(object_store::Error::NotFound { .. }) => Ok(None),
        result => result.map(Some),
    }
}

impl Client {
    /// Creates the client, without a request.
    pub(super) fn open(destination: &BucketSection, retry_policy: RetryPolicy) -> Result<Self, BackupError> {
        let url = destination.url.trim_end_matches('/').to_owned();
        let dir = directory_of(&destination.url);
        let wrong = |advice: String| BackupError::Url { url: url.clone(), advice };
        let (objects, prefix): (Arc<dyn ObjectStore>, _) = match &dir {
            // A missing directory is not created: its disk may not be mounted.
            Some(dir) if !dir.try_exists().map_err(BackupError::file(dir))? => {
                return Err(BackupError::NoRepository(url));
            }
            Some(dir) if !dir.is_dir() => return Err(wrong("this is not a directory".to_owned())),
            Some(dir) => {
                let local = LocalFileSystem::new_with_prefix(dir).map_err(|error| wrong(error.to_string()))?;
                (Arc::new(local.with_fsync(true)), Path::default())
            }
            None => crate::media::connect_to_bucket(destination).map_err(wrong)?,
        };
        let runtime =
            RUNTIME.as_ref().map_err(|error| BackupError::Store { url: url.clone(), why: error.to_string() })?;
        Ok(Self { objects, prefix, url, dir, retry_policy, runtime, puts: RefCell::default(), opened: Instant::now() })
    }

    fn path(&self, name: &str) -> Path {
        name.split('/').fold(self.prefix.clone(), Path::join)
    }

    fn in_flight(&self) -> usize {
        if self.dir.is_some() { DIRECTORY_REQUESTS } else { BUCKET_REQUESTS }
    }

    /// Returns the test for errors that are worth a repeat. Those of a directory last.
    fn passing(&self) -> impl Fn(&object_store::Error) -> bool + use<> {
        let is_bucket = self.dir.is_none();
        move |error| {
            let error = error.to_string();
            is_bucket && may_pass(&error) && full_answer(&error).is_none()
        }
    }

    /// Begins a request about one object, and repeats it if need be.
    fn begin<T: Send + 'static, F: Future<Output = object_store::Result<T>> + Send>(
        &self,
        path: Path,
        request: impl Fn(Arc<dyn ObjectStore>, Path) -> F + Send + Sync + 'static,
    ) -> Task<T> {
        let objects = self.objects.clone();
        let retry_policy = self.retry_policy.clone();
        let passing = self.passing();
        AbortOnDropHandle::new(self.runtime.spawn(async move {
            let attempt = |limit| {
                let answer = timeout(limit, request(objects.clone(), path.clone()));
                async { answer.await.ok() }
            };
            retry_policy.repeat(passing, attempt).await
        }))
    }

    fn wait<T>(&self, work: impl Future<Output = Answer<T>>) -> Result<T, BackupError> {
        let answer =
            self.runtime.block_on(self.retry_policy.stop.run_until_cancelled(work)).ok_or(BackupError::Stopped)?;
        answer.ok_or_else(|| BackupError::silent(self.url()))?.map_err(|error| {
            let causes = iter::successors(Some(&error as &dyn Error), |error| (*error).source());
            let mut kinds = causes.filter_map(|cause| Some(cause.downcast_ref::<io::Error>()?.kind()));
            if kinds.any(|kind| matches!(kind, io::ErrorKind::StorageFull | io::ErrorKind::QuotaExceeded)) {
                return BackupError::Full(format!("{}: the disk is full", self.url));
            }
            let url = self.url();
            let why = error.to_string();
            if let Some(answer) = full_answer(&why) {
                return BackupError::Full(format!("{url}: the bucket is full ({answer:.200})"));
            }
            let wants_checksum = ["checksum", "content-md5"].iter().any(|word| why.to_lowercase().contains(word));
            if wants_checksum && why.contains("status code: 400") {
                return BackupError::NeedsChecksum { url, why };
            }
            BackupError::Store { url, why }
        })
    }

    fn join<T>(&self, task: Task<T>) -> Result<T, BackupError> {
        self.wait(async { task.await.unwrap_or_else(|error| Some(Err(error.into()))) })
    }

    fn begin_get(&self, name: &str) -> Task<Option<Vec<u8>>> {
        self.begin(self.path(name), |objects, path| async move {
            let Some(found) = if_found(objects.get(&path).await)? else { return Ok(None) };
            Ok(Some(found.bytes().await?.into()))
        })
    }
}

impl Store for Client {
    fn url(&self) -> String {
        self.url.clone()
    }

    fn has(&self, name: &str) -> Result<bool, BackupError> {
        if self.dir.is_some() && !name.contains('/') {
            // NFS remembers for a minute that a name is missing, but checks before a listing.
            return Ok(self.top()?.iter().any(|found| found == name));
        }
        let head = self.begin(self.path(name), |objects, path| async move { if_found(objects.head(&path).await) });
        Ok(self.join(head)?.is_some())
    }

    fn get(&self, name: &str) -> Found {
        self.join(self.begin_get(name))
    }

    fn get_all<'a>(&'a self, mut names: Items<'a, String>) -> Items<'a, (String, Found)> {
        let mut ahead = VecDeque::new();
        Box::new(iter::from_fn(move || {
            let room = self.in_flight() - ahead.len();
            ahead.extend(names.by_ref().take(room).map(|name| (self.begin_get(&name), name)));
            ahead.pop_front().map(|(task, name)| (name, self.join(task)))
        }))
    }

    fn begin_put(&self, name: &str, bytes: Vec<u8>) -> Result<(), BackupError> {
        let mut puts = self.puts.borrow_mut();
        let bytes = PutPayload::from(bytes);
        if puts.len() >= self.in_flight() {
            puts.pop_front().map_or(Ok(()), |oldest| self.join(oldest))?;
        }
        kill::step_at(name);
        puts.push_back(self.begin(self.path(name), move |objects, path| {
            let bytes = bytes.clone();
            async move { objects.put(&path, bytes).await.map(drop) }
        }));
        Ok(())
    }

    fn finish_puts(&self) -> Result<(), BackupError> {
        let results: Vec<_> = self.puts.take().into_iter().map(|task| self.join(task)).collect();
        results.into_iter().collect()
    }

    fn list(&self, folder: &str, visit: &mut dyn FnMut(&str)) -> Result<(), BackupError> {
        let visit = &RefCell::new(visit);
        self.wait(self.retry_policy.repeat(self.passing(), |limit| async move {
            let mut objects = self.objects.list(Some(&self.path(folder)));
            while let Some(object) = timeout(limit, objects.next()).await.ok()? {
                match object {
                    Ok(object) => visit.borrow_mut()(object.location.filename().unwrap_or_default()),
                    Err(error) => return Some(Err(error)),
                }
            }
            Some(Ok(()))
        }))
    }

    fn top(&self) -> Result<Vec<String>, BackupError> {
        let list = self
            .begin(self.prefix.clone(), |objects, path| async move { objects.list_with_delimiter(Some(&path)).await });
        let found = self.join(list)?;
        let paths = found.objects.into_iter().map(|object| object.location).chain(found.common_prefixes);
        // "Create folder" in a console writes an object with the name of the prefix.
        Ok(paths.filter(|path| *path != self.prefix).filter_map(|path| Some(path.filename()?.to_owned())).collect())
    }

    fn delete(&self, names: &[String], until: Duration) -> Result<usize, BackupError> {
        let deletions = names.iter().take_while(|_| self.now() < until).map(|name| {
            kill::step_at(name);
            self.begin(self.path(name), |objects, path| async move { if_found(objects.delete(&path).await) })
        });
        self.wait(async {
            let mut answers = futures::stream::iter(deletions).buffered(self.in_flight());
            let mut done = 0;
            while let Ok(Some(answer)) = timeout(until.saturating_sub(self.now()), answers.next()).await {
                if let Err(error) = answer.ok()?? {
                    return Some(Err(error));
                }
                done += 1;
            }
            Some(Ok(done))
        })
    }

    fn beat(&self) -> Duration {
        // Each request to a bucket has a price.
        Duration::from_secs(if self.dir.is_some() { 1 } else { 5 })
    }

    fn look_beats(&self) -> u32 {
        if self.dir.is_some() { 1 } else { BUCKET_LOOK_BEATS }
    }

    fn now(&self) -> Duration {
        self.opened.elapsed()
    }

    fn wait_a_beat(&self) -> Result<(), BackupError> {
        self.wait(async {
            tokio::time::sleep(self.beat()).await;
            Some(Ok(()))
        })
    }

    /// The files are named `NAME#1`, and no listing has them.
    fn delete_unfinished(&self, folder: &str) -> Result<(), BackupError> {
        let mut dirs = Vec::from_iter(self.dir.as_ref().map(|dir| dir.join(folder)).filter(|dir| dir.exists()));
        while let Some(dir) = dirs.pop() {
            let failed = BackupError::file(&dir);
            for entry in fs::read_dir(&dir).map_err(&failed)? {
                let entry = entry.map_err(&failed)?;
                let name = entry.file_name();
                if entry.file_type().map_err(&failed)?.is_dir() {
                    dirs.push(entry.path());
                } else if name.to_string_lossy().split_once('#').is_some_and(|(_, end)| end.parse::<u32>().is_ok()) {
                    fs::remove_file(entry.path()).map_err(&failed)?;
                }
            }
        }
        Ok(())
    }
}
