//! Waits until all clients have all messages, and passes their logs to the `Judge` in `verify`.

use rove_client::ids::Seq;
use rove_client::registry::EventKind;
use rove_client::{Conversation, StoredEvent};
use tokio::task::JoinSet;

use super::people::Group;
use super::plan::{FilePlan, Plan};
use super::post::{FileResults, LineResult};
use super::progress::Progress;
use super::verify::{Held, Judge, PostedLine, Verdict};
use crate::cli::common::error::Failure;

/// Events per read from a store.
const PAGE: usize = 512;

/// Returns the highest seq of a conversation that a client or an acknowledgement has reported.
pub fn head(group: &Group, results: &FileResults) -> Seq {
    let acknowledged = results.lines.iter().filter_map(|result| match result {
        LineResult::Posted { at, .. } => Some(at.seq),
        _ => None,
    });
    let known = group.members.iter().map(|member| member.conversation.head());
    acknowledged.chain(known).max().unwrap_or_default()
}

/// Waits until all members of all conversations have all events. Returns true if this failed: there
/// was no progress for too long, or a client was closed.
pub async fn wait_for_delivery(groups: &[Group], results: &[FileResults], progress: &Progress) -> bool {
    let mut jobs = JoinSet::new();
    let mut missing = 0_u64;
    for (group, results) in groups.iter().zip(results) {
        let head = head(group, results);
        for member in &group.members {
            missing += head.0.saturating_sub(member.conversation.cursor().0);
            jobs.spawn(arrive(member.conversation.clone(), head, progress.clone()));
        }
    }
    progress.stage("delivering", usize::try_from(missing).unwrap_or(usize::MAX));
    loop {
        tokio::select! {
            done = jobs.join_next() => match done {
                None => return false,
                Some(Ok(true)) => {}
                // The client is closed, so the events will never arrive.
                Some(Ok(false) | Err(_)) => return true,
            },
            () = progress.stalled() => {
                jobs.shutdown().await;
                return true;
            }
        }
    }
}

/// Waits until one member has all events up to `head`. Returns false if the client was closed.
async fn arrive(conversation: Conversation, head: Seq, progress: Progress) -> bool {
    let mut updates = conversation.updates();
    let mut before = conversation.cursor();
    while before < head {
        if updates.changed().await.is_err() {
            return false;
        }
        let now = conversation.cursor();
        progress.step(now.0.saturating_sub(before.0));
        before = now;
    }
    true
}

/// Returns a verdict for each file. Fails if a store cannot be read.
pub async fn judge(plan: &Plan, groups: &[Group], results: &[FileResults]) -> Result<Vec<Verdict>, Failure> {
    let mut verdicts = Vec::new();
    for ((file, group), results) in plan.files.iter().zip(groups).zip(results) {
        let mut judge = Judge::new(group.from, head(group, results), posted(file, group, results));
        for member in &group.members {
            let log = log(&member.conversation).await?;
            judge.client(&plan.nicks[member.nick], &log);
        }
        verdicts.push(judge.finish());
    }
    Ok(verdicts)
}

/// Combines the lines of a file with their acknowledgements.
fn posted(file: &FilePlan, group: &Group, results: &FileResults) -> Vec<PostedLine> {
    let lines = file.lines.iter().zip(&results.lines);
    lines
        .map(|((nick, line), result)| PostedLine {
            number: line.number,
            author: group.member(*nick).map(|member| member.account).unwrap_or_default(),
            body: line.text.clone().into_bytes(),
            acknowledged: match result {
                LineResult::Posted { at, .. } => Some(*at),
                LineResult::Unanswered | LineResult::Refused(_) => None,
            },
        })
        .collect()
}

/// Returns all events of a conversation, in the order of the client's store.
async fn log(conversation: &Conversation) -> Result<Vec<Held>, Failure> {
    let mut log = Vec::new();
    let mut after = Seq(0);
    loop {
        let page = conversation.events_after(after, PAGE).await?;
        let Some(last) = page.last().map(|event| event.seq) else { return Ok(log) };
        log.extend(page.iter().map(held));
        if last <= after {
            // The store does not advance, so this loop would never end. The judge finds the fault.
            return Ok(log);
        }
        after = last;
    }
}

fn held(stored: &StoredEvent) -> Held {
    Held {
        seq: stored.event.seq,
        message_id: stored.event.message_id,
        author: stored.event.author,
        message: stored.event.kind == EventKind::Message,
        body: stored.event.body.to_vec(),
    }
}
