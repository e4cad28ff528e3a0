//! A store, which all clients of a process share.
//!
//! Each store has a [`Phone`], which opens it and switches between users. In an app, that is the
//! phone of the Kotlin or Swift adapter, so the device outlives a reload of the JavaScript. Any
//! other phone never leaves the screen, and so never pauses its client.

use std::path::{Path, PathBuf};
use std::sync::{Arc, Once, Weak};
use std::time::Duration;

use parking_lot::Mutex;
use rove_client::{Client, DeviceFailure, Error, Options, Phone, PhoneSystem, Risk, StoreLocation, Unsent};
use tokio::runtime::{Builder, Handle, Runtime};
use tokio::time::{Instant, sleep};

use crate::device::Device;

/// How long a login waits for a busy store. 3 s: one that was cancelled frees it in the background.
const BUSY_WAIT: Duration = Duration::from_secs(3);
const BUSY_PAUSE: Duration = Duration::from_millis(50);

static STORES: Mutex<Vec<Weak<Store>>> = Mutex::new(Vec::new());

pub(crate) struct Store {
    pub(crate) phone: Phone,
    pub(crate) runtime: Handle,
    path: PathBuf,
    is_of_app: bool,
    /// The device of the last login. The lock is held during a login, a logout and a close.
    current: Arc<tokio::sync::Mutex<Weak<Device>>>,
    removes_old_copies: Once,
}

/// Gives the phone of an app to the C API, until this is dropped.
#[non_exhaustive]
pub struct AppPhone {
    _store: Arc<Store>,
}

impl AppPhone {
    /// `store` is the path in the options of the phone, and `runtime` runs its tasks.
    pub fn new(phone: Phone, store: PathBuf, runtime: Handle) -> Self {
        Self { _store: Store::add(&mut STORES.lock(), phone, store, runtime, true) }
    }
}

/// Without a scheduler, unsent posts wait for the next start.
struct NoJobs;

impl PhoneSystem for NoJobs {
    fn schedule_job(&self, _: Unsent) {}

    fn cancel_job(&self) {}
}

fn own_runtime() -> Result<Handle, Error> {
    static RUNTIME: Mutex<Option<Runtime>> = Mutex::new(None);
    let mut runtime = RUNTIME.lock();
    if let Some(runtime) = &*runtime {
        return Ok(runtime.handle().clone());
    }
    let started = Builder::new_multi_thread().worker_threads(2).thread_name("rove").enable_all().build();
    let started = started
        .map_err(|error| Error::Socket(DeviceFailure::new(format!("could not start threads: {error}"), None)))?;
    Ok(runtime.insert(started).handle().clone())
}

impl Store {
    fn add(all: &mut Vec<Weak<Self>>, phone: Phone, path: PathBuf, runtime: Handle, is_of_app: bool) -> Arc<Self> {
        let current = Arc::default();
        let store = Arc::new(Self { phone, runtime, path, is_of_app, current, removes_old_copies: Once::new() });
        all.retain(|other| other.strong_count() > 0);
        all.push(Arc::downgrade(&store));
        store
    }

    pub(crate) fn of_app() -> Result<Arc<Self>, Error> {
        let store = STORES.lock().iter().rev().filter_map(Weak::upgrade).find(|store| store.is_of_app);
        let advice = "there is no store: give its path as `store`, or call `Rove.open` (Android) or \
                      `RoveApp.open` (iOS) when the app starts";
        store.ok_or_else(|| Error::InvalidArgument(advice.to_owned()))
    }

    /// Returns the store at a path. `options` count only if no other client has it open.
    pub(crate) fn at(path: &Path, options: impl FnOnce(StoreLocation) -> Options) -> Result<Arc<Self>, Error> {
        let path = std::path::absolute(path).map_err(|error| Error::InvalidArgument(format!("`store`: {error}")))?;
        // Two names of one folder must not open two stores.
        let real = path.parent().and_then(|folder| Some(folder.canonicalize().ok()?.join(path.file_name()?)));
        let is_same = |store: &Arc<Self>| store.path == path || Some(&store.path) == real.as_ref();
        let runtime = own_runtime()?;
        let mut all = STORES.lock();
        if let Some(store) = all.iter().filter_map(Weak::upgrade).find(is_same) {
            return Ok(store);
        }
        let path = real.unwrap_or(path);
        let _entered = runtime.enter();
        let phone = Phone::new(options(StoreLocation::File(path.clone())), Arc::new(NoJobs));
        Ok(Self::add(&mut all, phone, path, runtime.clone(), false))
    }

    /// Runs a login, and returns its device.
    pub(crate) async fn enter(&self, log_in: impl AsyncFn() -> Result<Client, Error>) -> Result<Arc<Device>, Error> {
        let mut current = self.current.lock().await;
        let deadline = Instant::now() + BUSY_WAIT;
        let entered = loop {
            match log_in().await {
                Err(Error::StoreLocked) if Instant::now() < deadline => sleep(BUSY_PAUSE).await,
                Err(Error::StoreLocked) => return Err(Error::StoreLocked),
                entered => break entered,
            }
        };
        // A process that was killed has left its copies. One that still runs has the store locked.
        self.removes_old_copies.call_once(|| _ = std::fs::remove_dir_all(self.copies()));
        let client = entered?;
        let same = current.upgrade().filter(|device| !device.is_closed() && device.client.device() == client.device());
        let device = same.unwrap_or_else(|| Device::new(client, self.is_of_app, self.copies()));
        *current = Arc::downgrade(&device);
        Ok(device)
    }

    /// Logs a device out, even if the call is cancelled. Fails if the store may belong to another
    /// device by now.
    pub(crate) async fn log_out(self: Arc<Self>, device: Arc<Device>, accept: Option<Risk>) -> Result<bool, Error> {
        let current = self.current.clone().lock_owned().await;
        let log_out = async move {
            let is_last = std::ptr::eq(current.as_ptr(), Arc::as_ptr(&device));
            let has_store = match self.phone.client().await? {
                Some(client) => client.device() == device.client.device(),
                None => is_last && device.client.was_logged_out(),
            };
            if !has_store {
                return Err(Error::NotLoggedIn);
            }
            let is_revoked = self.phone.accepting(accept).log_out().await;
            if !matches!(is_revoked, Err(Error::NeedsConsent { .. })) {
                _ = tokio::fs::remove_dir_all(self.copies()).await;
            }
            is_revoked
        };
        tokio::spawn(log_out).await.map_err(Error::store)?
    }

    /// Closes a device if this was its last user.
    pub(crate) async fn leave(&self, device: Arc<Device>) {
        if self.is_of_app {
            return;
        }
        let _current = self.current.lock().await;
        if let Some(device) = Arc::into_inner(device) {
            device.client.close().await;
        }
    }

    fn copies(&self) -> PathBuf {
        self.path.with_added_extension("copies")
    }
}
