//! The HTTPS server of a backend. It counts the events of webhooks.

use std::collections::HashMap;
use std::io;
use std::net::SocketAddr;
use std::path::Path;
use std::time::{Duration, Instant, SystemTime};

use serde_json::{Value, json};
use tempfile::NamedTempFile;
use tokio::io::{AsyncBufReadExt as _, AsyncReadExt as _, AsyncWriteExt as _, BufReader};
use tokio::net::TcpStream;
use tokio::sync::watch;
use tokio::task::JoinSet;
use tokio_rustls::TlsAcceptor;

use super::error::LoadError;
use super::https::Https;
use crate::{Histogram, Progress, Span};

/// Time limit for the next batch while events are missing. It allows an election and some retries.
const TIMEOUT: Duration = Duration::from_secs(60);

/// The response of the receiver to a webhook.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Answer {
    Accept,
    Fail,
    /// Waits until another answer is set.
    Hold,
}

/// The calls that have arrived. A repeated event counts once.
#[derive(Debug, Clone, Default)]
pub struct Received {
    pub messages: u64,
    /// The time from a message's timestamp to its arrival, for the arrivals in the span.
    pub delays: Histogram,
    span: Option<Span>,
    /// The last seq of each conversation.
    heads: HashMap<String, u64>,
    error: Option<String>,
}

/// A running receiver. Dropping it stops it.
#[derive(Debug)]
pub struct Receiver {
    address: SocketAddr,
    certificate: NamedTempFile,
    push_key: NamedTempFile,
    answer: watch::Sender<Answer>,
    received: watch::Sender<Received>,
    _server: JoinSet<()>,
}

impl Receiver {
    /// Starts a receiver. The files that the nodes need are temporary ones in `dir`.
    pub async fn start(dir: &Path) -> io::Result<Self> {
        let Https { listener, address, acceptor, certificate } = Https::listen(dir).await?;
        let push_key = NamedTempFile::new_in(dir)?;
        std::fs::write(&push_key, rcgen::KeyPair::generate().map_err(io::Error::other)?.serialize_pem())?;
        let answer = watch::Sender::new(Answer::Accept);
        let received = watch::Sender::new(Received::default());
        let answers = answer.subscribe();
        let tally = received.clone();
        let mut server = JoinSet::new();
        server.spawn(async move {
            let mut connections = JoinSet::new();
            while let Ok((stream, _)) = listener.accept().await {
                // A node repeats the call of a connection that has failed.
                while connections.try_join_next().is_some() {}
                connections.spawn(serve(acceptor.clone(), stream, answers.clone(), tally.clone()));
            }
        });
        Ok(Self { address, certificate, push_key, answer, received, _server: server })
    }

    /// Returns the line of configuration with which a node may call this receiver.
    pub fn keys(&self) -> String {
        // A string of JSON is also one of TOML.
        let [ca, key] = [&self.certificate, &self.push_key].map(|file| json!(file.path().to_string_lossy()));
        let webhook = format!("{{ enabled = true, ports = [{}], ca_file = {ca} }}", self.address.port());
        format!("push = {{ key_file = {key}, allow = [\"{}\"], webhook = {webhook} }}", self.address.ip())
    }

    pub fn url(&self) -> String {
        format!("https://{}/events", self.address)
    }

    pub fn set_answer(&self, answer: Answer) {
        self.answer.send_replace(answer);
    }

    pub fn measure_in(&self, span: Span) {
        self.received.send_modify(|received| received.span = Some(span));
    }

    pub fn received(&self) -> Received {
        self.received.borrow().clone()
    }

    /// Waits until this number of messages has arrived in all.
    ///
    /// # Errors
    /// Fails if an event is missing or out of order.
    pub async fn wait_for(&self, messages: u64) -> Result<(), LoadError> {
        let mut changes = self.received.subscribe();
        let mut progress = Progress::new("receiving webhooks");
        loop {
            let arrived = {
                let received = changes.borrow_and_update();
                received.error.clone().map_or(Ok(received.messages), |error| Err(LoadError::Server(error)))?
            };
            if arrived == messages {
                return Ok(());
            }
            progress.at(arrived, messages);
            if tokio::time::timeout(TIMEOUT, changes.changed()).await.is_err() {
                return Err(LoadError::Server(format!("webhooks have delivered {arrived} of {messages} messages")));
            }
        }
    }
}

impl Received {
    fn add(&mut self, batch: &Value) {
        let is_measured = self.span.is_some_and(|span| span.contains(Instant::now()));
        let now = SystemTime::UNIX_EPOCH.elapsed().unwrap_or_default();
        for event in batch["events"].as_array().into_iter().flatten() {
            let head = self.heads.entry(event["conversation_id"].to_string()).or_default();
            let [seq, time_ms] = ["seq", "time_ms"].map(|name| event[name].as_u64().unwrap_or_default());
            if seq > *head + 1 {
                self.error.get_or_insert_with(|| format!("a webhook has skipped events after seq {head}: {event}"));
            }
            if seq > *head && event["type"] == "message" {
                self.messages += 1;
                if is_measured {
                    self.delays.record(now.saturating_sub(Duration::from_millis(time_ms)));
                }
            }
            *head = seq.max(*head);
        }
    }
}

/// Answers the HTTP/1.1 requests of one connection.
async fn serve(
    acceptor: TlsAcceptor,
    stream: TcpStream,
    mut answer: watch::Receiver<Answer>,
    received: watch::Sender<Received>,
) -> io::Result<()> {
    stream.set_nodelay(true)?;
    let mut stream = BufReader::new(acceptor.accept(stream).await?);
    loop {
        let mut head = String::new();
        let mut body = Vec::new();
        while stream.read_line(&mut head).await? > "\r\n".len() {}
        let length = head.lines().find_map(|line| line.strip_prefix("content-length: ")?.parse::<u64>().ok());
        let Some(length) = length else { return Ok(()) };
        (&mut stream).take(length).read_to_end(&mut body).await?;
        let answer = *answer.wait_for(|answer| *answer != Answer::Hold).await.map_err(io::Error::other)?;
        let response = if answer == Answer::Fail {
            "HTTP/1.1 503 Service Unavailable\r\ncontent-length: 0\r\n\r\n"
        } else {
            let batch: Value = serde_json::from_slice(&body)?;
            received.send_modify(|received| received.add(&batch));
            "HTTP/1.1 204 No Content\r\n\r\n"
        };
        stream.write_all(response.as_bytes()).await?;
        stream.flush().await?;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_repeat_counts_once_and_a_gap_is_an_error() {
        let event = |seq: u64| json!({ "conversation_id": "a", "type": "message", "seq": seq });
        let mut received = Received::default();
        received.add(&json!({ "events": ([1, 2, 1, 2, 3].map(event)) }));
        assert_eq!((received.messages, &received.error), (3, &None));
        received.add(&json!({ "events": [event(5)] }));
        assert!(received.error.is_some());
    }
}
