//! Posts and pieces over HTTP, as fast as the nodes answer. Each conversation has one request in
//! progress, and each request has one post or one piece.

use std::time::Instant;

use futures::future::try_join_all;
use rove_benches::load::backend::Backend;
use rove_benches::load::{LoadError, Service};
use rove_benches::{Histogram, Report, Span, sample};
use serde_json::json;
use tokio::task::JoinSet;

use super::Args;
use super::streams::{PIECE, PIECES};
use crate::run;

/// Conversations that share a connection of the backend: fewer than its limit of requests.
const PER_CONNECTION: usize = 16;

#[derive(Clone, Copy)]
pub(super) enum Sent {
    Posts,
    Pieces,
}

pub(super) async fn measure(service: &Service, args: &Args, sent: Sent, report: Report) -> Result<Report, LoadError> {
    let first = Backend::create(service).await?;
    let numbers: Vec<usize> = (0..usize::from(args.sessions)).collect();
    first.put_user(0).await?;
    for number in &numbers {
        first.put_conversation(*number, &[0]).await?;
    }
    let backends = try_join_all(numbers.chunks(PER_CONNECTION).map(|_| first.another(service))).await?;
    let span = args.times.span(Instant::now());
    let mut tasks = JoinSet::new();
    for (backend, numbers) in backends.into_iter().zip(numbers.chunks(PER_CONNECTION).map(<[_]>::to_vec)) {
        tasks
            .spawn(async move { try_join_all(numbers.iter().map(|number| send(&backend, *number, sent, span))).await });
    }
    let (usage, times) = run::measure(&service.pids(), span, "sending requests", tasks).await?;
    let times: Histogram = times.iter().flatten().sum();
    if times.is_empty() {
        return Err(LoadError::Nothing("no request was answered in time"));
    }
    let what = match sent {
        Sent::Posts => "posts",
        Sent::Pieces => "pieces",
    };
    Ok(report
        .number(format!("HTTP {what}/s"), &format!("http_{what}_per_second"), span.per_second(times.count()))
        .times("answered after", &format!("http_{what}_answered"), &times)
        .number("server CPU s per 100,000", &format!("http_{what}_cpu"), usage.cpu_per_100k(times.count())))
}

/// Sends requests to one conversation until the span ends. Returns the times of those in it.
async fn send(backend: &Backend, number: usize, sent: Sent, span: Span) -> Result<Histogram, LoadError> {
    let mut times = Histogram::new();
    let mut count = 0;
    while Instant::now() < span.until() {
        let began = Instant::now();
        match sent {
            Sent::Posts => post(backend, number, count).await?,
            Sent::Pieces => piece(backend, number, count).await?,
        }
        if span.contains(Instant::now()) {
            times.record(began.elapsed());
        }
        count += 1;
    }
    Ok(times)
}

async fn post(backend: &Backend, number: usize, count: u32) -> Result<(), LoadError> {
    let answer = backend.post(number, &sample::numbered(count.into())).await?;
    // The conversation begins with notices of its own.
    if answer["seq"].as_u64() > Some(count.into()) {
        Ok(())
    } else {
        Err(LoadError::Lost(format!("post {count} is answered with {answer}")))
    }
}

/// Sends the next piece. The last one of a message also posts it.
async fn piece(backend: &Backend, number: usize, count: u32) -> Result<(), LoadError> {
    let offset = (count % PIECES) as usize * PIECE.len();
    let piece = json!({ "offset": offset, "text": PIECE, "done": (count + 1).is_multiple_of(PIECES) });
    let answer = backend.stream(number, count / PIECES, &piece).await?;
    if answer["offset"] == offset + PIECE.len() {
        Ok(())
    } else {
        Err(LoadError::Lost(format!("the piece at {offset} is answered with {answer}")))
    }
}
