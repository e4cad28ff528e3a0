//! Replays real chat logs. Each log is a group of its speakers, who all have it on the screen.
//!
//! The speakers, their order and their texts are those of the log, and only the times are
//! compressed. A speaker types from the line before, and everybody marks each line as read.

use std::collections::{HashMap, VecDeque};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::{Duration, Instant};

use rove_benches::load::error::io;
use rove_benches::load::{App, Credentials, Dialer, LoadError, Service};
use rove_benches::{Histogram, Progress, Report, Schedule};
use rove_client_core::client::Command;
use rove_protocol::ids::{AccountId, ConversationId};
use rove_protocol::limits;
use tokio::sync::mpsc;

use crate::crowd::{self, Crowd, Ticket};
use crate::run::{self, Setup};

#[derive(Debug, Clone, clap::Args)]
#[command(after_help = "Examples:
  ROVE_IRC_LOGS=irc rove-bench logs
  rove-bench logs --from irc --logs 2 --lines 1000 --rate 20

A log has lines such as `[12:18] <alice> hello`. Other lines are skipped.")]
pub(crate) struct Args {
    /// The folder with the logs, `*.txt` [default: the variable ROVE_IRC_LOGS]
    #[arg(long, value_name = "DIR")]
    from: Option<PathBuf>,

    /// Use at most this many logs
    #[arg(long, default_value_t = 10, value_parser = clap::value_parser!(u16).range(1..=100))]
    logs: u16,

    /// Use at most this many messages of each log
    #[arg(long, default_value_t = 100, value_parser = clap::value_parser!(u16).range(1..=5_000))]
    lines: u16,

    /// Messages per second, over all logs
    #[arg(long, default_value_t = 50, value_parser = clap::value_parser!(u32).range(1..=100_000))]
    rate: u32,
}

#[derive(Debug, Default, PartialEq, Eq)]
struct Log {
    speakers: usize,
    /// The number of each line's speaker, and its text.
    lines: Vec<(usize, String)>,
}

/// For each speaker of a log: the texts in their order, with the time at which each is due.
type Script = HashMap<AccountId, VecDeque<(Duration, Arc<str>)>>;

enum Cue {
    Type,
    Post(Arc<str>),
}

/// The measurements of one device.
struct Seen {
    /// From when each message of another speaker was due until it was shown.
    times: Vec<Duration>,
    reconnects: u64,
}

pub(crate) async fn run(setup: &Setup, args: &Args) -> Result<Report, LoadError> {
    let variable = std::env::var_os("ROVE_IRC_LOGS").filter(|folder| !folder.is_empty());
    let Some(folder) = args.from.clone().or(variable.map(PathBuf::from)) else {
        let why = "skipped: ROVE_IRC_LOGS is not set, and there is no --from";
        return Ok(Report::new("logs", why).figure("messages", "0", "messages", 0));
    };
    let logs = read(&folder, args)?;
    let speakers = logs.iter().map(|log| log.speakers).sum();
    setup.with_many(speakers, async |service, accounts| measure(service, &accounts, &logs, args.rate).await).await
}

fn read(folder: &Path, args: &Args) -> Result<Vec<Log>, LoadError> {
    let failed = |error| io("reading the logs")(std::io::Error::other(format!("{}: {error}", folder.display())));
    let entries = std::fs::read_dir(folder).and_then(Iterator::collect::<Result<Vec<_>, _>>).map_err(failed)?;
    let mut files: Vec<_> = entries.iter().map(std::fs::DirEntry::path).collect();
    files.retain(|file| file.extension().is_some_and(|ending| ending.eq_ignore_ascii_case("txt")));
    files.sort();
    let mut logs = Vec::new();
    for file in files {
        let log = parse(&String::from_utf8_lossy(&std::fs::read(file).map_err(failed)?), args.lines.into());
        if log.speakers > 1 && logs.len() < args.logs.into() {
            logs.push(log);
        }
    }
    if logs.is_empty() { Err(LoadError::Nothing("no *.txt in the folder has lines of two speakers")) } else { Ok(logs) }
}

fn parse(text: &str, limit: usize) -> Log {
    let messages = text.lines().filter_map(|line| line.split_once("] ")?.1.strip_prefix('<')?.split_once("> "));
    let mut speakers = HashMap::new();
    let lines = messages.filter(|(_, text)| !text.trim().is_empty()).take(limit).map(|(name, text)| {
        let next = speakers.len();
        (*speakers.entry(name).or_insert(next), text.to_owned())
    });
    let lines = lines.collect();
    Log { speakers: speakers.len(), lines }
}

async fn measure(service: &Service, accounts: &[Credentials], logs: &[Log], rate: u32) -> Result<Report, LoadError> {
    let mut crowd = Crowd::new();
    let dialers = crowd::dialers(service, accounts.len())?;
    // The logs take turns, so line `n` of log `k` is due at step `n × logs + k`.
    let due = |step: usize| Duration::from_secs_f64(step as f64 / f64::from(rate));
    let mut cues = Vec::new();
    let mut first = 0;
    for (index, log) in logs.iter().enumerate() {
        let members = &accounts[first..first + log.speakers];
        let group = run::create_group(&dialers[first], members).await?;
        let mut script = Script::new();
        for (line, (speaker, text)) in log.lines.iter().enumerate() {
            let texts = script.entry(members[*speaker].account).or_default();
            texts.push_back((due(line * logs.len() + index), text.as_str().into()));
        }
        let mut senders = Vec::new();
        for (member, dialer) in members.iter().zip(&dialers[first..]) {
            // Room for all cues, so that a slow device does not delay the others.
            let (sender, cues) = mpsc::channel(2 * log.lines.len());
            crowd.spawn(|ticket| take_part(ticket, (member.clone(), dialer.clone()), group, script.clone(), cues));
            senders.push(sender);
        }
        cues.push(senders);
        first += log.speakers;
    }
    crowd.gather("connecting speakers").await?;
    let meter = service.meter()?;
    let start = crowd.release();
    crowd.during(direct(start, rate, logs, &cues)).await??;
    crowd.gather("waiting for the last messages").await?;
    let usage = meter.stop().map_err(io("measuring the servers"))?;
    let seen = crowd.finish().await?;

    let mut times = Histogram::new();
    times.extend(seen.iter().flat_map(|seen| seen.times.iter().copied()));
    let messages = logs.iter().map(|log| log.lines.len() as u64).sum::<u64>();
    let reconnects = seen.iter().map(|seen| seen.reconnects).sum::<u64>();
    let what = format!("{}, {} logs with {} speakers, {rate} messages/s", service.words(), logs.len(), accounts.len());
    let report = Report::new("logs", what)
        .figure("messages", messages.to_string(), "messages", messages)
        .figure("deliveries", times.count().to_string(), "deliveries", times.count())
        .times("post → shown", "delivered", &times);
    Ok(run::load_cpu(run::usage(report, &usage, times.count()), &usage, times.count())
        .count("reconnects", "reconnects", reconnects)
        .note("The CPU times are for 100,000 deliveries.")
        .config("rate", rate))
}

/// Tells each speaker when to type and when to post.
async fn direct(start: Instant, rate: u32, logs: &[Log], cues: &[Vec<mpsc::Sender<Cue>>]) -> Result<(), LoadError> {
    let longest = logs.iter().map(|log| log.lines.len()).max().unwrap_or(0);
    let steps = longest * logs.len();
    let mut schedule = Schedule::new(start, rate.into(), steps as u64).map_err(io("making a schedule"))?;
    let mut progress = Progress::new("replaying");
    for step in 0..steps {
        schedule.next().await;
        let line = step / logs.len();
        let index = step % logs.len();
        let mut lines = logs[index].lines.iter().skip(line);
        let post = lines.next().map(|(speaker, text)| (speaker, Cue::Post(text.as_str().into())));
        for (speaker, cue) in post.into_iter().chain(lines.next().map(|(speaker, _)| (speaker, Cue::Type))) {
            // This fails only if the device has failed, which its task reports.
            let _ = cues[index][*speaker].try_send(cue);
        }
        progress.at(step, steps);
    }
    Ok(())
}

/// Runs the app of a speaker. Fails unless it shows every text once, in the order of its author.
async fn take_part(
    ticket: Ticket,
    (speaker, dialer): (Credentials, Arc<Dialer>),
    group: ConversationId,
    mut script: Script,
    mut cues: mpsc::Receiver<Cue>,
) -> Result<Seen, LoadError> {
    let turn = ticket.turn().await?;
    let mut app = App::new(&speaker, dialer)?;
    app.until("the group in the list", |app| app.is_synced() && !app.list().is_empty()).await?;
    app.open(group)?;
    let others = script.keys().filter(|account| **account != speaker.account);
    app.command(Command::Watch(others.copied().take(limits::WATCHED_ACCOUNTS).collect()))?;
    app.until("presence", |app| app.core().presence().iter().next().is_some()).await?;
    drop(turn);
    let start = app.during(ticket.meet()).await?;
    let mut times = Vec::new();
    let mut left = script.values().map(VecDeque::len).sum::<usize>();
    let wrong = || LoadError::App("a message is missing, doubled or changed".to_owned());
    while left > 0 {
        tokio::select! {
            Some(cue) = cues.recv() => match cue {
                Cue::Type => app.start_typing()?,
                Cue::Post(text) => app.post(&text)?,
            },
            stepped = app.step() => stepped?,
        }
        while let Some(message) = app.next_message()? {
            let next = script.get_mut(&message.author).and_then(VecDeque::pop_front);
            let (due, _) = next.filter(|(_, text)| message.body == text.as_bytes()).ok_or_else(wrong)?;
            if message.author != speaker.account {
                times.push(start.elapsed().saturating_sub(due));
            }
            left -= 1;
        }
    }
    app.during(ticket.meet()).await?;
    if app.next_message()?.is_some() {
        return Err(wrong());
    }
    Ok(Seen { times, reconnects: app.core().stats().reconnects })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_messages_of_a_log_are_used() {
        let text = "=== carol has joined\r\n[09:00] <al> a > b\r\n[09:00]  * bo waves\r\n[09:01] <bo> \r\n\
                    [09:01] <bo> yes\r\n[09:02] <al> bye\r\n[09:03] <carol> too late\r\n";
        let lines = [(0, "a > b"), (1, "yes"), (0, "bye")].map(|(speaker, text)| (speaker, text.to_owned()));
        assert_eq!(parse(text, 3), Log { speakers: 2, lines: lines.into() });
    }
}
