//! The load of `rove-bench pairs` in XMPP: two people take turns in a conversation.
//!
//! With markers, the clients do what Rove's clients do:
//!
//! - A person types before each message: a chat state (XEP-0085). The message itself ends it.
//! - The other one marks the message as read: a chat marker (XEP-0333). As in Rove, a client sends
//!   at most one marker in 300 ms, and it covers all messages before it.
//!
//! Without markers, they send only the messages.

use std::pin::pin;
use std::time::{Duration, Instant};

use anyhow::{Context as _, Result, bail, ensure};
use bytes::BytesMut;
use futures::future::try_join_all;
use rove_benches::load::Pace;
use rove_benches::{Histogram, Report, Schedule, Span};
use tokio::time::{sleep_until, timeout};

use crate::link::{Wire, find, message, number};
use crate::tls::Stream;
use crate::work::{self, Plan};

/// The interval of the marks of Rove's client core.
const MARK_EVERY: Duration = Duration::from_millis(300);
const MARKERS: &str = "xmlns='urn:xmpp:chat-markers:0'";
const STATES: &str = "xmlns='http://jabber.org/protocol/chatstates'";

pub(crate) struct Person {
    wire: Wire<Stream, ()>,
    /// The address of the other person's session.
    to: String,
    has_markers: bool,
    /// The numbers of the last message received, and of the last one marked.
    received: u64,
    marked: u64,
    next_mark: Instant,
    /// The number of the last own message that the other person has marked.
    receipt: u64,
    typing_notices: u64,
}

#[derive(Debug, PartialEq, Eq)]
enum Stanza {
    Text(u64),
    Marker(u64),
    Typing,
}

impl Person {
    /// Takes a session that has logged in, and tells the other person that it is online.
    pub(crate) fn new(mut wire: Wire<Stream, ()>, to: String, has_markers: bool) -> Self {
        wire.queue(format!("<presence to='{to}'/>").as_bytes());
        Self { wire, to, has_markers, received: 0, marked: 0, next_mark: Instant::now(), receipt: 0, typing_notices: 0 }
    }

    fn start_typing(&mut self) {
        if self.has_markers {
            self.send("", &format!("<composing {STATES}/>"));
        }
    }

    fn post(&mut self, number: u64) {
        let more = if self.has_markers { format!("<active {STATES}/><markable {MARKERS}/>") } else { String::new() };
        let text = String::from_utf8_lossy(&message(number)).into_owned();
        self.send(&format!(" id='{number}'"), &format!("<body>{text}</body>{more}"));
    }

    fn send(&mut self, attributes: &str, content: &str) {
        self.wire.queue(format!("<message type='chat' to='{}'{attributes}>{content}</message>", self.to).as_bytes());
    }

    /// Sends what is queued, and handles the next stanza or a marker that is due. Cancelling this
    /// loses nothing.
    async fn step(&mut self) -> Result<()> {
        tokio::select! {
            stanza = self.wire.ask(b"", next_stanza) => match stanza? {
                Stanza::Text(number) => {
                    // The first person posts the odd numbers, and the second one the even numbers.
                    let is_next = if self.received == 0 { number <= 2 } else { number == self.received + 2 };
                    ensure!(is_next, "message {number} has arrived after {}", self.received);
                    self.received = number;
                }
                Stanza::Marker(number) => self.receipt = number,
                Stanza::Typing => self.typing_notices += 1,
            },
            () = sleep_until(self.next_mark.into()), if self.has_markers && self.marked < self.received => {}
        }
        if self.has_markers && self.marked < self.received && self.next_mark <= Instant::now() {
            (self.marked, self.next_mark) = (self.received, Instant::now() + MARK_EVERY);
            self.send("", &format!("<displayed {MARKERS} id='{}'/>", self.marked));
        }
        Ok(())
    }
}

/// Removes the input up to the end of the next message.
fn next_stanza(input: &mut BytesMut) -> Result<Option<Stanza>> {
    let Some(end) = find(input, b"</message>") else { return Ok(None) };
    let stanza = input.split_to(end + "</message>".len());
    let after = |word: &str| find(&stanza, word.as_bytes()).map(|at| &stanza[at + word.len()..]);
    if after("type='error'").is_some() {
        bail!("ejabberd: {}", String::from_utf8_lossy(&stanza));
    }
    if let Some(body) = after("<body>") {
        return Ok(Some(Stanza::Text(number(body).context("a message without a number")?)));
    }
    let Some(marker) = after("<displayed") else { return Ok(Some(Stanza::Typing)) };
    let id = std::str::from_utf8(marker)?.split_once("id='").and_then(|(_, rest)| rest.split_once('\''));
    Ok(Some(Stanza::Marker(id.context("a marker without an id")?.0.parse()?)))
}

async fn step([first, second]: &mut [Person; 2]) -> Result<()> {
    tokio::select! {
        stepped = first.step() => stepped,
        stepped = second.step() => stepped,
    }
}

/// Lets the pairs talk: with `rate` messages a second in all, or else as fast as possible.
pub(crate) async fn measure(
    plan: &Plan,
    what: &str,
    pairs: Vec<[Person; 2]>,
    rate: Option<u32>,
    servers: &[u32],
) -> Result<Report> {
    let start = Instant::now();
    let count = pairs.len() as u64;
    let span = plan.span(start);
    let mut talks = Vec::new();
    for (part, pair) in (0..).zip(pairs) {
        let pace = match rate.map(f64::from) {
            None => Pace::Full { until: span.until() },
            Some(rate) => {
                let times = rove_benches::Plan::share(start, rate, span.count_from(start, rate), part, count)?;
                Pace::Due(Schedule::of(times)?)
            }
        };
        talks.push(talk(pair, pace, span));
    }
    let all = async { tokio::try_join!(try_join_all(talks), work::metered(span, servers)) };
    let limit = plan.warm_up + plan.seconds + work::TIMEOUT;
    let (results, usage) = timeout(limit, all).await.context("messages or markers did not arrive in time")??;
    let mut times = Histogram::new();
    let mut arrived = 0;
    for result in &results {
        times.add(&result.0);
        arrived += result.1;
    }
    ensure!(arrived > 0, "no message was delivered");
    Ok(work::with_usage(Report::new("pairs", what), &usage, arrived, servers.len())
        .number("messages/s", "per_second", span.per_second(arrived))
        .times("post → shown", "delivered", &times)
        .config("pairs", count)
        .config("rate", rate))
}

/// Returns the times of the measured messages, and the number of those that arrived in the span.
async fn talk(mut pair: [Person; 2], mut pace: Pace, span: Span) -> Result<(Histogram, u64)> {
    let mut times = Histogram::new();
    let mut arrived = 0;
    for (number, speaker) in (1..).zip([0, 1].into_iter().cycle()) {
        pair[speaker].start_typing();
        let Some(due) = during(&mut pair, pace.next()).await? else { break };
        pair[speaker].post(number);
        while pair[1 - speaker].received < number {
            step(&mut pair).await?;
        }
        let now = Instant::now();
        arrived += u64::from(span.contains(now));
        times.extend(span.contains(due).then(|| now.saturating_duration_since(due)));
    }
    // Closing the connections earlier would be part of the measurement.
    during(&mut pair, sleep_until(span.until().into())).await?;
    let lacks = |one: &Person, other: &Person| one.has_markers && one.receipt < other.received;
    while lacks(&pair[0], &pair[1]) || lacks(&pair[1], &pair[0]) {
        step(&mut pair).await?;
    }
    let has_seen_typing = |one: &Person| !one.has_markers || one.received == 0 || one.typing_notices > 0;
    ensure!(pair.iter().all(has_seen_typing), "no chat state has arrived");
    Ok((times, arrived))
}

async fn during<T>(pair: &mut [Person; 2], work: impl Future<Output = T>) -> Result<T> {
    let mut work = pin!(work);
    loop {
        tokio::select! {
            biased;
            done = &mut work => return Ok(done),
            stepped = step(pair) => stepped?,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn texts_markers_and_chat_states_are_told_apart() {
        let text = String::from_utf8_lossy(&message(11)).into_owned();
        let stanzas = format!(
            "<presence/><message><composing {STATES}/></message><message id='11'><body>{text}</body></message>\
             <message id='x'><displayed id='10' {MARKERS}/></message><message type='error'></message>"
        );
        let mut input = BytesMut::from(stanzas.as_bytes());
        for expected in [Stanza::Typing, Stanza::Text(11), Stanza::Marker(10)] {
            assert_eq!(next_stanza(&mut input).unwrap(), Some(expected));
        }
        assert!(next_stanza(&mut input).is_err());
    }
}
