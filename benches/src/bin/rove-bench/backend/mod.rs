//! Measures what the backend of an app gets, and what it costs. Each part has new servers.

mod conversations;
mod hooks;
mod requests;
mod streams;
mod table;
mod writers;

use rove_benches::Report;
use rove_benches::load::LoadError;
use rove_benches::load::error::io;
use rove_benches::load::receiver::Receiver;

use self::requests::Sent;
use crate::run::{Setup, Times};

#[derive(Debug, Clone, clap::Args)]
#[command(after_help = "Examples:
  rove-bench --nodes 3 backend                                all parts, with a million conversations
  rove-bench --nodes 3 backend --only table --rounds 7
  rove-bench --nodes 3 backend --only conversations --conversations 100000")]
pub(crate) struct Args {
    /// The parts to run
    #[arg(
        long,
        value_enum,
        value_delimiter = ',',
        default_value = "table,webhooks,conversations,streams,posts,pieces"
    )]
    only: Vec<Part>,

    /// Conversations that the back end owns before the last measurement
    #[arg(long, default_value_t = 1_000_000, value_parser = clap::value_parser!(u32).range(1..=100_000_000))]
    conversations: u32,

    /// Sessions that post, or requests in progress; each has its own conversation
    #[arg(long, default_value_t = 32, value_parser = clap::value_parser!(u16).range(1..=1_000))]
    sessions: u16,

    /// Posts per second while webhooks deliver them
    #[arg(long, default_value_t = 10_000, value_parser = clap::value_parser!(u32).range(1..=10_000_000))]
    rate: u32,

    /// Messages that are streamed at the same time
    #[arg(long, default_value_t = 500, value_parser = clap::value_parser!(u16).range(1..=2_000))]
    streams: u16,

    /// Rounds with and without the event table; the median counts
    #[arg(long, default_value_t = 5, value_parser = clap::value_parser!(u16).range(1..=99))]
    rounds: u16,

    #[command(flatten)]
    times: Times,
}

#[derive(Debug, Clone, Copy, clap::ValueEnum)]
enum Part {
    /// Posts per second in the conversations of a back end, and in ordinary groups
    Table,
    /// Events per second that webhooks deliver, live and from a backlog
    Webhooks,
    /// New conversations per second, at the start and with many
    Conversations,
    /// The bytes that a streamed message costs its reader, and pieces per second with many
    Streams,
    /// Posts over HTTP per second, and their CPU time
    Posts,
    /// The same for pieces, with one in each request
    Pieces,
}

pub(crate) async fn run(setup: &Setup, args: &Args) -> Result<Report, LoadError> {
    let mut report = Report::new("backend", format!("{} node(s), {} sessions", setup.nodes, args.sessions));
    for part in &args.only {
        let receiver = Receiver::start(&setup.dir).await.map_err(io("starting the receiver"))?;
        let keys = format!("max_connections_per_address = 100000\n{}", receiver.keys());
        let measured = setup.with(&keys, 1, async |service, accounts| match part {
            Part::Table => table::measure(service, &accounts[0], args, report).await,
            Part::Webhooks => hooks::webhooks(service, &receiver, args, report).await,
            Part::Conversations => conversations::measure(service, args.conversations as usize, report).await,
            Part::Streams => streams::measure(service, args, report).await,
            Part::Posts => requests::measure(service, args, Sent::Posts, report).await,
            Part::Pieces => requests::measure(service, args, Sent::Pieces, report).await,
        });
        report = Box::pin(measured).await?;
    }
    Ok(args.times.describe(report).config("sessions", args.sessions).config("rounds", args.rounds))
}
