//! Posts the lines of all nicks. Each nick keeps the order of the file.

use std::collections::BTreeMap;
use std::time::Duration;

use rove_client::registry::ErrorCode;
use rove_client::{Conversation, Error, Outcome, PostHandle};
use rove_protocol::limits;
use tokio::sync::mpsc;
use tokio::task::JoinSet;
use tokio::time::Instant;

use super::Speed;
use super::irc::Line;
use super::people::Group;
use super::plan::{FilePlan, Plan};
use super::progress::Progress;
use super::verify::Acknowledged;

/// The result of posting a line.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub enum LineResult {
    #[default]
    Unanswered,
    /// The line is in the log.
    Posted {
        at: Acknowledged,
        /// Time until the acknowledgement, in microseconds.
        took_us: u64,
    },
    Refused(ErrorCode),
}

#[derive(Debug, Clone, Default)]
pub struct FileResults {
    /// One for each line, in file order.
    pub lines: Vec<LineResult>,
    /// Why a nick stopped posting.
    pub errors: Vec<String>,
}

/// Posts all lines. Ends when each line has a result, or when there is no progress for too long.
pub async fn all(speed: Speed, plan: &Plan, groups: &[Group], progress: &Progress) -> Vec<FileResults> {
    progress.stage("posting", plan.lines());
    let mut files: Vec<FileResults> = plan
        .files
        .iter()
        .map(|file| FileResults { lines: vec![LineResult::Unanswered; file.lines.len()], errors: Vec::new() })
        .collect();
    // A full channel slows the nicks down.
    let (updates, mut results) = mpsc::channel(limits::UNANSWERED_POSTS);
    let mut tasks: JoinSet<()> = JoinSet::new();
    let start = Instant::now();
    let longest = longest_silence(plan, speed);
    for (file, (plan, group)) in plan.files.iter().zip(groups).enumerate() {
        let due = due(plan, speed);
        for (nick, lines) in by_nick(plan) {
            let Some(member) = group.member(nick) else { continue };
            let lines: Vec<ScheduledLine> = lines
                .into_iter()
                .map(|(index, line)| ScheduledLine {
                    index,
                    text: line.text.clone(),
                    due: due[index].map(|due| start + due),
                })
                .collect();
            let conversation = member.conversation.clone();
            let updates = updates.clone();
            tasks.spawn(post_lines(file, conversation, lines, updates));
        }
    }
    drop(updates);
    loop {
        tokio::select! {
            update = results.recv() => match update {
                None => break,
                Some(Update { file, outcome: Ok((index, result)) }) => {
                    files[file].lines[index] = result;
                    progress.step(1);
                }
                Some(Update { file, outcome: Err(error) }) => files[file].errors.push(error),
            },
            () = progress.stalled_after_pause(longest) => {
                if let Some(file) = files.first_mut() {
                    file.errors.push("gave up: the server has stopped acknowledging messages".to_owned());
                }
                break;
            }
        }
    }
    tasks.shutdown().await;
    files
}

/// The result of a line, or the reason why a nick stopped posting.
struct Update {
    file: usize,
    outcome: Result<(usize, LineResult), String>,
}

/// A line, and the time to post it. `None` posts it at once.
struct ScheduledLine {
    index: usize,
    text: String,
    due: Option<Instant>,
}

/// Returns the lines of each nick with their indexes, in file order.
fn by_nick(file: &FilePlan) -> BTreeMap<usize, Vec<(usize, &Line)>> {
    let mut lines: BTreeMap<usize, Vec<(usize, &Line)>> = BTreeMap::new();
    for (index, (nick, line)) in file.lines.iter().enumerate() {
        lines.entry(*nick).or_default().push((index, line));
    }
    lines
}

/// Returns when to post each line, counted from the start. The log has only minutes, so the lines
/// of a minute are spread over it.
fn due(file: &FilePlan, speed: Speed) -> Vec<Option<Duration>> {
    let Speed::Times(times) = speed else { return vec![None; file.lines.len()] };
    let first = file.lines.first().map_or(0, |(_, line)| line.minute);
    let mut in_minute: BTreeMap<u32, u32> = BTreeMap::new();
    for (_, line) in &file.lines {
        *in_minute.entry(line.minute).or_default() += 1;
    }
    let mut nth: BTreeMap<u32, u32> = BTreeMap::new();
    file.lines
        .iter()
        .map(|(_, line)| {
            let number = nth.entry(line.minute).or_default();
            let share = f64::from(*number) / f64::from(in_minute[&line.minute]);
            *number += 1;
            Some(Duration::from_secs_f64((f64::from(line.minute - first) + share) * 60.0 / times))
        })
        .collect()
}

/// Returns the longest planned pause. A slow replay is not stalled during this time.
fn longest_silence(plan: &Plan, speed: Speed) -> Duration {
    let mut all: Vec<Duration> = plan.files.iter().flat_map(|file| due(file, speed)).flatten().collect();
    all.sort_unstable();
    all.windows(2).map(|pair| pair[1].saturating_sub(pair[0])).max().unwrap_or_default()
}

/// Posts the lines of one nick in one conversation, in order, with many posts in flight.
async fn post_lines(file: usize, conversation: Conversation, lines: Vec<ScheduledLine>, results: mpsc::Sender<Update>) {
    // The server accepts this many unanswered posts from one writer. More would only wait in the
    // outbox.
    let (sent, mut unanswered) = mpsc::channel::<(usize, Instant, PostHandle)>(limits::UNANSWERED_POSTS);
    let report = |outcome| results.send(Update { file, outcome });
    let posting = async {
        for turn in lines {
            if let Some(due) = turn.due {
                tokio::time::sleep_until(due).await;
            }
            match post(&conversation, &turn.text).await {
                Ok(handle) => {
                    if sent.send((turn.index, Instant::now(), handle)).await.is_err() {
                        break;
                    }
                }
                Err(error) => {
                    // Stop here: later lines must not overtake the failed one.
                    let _ = report(Err(format!("could not post: {error}"))).await;
                    break;
                }
            }
        }
        drop(sent);
    };
    let listening = async {
        while let Some((index, start, handle)) = unanswered.recv().await {
            let result = match handle.outcome().await {
                Ok(Outcome::Posted { seq, message_id, .. }) => LineResult::Posted {
                    at: Acknowledged { seq, message_id },
                    took_us: u64::try_from(start.elapsed().as_micros()).unwrap_or(u64::MAX),
                },
                Ok(Outcome::Refused(code)) => LineResult::Refused(code),
                Err(error) => {
                    let _ = report(Err(format!("no acknowledgement: {error}"))).await;
                    continue;
                }
            };
            if report(Ok((index, result))).await.is_err() {
                break;
            }
        }
    };
    tokio::join!(posting, listening);
}

/// Queues a post. Waits while the outbox is full.
async fn post(conversation: &Conversation, text: &str) -> Result<PostHandle, Error> {
    let mut updates = conversation.updates();
    loop {
        updates.borrow_and_update();
        match conversation.post(text).await {
            Err(Error::OutboxFull { .. }) => {
                if updates.changed().await.is_err() {
                    return Err(Error::Closed(ErrorCode::None));
                }
            }
            outcome => return outcome,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cli::replay::irc;

    fn file(text: &str) -> FilePlan {
        let transcript = irc::parse(text.as_bytes()).unwrap();
        FilePlan {
            path: "x".into(),
            title: "x".into(),
            members: vec![0],
            lines: transcript.lines.into_iter().map(|line| (0, line)).collect(),
            counts: transcript.counts,
            faults: transcript.faults,
        }
    }

    #[test]
    fn the_lines_of_a_minute_are_spread_over_it() {
        let file = file("[23:59] <a> 1\n[23:59] <a> 2\n[00:01] <a> 3\n");
        let seconds = |speed| -> Vec<u64> { due(&file, speed).into_iter().map(|due| due.unwrap().as_secs()).collect() };
        assert_eq!(seconds(Speed::Times(1.0)), [0, 30, 120]);
        assert_eq!(seconds(Speed::Times(60.0)), [0, 0, 2]);
        assert!(due(&file, Speed::Max).iter().all(Option::is_none));
        let plan = Plan { files: vec![file], ..Plan::default() };
        assert_eq!(longest_silence(&plan, Speed::Times(1.0)), Duration::from_secs(90));
        assert_eq!(longest_silence(&plan, Speed::Max), Duration::ZERO);
    }

    #[test]
    fn every_nick_keeps_its_order() {
        let mut file = file("<a> 1\n<a> 2\n<a> 3\n<a> 4\n");
        file.lines[1].0 = 1;
        file.lines[3].0 = 1;
        let lines = by_nick(&file);
        let indices = |nick: usize| lines[&nick].iter().map(|(index, _)| *index).collect::<Vec<_>>();
        assert_eq!((indices(0), indices(1)), (vec![0, 2], vec![1, 3]));
    }
}
