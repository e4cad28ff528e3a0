//! Streamed messages of 2 kB in 200 pieces, at 20 pieces a second. Each has one reader.
//!
//! The backend has one request in progress for each message, as the guide says. The pieces that
//! become due meanwhile share the next request.

use std::time::Duration;

use futures::future::{try_join, try_join_all};
use rove_benches::load::backend::Backend;
use rove_benches::load::error::io;
use rove_benches::load::{Conversation, LoadError, Service, Session, Tally};
use rove_benches::{Histogram, Report};
use rove_protocol::ids::WriterId;
use rove_protocol::message::{ConversationDown, Message as _, WatchStreamed};
use rove_protocol::transport::SendStream as _;
use serde_json::json;
use tokio::time::{Instant, sleep_until};

use super::Args;
use crate::run;

pub(super) const PIECE: &str = "ten bytes ";
pub(super) const PIECES: u32 = 200;
const EVERY: Duration = Duration::from_millis(50);
/// Streams that share a connection of the backend: fewer than its limit of requests.
const PER_CONNECTION: usize = 25;
/// Conversations that one reader has open at most: fewer than a session's limit of streams.
const PER_SESSION: usize = 16;
/// The size of the UDP and IPv4 headers of a datagram.
const HEADERS: u64 = 28;

pub(super) async fn measure(service: &Service, args: &Args, report: Report) -> Result<Report, LoadError> {
    let backend = Backend::create(service).await?;
    let streams = usize::from(args.streams);
    let users = usize::from(args.sessions).clamp(streams.div_ceil(PER_SESSION), streams);
    let dialers = run::dialers(service)?;
    let tally = Tally::default();
    let mut sessions = Vec::new();
    for user in 0..=users {
        backend.put_user(user).await?;
        let dialer = &dialers[user % dialers.len()];
        if user == users {
            dialer.count_in(&tally);
        }
        sessions.push(dialer.session(&backend.log_in(user).await?).await?);
    }

    let alone = watch(&backend, streams, users, &sessions[users]).await?;
    let received = || tally.bytes().1 + HEADERS * tally.datagrams().1;
    let before = received();
    stream(&backend, streams, alone, Instant::now()).await?;
    let bytes = received() - before;

    let mut readers = Vec::new();
    for number in 0..streams {
        readers.push(watch(&backend, number, number % users, &sessions[number % users]).await?);
    }
    run::beat(&mut sessions);
    let backends = try_join_all((0..streams.div_ceil(PER_CONNECTION)).map(|_| backend.another(service))).await?;
    let meter = service.meter()?;
    let start = Instant::now();
    let all = readers.into_iter().enumerate().map(|(number, reader)| {
        let phase = EVERY.mul_f64(number as f64 / streams as f64);
        stream(&backends[number / PER_CONNECTION], number, reader, start + phase)
    });
    let mut delays = Histogram::new();
    let mut requests = 0;
    for message in try_join_all(all).await? {
        delays.add(&message.delays);
        requests += message.requests;
    }
    let usage = meter.stop().map_err(io("measuring the servers"))?;
    Ok(report
        .count("bytes to a reader", "streamed_reader_bytes", bytes)
        .number("pieces/s", "pieces_per_second", delays.count() as f64 / usage.elapsed.as_secs_f64())
        .number("requests/s", "piece_requests_per_second", f64::from(requests) / usage.elapsed.as_secs_f64())
        .times("delay of a piece", "piece_delay", &delays)
        .number("server CPU s per 100,000 pieces", "piece_cpu", usage.cpu_per_100k(delays.count()))
        .config("streams", args.streams))
}

/// Creates a conversation, in which a user waits for streamed messages.
async fn watch(backend: &Backend, number: usize, user: usize, session: &Session) -> Result<Conversation, LoadError> {
    let id = backend.put_conversation(number, &[user]).await?;
    let mut reader = session.open(id, WriterId(run::name(1))).await?;
    reader.stream.send.write(WatchStreamed::new(true).to_frame().into()).await?;
    Ok(reader)
}

struct StreamResult {
    /// From the planned sending of each piece to its arrival.
    delays: Histogram,
    requests: u32,
}

async fn stream(
    backend: &Backend,
    number: usize,
    mut reader: Conversation,
    start: Instant,
) -> Result<StreamResult, LoadError> {
    let writing = async {
        let mut sent = 0;
        let mut requests = 0;
        while sent < PIECES {
            sleep_until(start + EVERY * sent).await;
            let now = Instant::now();
            let next = (sent..PIECES).find(|index| start + EVERY * *index > now).unwrap_or(PIECES);
            let text = PIECE.repeat((next - sent) as usize);
            backend.stream(number, 0, &json!({ "offset": sent as usize * PIECE.len(), "text": text })).await?;
            sent = next;
            requests += 1;
        }
        Ok(requests)
    };
    let reading = async {
        let mut delays = Histogram::new();
        let mut arrived = 0;
        while arrived < PIECES {
            let down = reader.stream.next(ConversationDown::decode, "the conversation").await?;
            let ConversationDown::StreamedText(next) = down else { continue };
            let count = next.text.len() / PIECE.len();
            if next.offset as usize != arrived as usize * PIECE.len() || next.text != PIECE.repeat(count) {
                return Err(LoadError::Lost(format!("{next:?} follows piece {arrived}")));
            }
            for _ in 0..count {
                delays.record((start + EVERY * arrived).elapsed());
                arrived += 1;
            }
        }
        Ok(delays)
    };
    let (requests, delays) = try_join(writing, reading).await?;
    backend.stream(number, 0, &json!({ "done": true })).await?;
    while !matches!(
        reader.stream.next(ConversationDown::decode, "the conversation").await?,
        ConversationDown::Event(event) if event.body.len() == PIECES as usize * PIECE.len()
    ) {}
    Ok(StreamResult { delays, requests })
}
