//! Two people take turns at a human pace, with `rove-client` and stores on disk.
//!
//! `benches/trace/run.py` records this load. It finds the people by the names of their threads, and
//! the nodes and the turns in the report.

use std::time::Duration;

use nix::time::{ClockId, clock_gettime};
use rove_benches::Report;
use rove_benches::load::error::io;
use rove_benches::load::{LoadError, Service};
use rove_client::{Client, Conversation, Options, StoreLocation};
use rove_protocol::ids::Seq;
use serde_json::{Value, json};
use tokio::runtime::{Builder, Runtime};

use crate::library::{PASSWORD, address, app, in_time, read, say};
use crate::run::{self, Setup};

/// The last turn is Alice's. The earlier ones open the streams and measure the paths.
const TURNS: u64 = 5;
/// The time for typing a message, and for reading it.
const PAUSE: Duration = Duration::from_secs(2);

/// The threads of one app. `None` only while it is dropped.
struct Device(Option<Runtime>);

impl Device {
    /// Starts two workers, as the library for apps does.
    fn start(name: &str) -> Result<Self, LoadError> {
        let runtime = Builder::new_multi_thread().worker_threads(2).thread_name(name).enable_all().build();
        Ok(Self(Some(runtime.map_err(io("starting a runtime"))?)))
    }

    async fn run<T: Send + 'static>(
        &self,
        work: impl Future<Output = Result<T, LoadError>> + Send + 'static,
    ) -> Result<T, LoadError> {
        run::joined(self.0.as_ref().ok_or(LoadError::Ended("a device"))?.spawn(work).await)
    }

    async fn sign_up(&self, service: &Service, node: usize, name: &'static str) -> Result<Client, LoadError> {
        let server = address(&service.nodes()[node % service.nodes().len()]);
        let options = Options::new(StoreLocation::File(service.dir().join(name)));
        self.run(Box::pin(async move { in_time(Box::pin(Client::sign_up(&server, name, PASSWORD, options))).await }))
            .await
    }
}

impl Drop for Device {
    fn drop(&mut self) {
        if let Some(runtime) = self.0.take() {
            runtime.shutdown_background();
        }
    }
}

pub(crate) async fn run(setup: &Setup) -> Result<Report, LoadError> {
    setup.with("", 0, async |service, _| Box::pin(talk(service)).await).await
}

async fn talk(service: &Service) -> Result<Report, LoadError> {
    service.ready().await?;
    let hers = Device::start("Alice")?;
    let his = Device::start("Bob")?;
    let alice = hers.sign_up(service, 0, "alice").await?;
    let bob = his.sign_up(service, 1, "bob").await?;
    tokio::time::sleep(PAUSE).await;
    let id = in_time(alice.create_direct_with(bob.account())).await?;
    let mut people =
        [(hers, in_time(alice.open_conversation(id)).await?), (his, in_time(bob.open_conversation(id)).await?)];
    alice.watch_presence(&[bob.account()]).map_err(app)?;
    bob.watch_presence(&[alice.account()]).map_err(app)?;
    tokio::time::sleep(PAUSE).await;
    let mut turns = Vec::new();
    for number in 1..=TURNS {
        turns.push(Box::pin(turn(&people, number)).await?);
        people.reverse();
    }
    futures::join!(alice.close(), bob.close());
    Ok(Report::new("dialogue", service.words()).detail("pids", service.pids()).detail("turns", turns))
}

/// The first person types and posts, and the second one reads. Returns the times of the steps.
async fn turn([speaker, listener]: &[(Device, Conversation); 2], number: u64) -> Result<Value, LoadError> {
    let typed = now()?;
    let written = speaker.1.clone();
    let shown = listener.1.clone();
    let seq = Seq(written.head().0 + 1);
    let posting = speaker.0.run(async move {
        written.set_typing(true);
        tokio::time::sleep(PAUSE).await;
        let posted = now()?;
        written.set_typing(false);
        say(&written, number).await?;
        Ok(posted)
    });
    let reading = listener.0.run(async move {
        read(&shown, seq, number).await?;
        let at = now()?;
        in_time(shown.mark_read(seq)).await?;
        Ok(at)
    });
    let (posted, shown) = tokio::try_join!(posting, reading)?;
    tokio::time::sleep(PAUSE).await;
    Ok(json!({ "typed": typed, "posted": posted, "shown": shown, "ended": now()? }))
}

/// Returns the seconds of the monotonic clock, which `perf` uses too.
fn now() -> Result<f64, LoadError> {
    Ok(Duration::from(clock_gettime(ClockId::CLOCK_MONOTONIC).map_err(app)?).as_secs_f64())
}
