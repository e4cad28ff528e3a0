//! Measures a large group whose members are all online and look at their conversation lists.
//!
//! One member posts. The next post follows when every list has shown this one, and a pause is over.
//!
//! The devices wait for each other, because they share a thread. So an even sample of the members
//! has another thread. Their times are close to those of devices that are really separate.

use std::sync::Arc;
use std::time::{Duration, Instant};

use rove_benches::load::error::io;
use rove_benches::load::{App, Credentials, Dialer, LoadError, Service};
use rove_benches::{Histogram, Progress, Report, milliseconds, sample};
use rove_client_core::messages::timeline::Content;
use rove_protocol::limits;
use tokio::runtime::Runtime;
use tokio::sync::mpsc;

use crate::crowd::{self, Crowd, Ticket};
use crate::run::{self, Setup};

#[derive(Debug, Clone, clap::Args)]
#[command(after_help = "Examples:
  rove-bench group                        10,000 members
  rove-bench --nodes 3 group --members 600 --posts 20")]
pub(crate) struct Args {
    /// Members, with the author; each has an account and a device
    #[arg(long, default_value_t = limits::MEMBERS, value_parser = clap::value_parser!(u32).range(2..=i64::from(limits::MEMBERS)))]
    members: u32,

    /// Measured posts; one more comes before them
    #[arg(long, default_value_t = 5, value_parser = clap::value_parser!(u16).range(1..=1_000))]
    posts: u16,
}

/// The pause after a post is in all lists. The acknowledgements of its packets arrive meanwhile.
const PAUSE: Duration = Duration::from_millis(300);
/// Time limit for a post to reach the next list.
const TIMEOUT: Duration = Duration::from_secs(60);
/// One of this many members is in the sample. 200 devices need some 10 ms of CPU for a post.
const SAMPLE_EVERY: usize = 50;

/// A post has appeared in a list.
struct Arrival {
    at: Instant,
    is_sample: bool,
}

/// The thread of the sample.
struct SampleThread(Option<Runtime>);

impl Drop for SampleThread {
    fn drop(&mut self) {
        // Dropping a runtime would block, which panics inside another one.
        if let Some(runtime) = self.0.take() {
            runtime.shutdown_background();
        }
    }
}

pub(crate) async fn run(setup: &Setup, args: &Args) -> Result<Report, LoadError> {
    setup.with_many(args.members as usize, async |service, accounts| measure(service, &accounts, args).await).await
}

async fn measure(service: &Service, accounts: &[Credentials], args: &Args) -> Result<Report, LoadError> {
    let dialers = crowd::dialers(service, accounts.len())?;
    let group = run::create_group(&dialers[0], accounts).await?;
    let members = &accounts[1..];
    // Each member reports one post at a time.
    let (shown, mut arrivals) = mpsc::channel(members.len());
    let mut crowd = Crowd::new();
    let last = u64::from(args.posts) + 1;
    let runtime = tokio::runtime::Builder::new_multi_thread().worker_threads(1).enable_all().build();
    let runtime = runtime.map_err(io("starting the runtime"))?;
    let apart = runtime.handle().clone();
    let _thread = SampleThread(Some(runtime));
    // Sockets and tasks belong to the runtime that is entered when they are created.
    let sampled = members.len().div_ceil(SAMPLE_EVERY);
    let sample_dialers = {
        let _entered = apart.enter();
        crowd::dialers(service, sampled)?
    };
    for (number, member) in members.iter().enumerate() {
        let is_sample = number.is_multiple_of(SAMPLE_EVERY);
        let dialer = if is_sample { &sample_dialers[number / SAMPLE_EVERY] } else { &dialers[number] };
        let _entered = is_sample.then(|| apart.enter());
        crowd.spawn(|ticket| look(ticket, (member.clone(), dialer.clone()), last, is_sample, shown.clone()));
    }
    crowd.gather("connecting members").await?;
    crowd.release();
    let mut author = App::new(&accounts[0], dialers[0].clone())?;
    author.until("the author's session", App::is_synced).await?;
    author.open(group)?;

    let [mut in_all, mut in_sample, mut in_one] = [(); 3].map(|()| Histogram::new());
    let mut meter = None;
    let mut progress = Progress::new("posting");
    for number in 1..=last {
        let posted = Instant::now();
        author.post(&sample::numbered(number))?;
        let arrived = crowd.during(author.during(collect(&mut arrivals, members.len()))).await???;
        crowd.during(author.during(tokio::time::sleep(PAUSE))).await??;
        if meter.is_none() {
            meter = Some(service.meter()?);
        } else {
            let time = |arrival: &Arrival| arrival.at.saturating_duration_since(posted);
            in_all.extend(arrived.iter().map(time).max());
            in_sample.extend(arrived.iter().filter(|arrival| arrival.is_sample).map(time).max());
            in_one.extend(arrived.iter().map(time));
        }
        progress.at(number, last);
    }
    let usage = meter.ok_or(LoadError::Nothing("there was no post"))?.stop().map_err(io("measuring the servers"))?;
    crowd.gather("checking the lists").await?;
    let reconnects = crowd.finish().await?.iter().sum::<u64>() + author.core().stats().reconnects;

    let per_post = |time: Duration| milliseconds(time) / f64::from(args.posts);
    let what = format!("{}, {} members online, who look at their lists", service.words(), args.members);
    let report = Report::new("group", what)
        .times("post → in all lists", "in_all_lists", &in_all)
        .times("post → in all lists of the sample", "in_sample", &in_sample)
        .times("post → in a list", "in_a_list", &in_one)
        .count("reconnects", "reconnects", reconnects)
        .number("server CPU, ms/post", "cpu_ms_per_post", per_post(usage.cpu))
        .number("load CPU, ms/post", "load_cpu_ms_per_post", per_post(usage.load));
    Ok(run::usage(report, &usage, in_one.count())
        .note(format!("The sample of {sampled} devices has its own thread. The others wait for each other."))
        .config("members", args.members)
        .config("posts", args.posts))
}

/// Returns the times at which a post has appeared in this number of lists.
async fn collect(arrivals: &mut mpsc::Receiver<Arrival>, lists: usize) -> Result<Vec<Arrival>, LoadError> {
    let mut times = Vec::with_capacity(lists);
    while times.len() < lists {
        let left = lists - times.len();
        if tokio::time::timeout(TIMEOUT, arrivals.recv_many(&mut times, left)).await.unwrap_or(0) == 0 {
            return Err(LoadError::App(format!("a post is missing in {left} of {lists} lists")));
        }
    }
    Ok(times)
}

/// Runs the app of a member, until its list has shown the posts up to `last`. Returns its
/// reconnects.
async fn look(
    ticket: Ticket,
    (member, dialer): (Credentials, Arc<Dialer>),
    last: u64,
    is_sample: bool,
    shown: mpsc::Sender<Arrival>,
) -> Result<u64, LoadError> {
    let turn = ticket.turn().await?;
    let mut app = App::new(&member, dialer)?;
    app.until("the group in the list", |app| app.is_synced() && !app.list().is_empty()).await?;
    drop(turn);
    app.during(ticket.meet()).await?;
    let mut before = String::new();
    for number in 1..=last {
        let text = loop {
            match last_text(&app) {
                Some(text) if text != before => break text.to_owned(),
                _ => app.step().await?,
            }
        };
        shown.try_send(Arrival { at: Instant::now(), is_sample }).map_err(|_| LoadError::Ended("the load"))?;
        run::check_number(text.as_bytes(), number)?;
        before = text;
    }
    app.until("the number of unread messages", |app| app.list().iter().any(|row| row.unread == last)).await?;
    app.during(ticket.meet()).await?;
    Ok(app.core().stats().reconnects)
}

fn last_text(app: &App) -> Option<&str> {
    match &app.list().first()?.last.as_ref()?.content {
        Content::Text(text) => Some(text),
        _ => None,
    }
}
