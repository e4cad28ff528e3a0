//! Measures clients on a network with latency and packet loss, as phones have it:
//!
//! - how long a device that reconnects waits until its first post is acknowledged,
//! - how long a post takes to another user,
//! - how long a conversation is silent when a device changes its network.
//!
//! A relay on loopback (`load::path`) simulates the network. Reconnecting and changing the network
//! are measured without loss, because there the number of round trips matters. Delivery is measured
//! with loss, beside a bare echo on the same kind of path.

use std::time::{Duration, Instant};

use rove_benches::load::error::io;
use rove_benches::load::poster::Known;
use rove_benches::load::session::Handshake;
use rove_benches::load::{Credentials, Dialer, LoadError, Pace, PathConditions, Poster, Service, echo};
use rove_benches::{Histogram, Report, Schedule, Span, digits, sample};
use rove_protocol::ids::{ConversationId, WriterId};
use rove_protocol::limits;
use rove_protocol::message::Open;
use tokio::task::JoinSet;

use crate::latency::{self, Results};
use crate::run::{self, ArrivalArgs, Setup, Times};

#[derive(Debug, Clone, clap::Args)]
#[command(after_help = "Examples:
  rove-bench path                            a round trip of 50 ms, 1 % packet loss
  rove-bench path --rtt 200 --loss 3
  rove-bench --nodes 3 path --seconds 60")]
pub(crate) struct Args {
    /// Round trip in milliseconds
    ///
    /// With more than 500 ms, the posts in flight would exceed a writer's limit of unanswered
    /// posts.
    #[arg(long, default_value_t = 50, value_parser = clap::value_parser!(u64).range(2..=500))]
    rtt: u64,

    /// Percentage of datagrams that are lost, in each direction, while posts are delivered
    #[arg(long, default_value_t = 1.0, value_parser = percent)]
    loss: f64,

    /// Number of reconnects with each kind of handshake, and of changes of the network
    #[arg(long, default_value_t = 50, value_parser = clap::value_parser!(u32).range(1..=10_000))]
    times: u32,

    /// Posts per second while posts are delivered, over ten writers
    #[arg(long, default_value_t = 100, value_parser = clap::value_parser!(u32).range(1..=10_000))]
    rate: u32,

    /// Seed that selects the lost datagrams
    #[arg(long, default_value_t)]
    seed: u64,

    #[command(flatten)]
    span: Times,
}

/// Pairs of a writer and a listener. With ten, a lost datagram of one pair does not delay the
/// others.
const PAIRS: u32 = 10;
/// Interval between the posts of the device that changes its network.
const EVERY: Duration = Duration::from_millis(10);
/// The least time for which the device posts before the change. After it, the device posts for
/// twice that time. On a long path, ten round trips are the minimum.
const SETTLES: Duration = Duration::from_millis(500);

fn percent(text: &str) -> Result<f64, String> {
    let percent: f64 = text.parse().map_err(|_| "not a number".to_owned())?;
    if (0.0..=50.0).contains(&percent) { Ok(percent) } else { Err("must be from 0 to 50".to_owned()) }
}

pub(crate) async fn run(setup: &Setup, args: &Args) -> Result<Report, LoadError> {
    setup.with("", 2 * PAIRS as usize, async |service, accounts| measure(service, &accounts, args).await).await
}

async fn measure(service: &Service, accounts: &[Credentials], args: &Args) -> Result<Report, LoadError> {
    let round_trip = Duration::from_millis(args.rtt);
    let (clear, lossy) =
        (PathConditions { round_trip, loss: 0.0 }, PathConditions { round_trip, loss: args.loss / 100.0 });
    let what = format!("{}, round trip {} ms", service.words(), args.rtt);
    let mut report = Report::new("path", what);
    let path = clear.relay_to(service.first().quic(), args.seed)?;
    let dialer = Dialer::through(service.first(), path.address)?;
    let mut phone = Phone::new(&dialer, accounts).await?;
    for (name, key, handshake) in [
        ("new device", "first_post_full", Handshake::Full),
        ("known device", "first_post_resumed", Handshake::Resumed),
        ("known device, early data", "first_post_early", Handshake::Early),
    ] {
        let (times, other_handshakes) =
            phone.reconnect_and_post(&dialer, handshake, args.times, 2 * round_trip).await?;
        report = report
            .times(format!("{name}: connect → first post acknowledged"), key, &times)
            .detail(&format!("{key}_otherwise"), other_handshakes);
    }
    let silences = phone.change(&dialer, args.times, SETTLES.max(10 * round_trip)).await?;
    report = report.times("change of network: extra silence", "change", &silences).figure(
        "longest",
        format!("{} ms", digits(silences.max().as_secs_f64() * 1e3)),
        "change_most_ms",
        silences.max().as_secs_f64() * 1e3,
    );
    let Results { posted, delivered, .. } = deliver(service, accounts, args, lossy).await?;
    let echo = bare(args, lossy).await?;
    let loss = args.loss;
    Ok(args.span.describe(
        report
            .times(format!("{loss} % lost: post → deliver"), "delivered", &delivered)
            .times(format!("{loss} % lost: post → acknowledged"), "acknowledged", &posted.times)
            .times(format!("{loss} % lost: a bare echo"), "echo", &echo)
            .config("rtt_ms", args.rtt)
            .config("loss_percent", args.loss)
            .config("times", args.times)
            .config("rate", args.rate)
            .config("seed", args.seed),
    ))
}

/// A device, and the conversation that it posts to.
struct Phone {
    account: Credentials,
    conversation: ConversationId,
    writer: WriterId,
    known: Known,
}

impl Phone {
    async fn new(dialer: &Dialer, accounts: &[Credentials]) -> Result<Self, LoadError> {
        let name = run::name(1_000);
        let mut session = dialer.session(&accounts[0]).await?;
        let conversation = session.create_group(name, [&accounts[1]]).await?;
        Ok(Self { account: accounts[0].clone(), conversation, writer: WriterId(name), known: Known::NOTHING })
    }

    /// Reconnects several times, posts once each time, and stays connected for a while. Returns how
    /// long each post took, and how often the connection did not use the requested handshake.
    async fn reconnect_and_post(
        &mut self,
        dialer: &Dialer,
        handshake: Handshake,
        times: u32,
        stay: Duration,
    ) -> Result<(Histogram, u64), LoadError> {
        let (mut took, mut other_handshakes, mut device) = (Histogram::new(), 0, dialer.device()?);
        // The first time there is no TLS session to resume, so it does not count.
        for time in 0..=times {
            if handshake == Handshake::Full {
                device = dialer.device()?;
            }
            let post_no = self.known.post_no.next();
            let post = sample::post(post_no.0);
            let (conversation, writer, after) = (self.conversation, self.writer, self.known.seq);
            let open = Open::new(conversation, after, after, writer);
            let begun = Instant::now();
            let reconnected = dialer.reconnect_and_post(&device, &self.account, handshake, &open, &post).await?;
            self.known = Known { post_no, seq: reconnected.seq };
            if time > 0 {
                took.record(begun.elapsed());
                other_handshakes += u64::from(!reconnected.as_requested);
            }
            // Every device stays at least until the handshake is complete and it has a TLS ticket
            // for the next time.
            tokio::time::sleep(stay).await;
        }
        Ok((took, other_handshakes))
    }

    /// Changes the socket several times in the middle of a conversation. Returns how much longer
    /// than usual each silence was.
    async fn change(&mut self, dialer: &Dialer, times: u32, settles: Duration) -> Result<Histogram, LoadError> {
        let session = dialer.session(&self.account).await?;
        let (writer, after) = (self.writer, self.known.seq);
        let mut stream = session.open_after(self.conversation, writer, after, after).await?;
        let mut silences = Histogram::new();
        for _ in 0..times {
            let start = Instant::now();
            let posts = u64::try_from(3 * settles.as_millis() / EVERY.as_millis()).unwrap_or(u64::MAX);
            let pace = Schedule::new(start, 1.0 / EVERY.as_secs_f64(), posts);
            let pace = Pace::Due(pace.map_err(io("making a schedule"))?);
            // The span begins when answers arrive steadily.
            let span = Span::new(start, settles / 2, settles + settles / 2);
            let mut poster = Poster::new(pace, span, limits::UNANSWERED_POSTS).resume_after(self.known);
            let change = async {
                tokio::time::sleep_until((start + settles).into()).await;
                dialer.rebind()
            };
            tokio::try_join!(poster.run(&mut stream), change)?;
            self.known = poster.known();
            silences.record(poster.outcome().silence.saturating_sub(EVERY));
        }
        Ok(silences)
    }
}

/// Delivers posts between clients that have different paths.
async fn deliver(
    service: &Service,
    accounts: &[Credentials],
    args: &Args,
    conditions: PathConditions,
) -> Result<Results, LoadError> {
    let (mut paths, mut from, mut to) = (Vec::new(), Vec::new(), Vec::new());
    for (number, node) in (0..).zip(service.nodes()) {
        for (dialers, side) in [(&mut from, 1), (&mut to, 2)] {
            let path = conditions.relay_to(node.quic(), args.seed ^ (side << 32 | number))?;
            dialers.push(Dialer::through(node, path.address)?);
            paths.push(path);
        }
    }
    let load = latency::Args {
        rate: args.rate,
        writers: Some(PAIRS),
        arrivals: ArrivalArgs::default(),
        times: args.span.clone(),
    };
    latency::post_and_listen(service, (&from, &to), accounts, &load).await
}

/// Measures a bare echo on such a path, with as many connections and the same rate.
async fn bare(args: &Args, conditions: PathConditions) -> Result<Histogram, LoadError> {
    let (endpoint, pin) = echo::server()?;
    let address = endpoint.local_addr().map_err(io("reading the address of a socket"))?;
    let path = conditions.relay_to((std::net::Ipv4Addr::LOCALHOST, address.port()).into(), args.seed ^ 3 << 32)?;
    // Ends with this function.
    let mut serving = JoinSet::new();
    serving.spawn(echo::serve(endpoint));
    let (start, rate, parts) = (Instant::now(), f64::from(args.rate), u64::from(PAIRS));
    let span = args.span.span(start);
    let mut echoes = JoinSet::new();
    for part in 0..parts {
        let dialer = echo::EchoDialer::new(path.address, pin)?;
        let plan = ArrivalArgs::default().share(start, rate, span.count_from(start, rate), part, parts)?;
        let pace = run::due(plan)?;
        echoes.spawn(async move { dialer.connect().await?.run(pace, span, limits::UNANSWERED_POSTS).await });
    }
    let mut times = Histogram::new();
    while let Some(ended) = echoes.join_next().await {
        times.add(&run::joined(ended)?.times);
    }
    Ok(times)
}
