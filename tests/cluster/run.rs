//! Injects a fault into a new cluster and checks the result. Prints the results of many faults as a
//! table.

use std::collections::BTreeMap;
use std::fmt::{self, Write as _};
use std::time::Duration;

use rove_sim::checker::Violation;
use tokio::time::Instant;

use crate::arena::{Arena, Options, Outcome};
use crate::faults::{Fault, Fired, TWO_ELECTIONS};

/// The time for each variant of a fault, after which it must have taken effect. The slowest
/// variants take about 5 s: a node writes for a while, restarts and catches up. In a shorter run,
/// the table lists variants that did not happen.
const ENOUGH: Duration = Duration::from_secs(8);

/// The percentage of kills after which the recovery may take longer than intended: candidates may
/// have split the votes. Only long runs have enough kills for this check.
const LATE_PERCENT: usize = 1;

pub(crate) struct Row {
    pub(crate) fault: Fault,
    /// How long the fault was injected.
    time: Duration,
    pub(crate) fired: Fired,
    pub(crate) outcome: Option<Outcome>,
}

impl Row {
    /// Describes all errors of this run.
    pub(crate) fn wrong(&self) -> Vec<String> {
        let mut wrong = Vec::new();
        if self.fired.times() == Some(0) {
            wrong.push("it never took effect".to_owned());
        }
        if let Fired::Each(tally) = &self.fired {
            let enough = self.time >= ENOUGH * u32::try_from(tally.each().len()).unwrap_or(u32::MAX);
            let missing = tally.each().iter().filter(|(_, times)| enough && *times == 0);
            wrong.extend(
                missing
                    .map(|(variant, _)| format!("this variant never took effect, although there was time: {variant}")),
            );
        }
        if let Some(outcome) = &self.outcome {
            wrong.extend(outcome.counts.wrong_refusals());
            wrong.extend(outcome.violations.iter().map(ToString::to_string));
            wrong.extend(outcome.problems.iter().cloned());
        }
        wrong
    }

    /// Returns the recovery times after kills of a leader, if there were any.
    pub(crate) fn kills(&self) -> Option<Kills> {
        let recovered = &self.outcome.as_ref()?.recovered;
        let mut slowest: BTreeMap<Instant, Duration> = BTreeMap::new();
        for recovery in recovered {
            let slowest = slowest.entry(recovery.since).or_default();
            *slowest = recovery.took.max(*slowest);
        }
        let late = slowest.values().filter(|took| **took > TWO_ELECTIONS).count();
        let partitions = recovered.iter().map(|recovery| recovery.took).collect();
        (!slowest.is_empty()).then(|| Kills { each: slowest.into_values().collect(), partitions, late })
    }

    fn violated(&self, invariants: &[&str]) -> usize {
        let violations = self.outcome.iter().flat_map(|outcome| &outcome.violations);
        let of = |violation: &&Violation| invariants.iter().any(|name| violation.invariant.starts_with(name));
        violations.filter(of).count()
    }
}

/// The time after each kill of a leader until posts were accepted again.
pub(crate) struct Kills {
    /// By kill, until all partitions of the leader had recovered.
    each: Vec<Duration>,
    partitions: Vec<Duration>,
    /// Kills after which the recovery took longer than intended.
    late: usize,
}

impl Kills {
    /// Returns whether too many recoveries took longer than intended.
    pub(crate) fn too_late(&self) -> bool {
        self.late * 100 > self.each.len() * LATE_PERCENT
    }
}

impl fmt::Display for Kills {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let kills = self.each.len();
        let within = TWO_ELECTIONS.as_millis();
        writeln!(
            f,
            "after {} of {kills} kills of a leader, all its partitions accepted posts within \
             {within} ms",
            kills - self.late
        )?;
        writeln!(f, "    by kill:      {}", distribution(&self.each))?;
        write!(f, "    by partition: {}", distribution(&self.partitions))
    }
}

/// Injects a fault into a new cluster for a while, and checks the result.
pub(crate) async fn one(fault: Fault, options: Options, time: Duration) -> Row {
    let mut arena = match Arena::start(options, fault.before).await {
        Ok(arena) => arena,
        Err(why) => return Row { fault, time, fired: Fired::Skipped(why), outcome: None },
    };
    let injected = (fault.inject)(&mut arena, Instant::now() + time).await;
    if let Ok(Fired::Skipped(_)) = &injected {
        return Row { fault, time, fired: injected.unwrap_or(Fired::Times(0)), outcome: None };
    }
    let mut outcome = arena.finish().await;
    let fired = injected.unwrap_or_else(|wrong| {
        outcome.problems.insert(0, wrong);
        // The fault took effect: it caused this error.
        Fired::Times(1)
    });
    Row { fault, time, fired, outcome: Some(outcome) }
}

/// Returns the value below which this percentage of the sorted values are.
fn percentile(sorted: &[Duration], percent: usize) -> Duration {
    let at = (sorted.len() * percent).div_ceil(100).saturating_sub(1);
    sorted.get(at).copied().unwrap_or_default()
}

fn distribution(times: &[Duration]) -> String {
    let mut sorted = times.to_vec();
    sorted.sort_unstable();
    let [p50, p90, p99, max] = [50, 90, 99, 100].map(|percent| percentile(&sorted, percent).as_millis());
    format!("p50 {p50} ms, p90 {p90} ms, p99 {p99} ms, max {max} ms of {}", sorted.len())
}

pub(crate) fn table(rows: &[Row]) -> String {
    let mut text = String::from(
        "fault  fired   posts  lost doubled disordered other  silence  what\n\
         -----  ----- -------  ---- ------- ---------- -----  -------  ----\n",
    );
    for row in rows {
        let Some(outcome) = &row.outcome else {
            let why = if let Fired::Skipped(why) = &row.fired { why.as_str() } else { "" };
            let _ = writeln!(
                text,
                "{:<5}      -       -     -       -          -     -        -  {}: skipped: {why}",
                row.fault.id, row.fault.what
            );
            continue;
        };
        let Some(fired) = row.fired.times() else { continue };
        let lost = row.violated(&["I1 "]);
        let doubled = row.violated(&["I2 "]);
        let disordered = row.violated(&["I3 ", "I4 ", "I5 "]);
        let other = row.wrong().len() - lost - doubled - disordered;
        let silence = format!("{} ms", outcome.counts.longest_silence.as_millis());
        let _ = writeln!(
            text,
            "{:<5}  {fired:>5} {:>7}  {lost:>4} {doubled:>7} {disordered:>10} {other:>5} \
             {silence:>8}  {}",
            row.fault.id, outcome.counts.acknowledged, row.fault.what,
        );
    }
    for row in rows {
        if let Some(kills) = row.kills() {
            let _ = writeln!(text, "{}: {kills}", row.fault.id);
        }
        if let Fired::Each(tally) = &row.fired
            && tally.each().len() > 1
        {
            let each: Vec<String> = tally.each().iter().map(|(variant, times)| format!("{variant}: {times}")).collect();
            let missed =
                if tally.each().iter().any(|(_, times)| *times == 0) { " (not all of them took effect)" } else { "" };
            let _ = writeln!(text, "{}: {}{missed}", row.fault.id, each.join(", "));
        }
    }
    for row in rows {
        for wrong in row.wrong() {
            let _ = writeln!(text, "{}: {wrong}", row.fault.id);
        }
    }
    text
}
