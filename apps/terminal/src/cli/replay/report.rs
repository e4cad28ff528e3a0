//! The report of a replay, as text and as JSON.

use std::collections::BTreeMap;
use std::fmt;
use std::time::Duration;

use rove_client::ClientStats;
use rove_client::registry::ErrorCode;
use serde::Serialize;

use super::irc::Counts;
use super::people::Group;
use super::plan::Plan;
use super::post::{FileResults, LineResult};
use super::verify::{Tally, Verdict};
use crate::cli::common::output::hex;

#[derive(Debug, Clone, Copy)]
pub struct Times {
    /// Sign-ups, creation of groups, and opening of conversations.
    pub setup: Duration,
    /// From the first post to the last acknowledgement.
    pub posted_in: Duration,
    /// From the first post until all clients had all events.
    pub delivered_in: Duration,
}

/// The result for one file. The field names are keys of the JSON report.
#[derive(Debug, Clone, Serialize)]
pub struct FileReport {
    pub file: String,
    /// The id of the conversation.
    pub conversation: String,
    pub lines: usize,
    pub acknowledged: usize,
    pub members: usize,
    pub head: u64,
    /// SHA-256 of the events of all clients. `None` if the clients differ.
    pub digest: Option<String>,
    pub tally: Tally,
    /// The first errors, in words.
    pub findings: Vec<String>,
}

/// The result of a replay. The field names are keys of the JSON report.
#[derive(Debug, Clone, Serialize)]
pub struct Report {
    /// Whether all checks succeeded.
    pub ok: bool,
    pub lines: usize,
    pub acknowledged: usize,
    /// The number of rejected lines by error code.
    pub refused: BTreeMap<String, u64>,
    /// The number of nicks. Each one is a client.
    pub nicks: usize,
    /// Seconds until all clients had opened their conversations.
    pub setup_s: f64,
    /// Seconds from the first post to the last acknowledgement.
    pub posted_in_s: f64,
    /// Seconds from the first post until all clients had all events.
    pub delivered_in_s: f64,
    pub posts_per_s: f64,
    /// The number of events in the stores of all clients.
    pub deliveries: u64,
    pub deliveries_per_s: f64,
    /// Time from a post to its acknowledgement, including the outbox, in milliseconds: median, 99th
    /// percentile and maximum.
    pub acknowledged_ms: [f64; 3],
    pub reconnects: u64,
    /// Events that a client received again and ignored.
    pub duplicates_ignored: u64,
    /// See [`Tally`], also for the next three.
    pub lost: u64,
    pub doubled: u64,
    pub out_of_order: u64,
    pub altered: u64,
    /// Whether the replay gave up because there was no progress.
    pub stalled: bool,
    /// The lines of the files by kind.
    pub input: Counts,
    pub files: Vec<FileReport>,
    /// Why nicks stopped posting.
    pub errors: Vec<String>,
}

impl Report {
    pub fn new(
        plan: &Plan,
        groups: &[Group],
        results: &[FileResults],
        verdicts: &[Verdict],
        stats: &[ClientStats],
        times: Times,
        stalled: bool,
    ) -> Self {
        let mut tally = Tally::default();
        let mut deliveries = 0;
        let mut files = Vec::new();
        for (((file, group), results), verdict) in plan.files.iter().zip(groups).zip(results).zip(verdicts) {
            tally += verdict.tally;
            deliveries += verdict.deliveries;
            files.push(FileReport {
                file: file.path.display().to_string(),
                conversation: group.id.to_string(),
                lines: file.lines.len(),
                acknowledged: acknowledged(results).count(),
                members: group.members.len(),
                head: super::gather::head(group, results).0,
                digest: verdict.digest.map(|digest| hex(&digest)),
                tally: verdict.tally,
                findings: verdict.findings.clone(),
            });
        }
        let mut took: Vec<u64> = results.iter().flat_map(acknowledged).collect();
        took.sort_unstable();
        let errors: Vec<String> = results.iter().flat_map(|results| results.errors.iter().cloned()).collect();
        // Each file has a digest, except files without members.
        let equal = files.iter().all(|file| file.digest.is_some() || file.members == 0);
        Self {
            ok: tally.is_clean() && equal && !stalled && errors.is_empty() && took.len() == plan.lines(),
            lines: plan.lines(),
            acknowledged: took.len(),
            refused: refused(results),
            nicks: plan.nicks.len(),
            setup_s: times.setup.as_secs_f64(),
            posted_in_s: times.posted_in.as_secs_f64(),
            delivered_in_s: times.delivered_in.as_secs_f64(),
            posts_per_s: rate(took.len() as u64, times.posted_in),
            deliveries,
            deliveries_per_s: rate(deliveries, times.delivered_in),
            acknowledged_ms: [share(&took, 50), share(&took, 99), share(&took, 100)],
            reconnects: stats.iter().map(|stats| stats.reconnects).sum(),
            duplicates_ignored: stats.iter().map(|stats| stats.duplicates).sum(),
            lost: tally.lost,
            doubled: tally.doubled,
            out_of_order: tally.out_of_order,
            altered: tally.altered,
            stalled,
            input: plan.counts,
            files,
            errors,
        }
    }

    pub fn to_json(&self) -> serde_json::Value {
        serde_json::to_value(self).unwrap_or_default()
    }
}

/// Returns the time to each acknowledgement, in microseconds.
fn acknowledged(results: &FileResults) -> impl Iterator<Item = u64> {
    results.lines.iter().filter_map(|result| match result {
        LineResult::Posted { took_us, .. } => Some(*took_us),
        LineResult::Unanswered | LineResult::Refused(_) => None,
    })
}

fn refused(results: &[FileResults]) -> BTreeMap<String, u64> {
    let mut codes: BTreeMap<ErrorCode, u64> = BTreeMap::new();
    for result in results.iter().flat_map(|results| &results.lines) {
        if let LineResult::Refused(code) = result {
            *codes.entry(*code).or_default() += 1;
        }
    }
    codes.into_iter().map(|(code, count)| (code.to_string(), count)).collect()
}

#[allow(clippy::cast_precision_loss, reason = "the rate is rounded for display")]
fn rate(count: u64, time: Duration) -> f64 {
    let seconds = time.as_secs_f64();
    if seconds > 0.0 { (count as f64 / seconds * 10.0).round() / 10.0 } else { 0.0 }
}

/// Returns a percentile in milliseconds.
#[allow(clippy::cast_precision_loss, reason = "the time is rounded for display")]
fn share(sorted_us: &[u64], percent: usize) -> f64 {
    let rank = (sorted_us.len() * percent).div_ceil(100).saturating_sub(1);
    sorted_us.get(rank).map_or(0.0, |us| *us as f64 / 1_000.0)
}

impl fmt::Display for Report {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        writeln!(f, "input         {}", self.input)?;
        for file in &self.files {
            let digest = match &file.digest {
                Some(digest) => &digest[..16],
                None if file.members == 0 => "no messages",
                None => "the clients differ",
            };
            writeln!(
                f,
                "  {}: {} of {} lines, {} members, head {}, {digest}",
                file.file, file.acknowledged, file.lines, file.members, file.head
            )?;
            for finding in &file.findings {
                writeln!(f, "    {finding}")?;
            }
        }
        let [p50, p99, longest] = self.acknowledged_ms;
        writeln!(f, "lines         {} of {} acknowledged", self.acknowledged, self.lines)?;
        for (code, count) in &self.refused {
            writeln!(f, "rejected      {count} ({code})")?;
        }
        writeln!(f, "nicks         {} (one client each), set up in {:.1} s", self.nicks, self.setup_s)?;
        writeln!(f, "posted        in {:.1} s: {:.0} posts/s", self.posted_in_s, self.posts_per_s)?;
        writeln!(
            f,
            "delivered     {} events in {:.1} s: {:.0} deliveries/s",
            self.deliveries, self.delivered_in_s, self.deliveries_per_s
        )?;
        writeln!(f, "acknowledged  p50 {p50:.1} ms, p99 {p99:.1} ms, longest {longest:.1} ms (with outbox)")?;
        writeln!(f, "reconnects    {} (duplicates ignored by clients: {})", self.reconnects, self.duplicates_ignored)?;
        writeln!(f, "lost          {}", self.lost)?;
        writeln!(f, "duplicated    {}", self.doubled)?;
        writeln!(f, "out of order  {}", self.out_of_order)?;
        writeln!(f, "altered       {}", self.altered)?;
        for error in &self.errors {
            writeln!(f, "error         {error}")?;
        }
        if self.stalled {
            writeln!(f, "stalled       gave up after too long without progress (see --timeout)")?;
        }
        write!(
            f,
            "{}",
            if self.ok { "ok            all clients received exactly the posted messages" } else { "FAILED" }
        )
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_percentile_is_a_measured_value() {
        let sorted: Vec<u64> = (1..=100).map(|value| value * 1_000).collect();
        let printed = |sorted: &[u64], percent| format!("{:.1}", share(sorted, percent));
        assert_eq!([50, 99, 100].map(|percent| printed(&sorted, percent)), ["50.0", "99.0", "100.0"]);
        assert_eq!(printed(&[7_000], 50), "7.0");
        assert_eq!(printed(&[], 99), "0.0");
    }
}
