//! The command `rove replay`: posts IRC logs again, and proves that all clients received the same
//! messages.
//!
//! 1. [`irc`] parses the files.
//! 2. [`plan`] decides which nicks are members of which conversation.
//! 3. [`people`] signs up one client per nick, and creates a group for each file.
//! 4. [`post`] posts the lines.
//! 5. [`gather`] waits until all clients have all messages.
//! 6. [`verify`] compares the logs of all clients with each other and with the files.
//! 7. [`report`] prints the result.
//!
//! The server may fail and restart meanwhile. The client library reconnects, so there is no code
//! for this here.

pub mod gather;
pub mod people;
pub mod plan;
pub mod post;
pub mod progress;
pub mod report;
pub mod verify;

use std::path::PathBuf;
use std::process::ExitCode;
use std::str::FromStr;
use std::time::{Duration, Instant, SystemTime, UNIX_EPOCH};

use rove_client::{Client, ServerAddress};
use rove_import::irc;

use crate::cli::common::error::Failure;
use people::People;
use plan::Plan;
use progress::Progress;
use report::Report;

#[derive(Debug, Clone, clap::Args)]
pub struct ReplayArgs {
    /// Logs of any common IRC client, with lines such as `[HH:MM] <nick> text`
    #[arg(required = true, value_name = "FILE", value_parser = rove_input::path_parser())]
    pub files: Vec<PathBuf>,

    /// The address of the server, as printed by `rove-server init` or `rove-server dev`
    #[arg(long, value_name = "rove://HOST:PORT?pin=…", env = "ROVE_SERVER")]
    pub server: ServerAddress,

    /// How many times faster than in the log; max posts as fast as the server acknowledges
    #[arg(long, value_name = "X|max", default_value = "max")]
    pub speed: Speed,

    /// Print the report as JSON
    #[arg(long)]
    pub json: bool,

    /// Give up after this many seconds without progress
    #[arg(long, value_name = "SECONDS", default_value_t = 120, value_parser = rove_input::seconds)]
    pub timeout: u64,

    /// Keep the clients' data in this directory, as SQLite files [default: in memory]
    #[arg(long, value_name = "DIR", value_parser = rove_input::path_parser())]
    pub stores: Option<PathBuf>,

    /// The beginning of all handles in this run [default: made from the time]
    #[arg(long, value_name = "TEXT")]
    pub prefix: Option<String>,

    /// The number of signups at the same time; each costs the server a password hash
    #[arg(long, value_name = "N", default_value_t = 8)]
    pub sign_ups: usize,

    /// The number of clients that share a UDP socket
    #[arg(long, value_name = "N", default_value_t = 32)]
    pub clients_per_socket: usize,

    /// Do not print the progress
    #[arg(long, short)]
    pub quiet: bool,
}

/// The speed of a replay.
#[derive(Debug, Clone, Copy, PartialEq)]
pub enum Speed {
    /// As fast as the server acknowledges.
    Max,
    /// This many times faster than in the log.
    Times(f64),
}

impl FromStr for Speed {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let text = rove_input::folded(text);
        if text == "max" {
            return Ok(Self::Max);
        }
        match text.strip_suffix('x').unwrap_or(&text).parse::<f64>() {
            Ok(times) if times.is_finite() && times > 0.0 => Ok(Self::Times(times)),
            _ => Err("write max, or a number above 0: 60 plays an hour in a minute".to_owned()),
        }
    }
}

/// Runs a replay and prints the report. The exit code is 0 only if all checks succeeded.
pub async fn run(args: ReplayArgs) -> ExitCode {
    match replay(&args).await {
        Ok(report) => {
            let printed = if args.json {
                crate::cli::common::output::print_json(&report.to_json())
            } else {
                crate::cli::common::output::print_line(&report.to_string())
            };
            match printed {
                Err(failure) => failure.report(),
                Ok(()) if report.ok => ExitCode::SUCCESS,
                Ok(()) => ExitCode::FAILURE,
            }
        }
        Err(failure) => failure.report(),
    }
}

/// Runs a replay. Fails if there is nothing to verify, for example because a file cannot be read or
/// the server cannot be reached.
pub async fn replay(args: &ReplayArgs) -> Result<Report, Failure> {
    let plan = Plan::read(&args.files).map_err(|errors| {
        Failure::usage(errors.iter().map(ToString::to_string).collect::<Vec<_>>().join("\nrove: "))
    })?;
    let unsupported: Vec<String> = plan.unsupported().map(|path| path.display().to_string()).collect();
    if !unsupported.is_empty() {
        let files = unsupported.join(", ");
        return Err(Failure::usage(format!(
            "these files have no line in a format that replay supports ({}): {files}",
            irc::FORMATS
        )));
    }
    for problem in plan.problems() {
        note!("rove: {problem}");
    }
    if plan.lines() == 0 {
        return Err(Failure::usage(format!(
            "there is nothing to post in these files; replay supports {}",
            irc::FORMATS
        )));
    }
    let progress = Progress::new(!args.quiet, Duration::from_secs(args.timeout.max(1)));
    let started = Instant::now();
    let people = People::sign_up(args, &plan, &prefix(args), &progress).await?;
    let groups = people.create_groups(&plan, &progress).await?;
    let setup = started.elapsed();

    let posting = Instant::now();
    let results = post::all(args.speed, &plan, &groups, &progress).await;
    let posted_in = posting.elapsed();
    let stalled = gather::wait_for_delivery(&groups, &results, &progress).await;
    let delivered_in = posting.elapsed();
    progress.stage("comparing the clients", 0);
    let verdicts = gather::judge(&plan, &groups, &results).await?;
    let stats = people.clients().iter().map(Client::stats).collect::<Vec<_>>();
    let report = Report::new(
        &plan,
        &groups,
        &results,
        &verdicts,
        &stats,
        report::Times { setup, posted_in, delivered_in },
        stalled,
    );
    drop(groups);
    people.leave().await;
    progress.done();
    Ok(report)
}

/// Returns the beginning of all handles. It is short and different for each run.
fn prefix(args: &ReplayArgs) -> String {
    args.prefix.clone().unwrap_or_else(|| {
        let millis = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default().as_millis();
        // Two runs on one machine may start in the same millisecond. Their process ids differ.
        format!("r{millis:x}{:x}", std::process::id())
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_speed_is_max_or_a_number_above_zero() {
        assert_eq!("max".parse(), Ok(Speed::Max));
        assert_eq!("60".parse(), Ok(Speed::Times(60.0)));
        assert_eq!("0.5x".parse(), Ok(Speed::Times(0.5)));
        for wrong in ["0", "-1", "inf", "NaN", "fast", ""] {
            assert!(wrong.parse::<Speed>().is_err(), "{wrong}");
        }
    }
}
