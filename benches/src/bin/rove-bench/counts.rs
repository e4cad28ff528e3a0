//! Counts datagrams, thread switches and syncs. Counts vary less between machines than times do.

use std::fmt::Write as _;
use std::time::Instant;

use futures::future::join_all;
use rove_benches::load::error::io;
use rove_benches::load::{LoadError, Service, Tally};
use rove_benches::{Report, Span, ThreadUsage, Threads, digits, process, rounded};

const SYNCS: &str = "rove_log_sync_duration_seconds_count";
/// A thread has its own row if it has one in this many of the switches, or of the CPU time.
const SHOWN_SHARE: u64 = 200;

/// The counters at the start and at the end of a span.
pub(crate) struct Counts {
    before: Counters,
    after: Counters,
    is_cluster: bool,
}

struct Counters {
    to_servers: u64,
    to_clients: u64,
    all_datagrams: u64,
    /// `None` if a server does not report them.
    syncs: Option<u64>,
}

impl Counters {
    async fn read(service: &Service, tally: &Tally) -> Result<Self, LoadError> {
        let (to_servers, to_clients) = tally.datagrams();
        let all_datagrams = process::udp_sent().map_err(io("counting datagrams"))?;
        let syncs = join_all((0..service.nodes().len()).map(|node| syncs(service, node))).await.into_iter().sum();
        Ok(Self { to_servers, to_clients, all_datagrams, syncs })
    }
}

async fn syncs(service: &Service, node: usize) -> Option<u64> {
    service.metric(node, SYNCS).await.ok()
}

impl Counts {
    pub(crate) async fn during(span: Span, service: &Service, tally: &Tally) -> Result<Self, LoadError> {
        tokio::time::sleep_until(span.from().into()).await;
        let before = Counters::read(service, tally).await?;
        tokio::time::sleep_until(span.until().into()).await;
        Ok(Self { before, after: Counters::read(service, tally).await?, is_cluster: service.nodes().len() > 1 })
    }

    /// Adds the counts for one message, summed over all nodes.
    pub(crate) fn describe(&self, report: Report, messages: u64) -> Report {
        let Self { before, after, is_cluster } = self;
        let each = |count: u64| count as f64 / messages as f64;
        let up = after.to_servers - before.to_servers;
        let down = after.to_clients - before.to_clients;
        let mut report = report
            .number("datagrams of clients", "datagrams", each(up + down))
            .detail("datagrams_to_servers", rounded(each(up)))
            .detail("datagrams_to_clients", rounded(each(down)))
            .note(format!("For one message, clients send {:.2} datagrams and receive {:.2}.", each(up), each(down)));
        if *is_cluster {
            let others = after.all_datagrams.saturating_sub(before.all_datagrams + up + down);
            report = report
                .number("between nodes", "datagrams_between_nodes", each(others))
                .note("The datagrams between nodes include those of other programs in this network namespace.");
        }
        if let Some((before, after)) = before.syncs.zip(after.syncs) {
            report = report.number("syncs", "syncs", each(after.saturating_sub(before)));
        }
        report
    }
}

/// The threads of the servers at the start and at the end of a span.
pub(crate) struct ThreadCounts {
    before: Threads,
    after: Threads,
}

impl ThreadCounts {
    pub(crate) async fn during(span: Span, pids: &[u32]) -> Result<Self, LoadError> {
        let at = async |time: Instant| {
            tokio::time::sleep_until(time.into()).await;
            Threads::read(pids).map_err(io("measuring the servers"))
        };
        Ok(Self { before: at(span.from()).await?, after: at(span.until()).await? })
    }

    /// Adds the switches and the CPU time of each kind of thread, for one message.
    pub(crate) fn describe(&self, mut report: Report, messages: u64) -> Report {
        let each = |count: u64| count as f64 / messages as f64;
        let threads = self.after.since(&self.before);
        let sum = |of: fn(&ThreadUsage) -> u64| threads.values().map(of).sum::<u64>();
        let voluntary = sum(|one| one.voluntary);
        let forced = sum(|one| one.forced);
        let cpu_ns = sum(|one| one.cpu_ns);
        let mut table =
            "\n| thread, for one message | voluntary switches | forced | CPU, µs | share |\n|---|---|---|---|---|\n"
                .to_owned();
        for (name, usage) in &threads {
            let switches = usage.voluntary + usage.forced;
            let cpu_us = each(usage.cpu_ns) / 1_000.0;
            if switches * SHOWN_SHARE > voluntary + forced || usage.cpu_ns * SHOWN_SHARE > cpu_ns {
                // Writing to a `String` does not fail.
                let _ = writeln!(
                    table,
                    "| {name} | {:.3} | {:.3} | {} | {:.1} % |",
                    each(usage.voluntary),
                    each(usage.forced),
                    digits(cpu_us),
                    usage.cpu_ns as f64 / cpu_ns as f64 * 100.0
                );
                report = report
                    .detail(&format!("thread_{name}_switches"), rounded(each(switches)))
                    .detail(&format!("thread_{name}_cpu_us"), rounded(cpu_us));
            }
        }
        report
            .number("thread switches", "switches", each(voluntary + forced))
            .detail("switches_voluntary", rounded(each(voluntary)))
            .detail("switches_forced", rounded(each(forced)))
            .note(table)
    }
}
