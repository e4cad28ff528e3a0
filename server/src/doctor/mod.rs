//! Examines a node and its machine, whether the node runs or not.
//!
//! `measure` does all I/O and returns `facts`. `judge` is pure, and turns them into findings.

mod facts;
mod files;
mod judge;
mod measure;
mod peers;
mod proxy;

use std::fmt::{self, Write as _};

use rove_server_services::config::Source;
use serde::Serialize;

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
#[serde(rename_all = "lowercase")]
enum Level {
    Ok,
    /// The check could not be made.
    Skipped,
    /// The node works, but could work better or needs attention soon.
    Advice,
    /// The node or one of its functions does not work, is about to fail, or exposes a secret.
    Fault,
}

#[derive(Debug, Serialize)]
struct Finding {
    check: &'static str,
    level: Level,
    what: String,
    /// What to do. Every fault and every advice has it.
    action: Option<String>,
}

/// The result of an examination. `--json` prints it.
#[derive(Debug, Serialize)]
pub(crate) struct Report {
    /// Whether no finding is a fault.
    healthy: bool,
    running: bool,
    findings: Vec<Finding>,
}

/// Examines the node of a configuration. If root calls this, the process becomes the node's user.
///
/// # Errors
/// The runtime cannot start.
pub(crate) fn examine(source: &Source) -> std::io::Result<Report> {
    let facts = measure::all(source)?;
    let findings = judge::all(&facts);
    let healthy = findings.iter().all(|finding| finding.level != Level::Fault);
    let running = facts.is_ok_and(|facts| !matches!(facts.node, facts::NodeState::Stopped));
    Ok(Report { healthy, running, findings })
}

impl Report {
    /// Returns the names of the checks that have found a fault.
    pub(crate) fn faults(&self) -> Vec<&'static str> {
        let faults = self.findings.iter().filter(|finding| finding.level == Level::Fault);
        let mut checks: Vec<_> = faults.map(|finding| finding.check).collect();
        checks.dedup();
        checks
    }
}

impl fmt::Display for Report {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        const INDENT: &str = "\n                        ";
        for Finding { check, level, what, action } in &self.findings {
            let level = match level {
                Level::Ok => "ok",
                Level::Skipped => "skipped",
                Level::Advice => "advice",
                Level::Fault => "FAULT",
            };
            write!(f, "{level:9}{check:15}{}", what.replace('\n', INDENT))?;
            if let Some(action) = action {
                write!(f, "{INDENT}to do: {action}")?;
            }
            f.write_char('\n')?;
        }
        if self.healthy { f.write_str("\nno faults") } else { Ok(()) }
    }
}
