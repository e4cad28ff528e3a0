//! Connections to the measured systems. Messages have numbers, and are reported as acknowledged or
//! delivered.
//!
//! The load runs on the cores of the servers that it measures, so it must cost little. A [`Codec`]
//! converts between numbers and the bytes of a protocol. A [`Wire`] writes everything that is
//! queued with one call. `work.rs` uses only [`Link`], so that the work is the same for all
//! systems.

use std::collections::VecDeque;
use std::future::poll_fn;
use std::pin::Pin;
use std::task::{Context, Poll};
use std::time::Instant;

use anyhow::{Result, bail};
use bytes::{Buf as _, BytesMut};
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};

/// Bytes of a message, for all systems.
pub(crate) const MESSAGE: usize = 200;

/// Hexadecimal digits of a message's number, at its beginning.
const DIGITS: usize = 16;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Event {
    /// The sender has received an acknowledgement.
    Acknowledged(u64),
    /// The receiver has the message.
    Delivered(u64),
    /// The server has rejected the message.
    Refused(u64),
}

/// Sends messages, and reports their arrival.
pub(crate) trait Link {
    /// Queues a message. The next [`Link::next`] sends it.
    fn send(&mut self, number: u64) -> Result<()>;

    /// Waits for the next event. Cancelling this loses nothing.
    async fn next(&mut self) -> Result<Event>;
}

/// The part of a protocol that the measured work needs.
pub(crate) trait Codec {
    fn encode(&mut self, number: u64, out: &mut Vec<u8>);

    /// Removes the bytes up to the next event from `input`, or returns `None` if the event is
    /// incomplete. Appends answers that the protocol requires to `out`.
    fn decode(&mut self, input: &mut BytesMut, out: &mut Vec<u8>) -> Result<Option<Event>>;
}

/// A byte stream with its protocol.
#[derive(Debug)]
pub(crate) struct Wire<S, C> {
    stream: S,
    codec: C,
    input: BytesMut,
    output: Vec<u8>,
    /// Bytes of `output` that are already written.
    written: usize,
    /// Whether the TLS layer has sent everything that was written.
    flushed: bool,
}

/// The most bytes of one read: several messages.
const READ: usize = 16 * 1_024;

impl<S: AsyncRead + AsyncWrite + Unpin, C> Wire<S, C> {
    pub(crate) fn new(stream: S, codec: C) -> Self {
        Self { stream, codec, input: BytesMut::new(), output: Vec::new(), written: 0, flushed: true }
    }

    /// Continues the same stream with another protocol, for example after the login.
    pub(crate) fn with<D>(self, codec: D) -> Wire<S, D> {
        let Self { stream, input, output, written, flushed, .. } = self;
        Wire { stream, codec, input, output, written, flushed }
    }

    /// Queues bytes. The next [`Wire::ask`] sends them.
    pub(crate) fn queue(&mut self, bytes: &[u8]) {
        self.output.extend_from_slice(bytes);
    }

    /// Sends a request that is not measured, and waits until `answer` finds its result in the
    /// input.
    pub(crate) async fn ask<T>(
        &mut self,
        request: &[u8],
        mut answer: impl FnMut(&mut BytesMut) -> Result<Option<T>>,
    ) -> Result<T> {
        self.queue(request);
        loop {
            if let Some(found) = answer(&mut self.input)? {
                return Ok(found);
            }
            self.io().await?;
        }
    }

    /// Writes what is queued, and reads. Returns once something has arrived.
    async fn io(&mut self) -> Result<()> {
        poll_fn(|context| {
            self.poll_write(context)?;
            self.poll_read(context)
        })
        .await
    }

    fn poll_write(&mut self, context: &mut Context<'_>) -> Result<()> {
        while self.written < self.output.len() {
            match Pin::new(&mut self.stream).poll_write(context, &self.output[self.written..])? {
                Poll::Ready(0) => bail!("the connection accepts no more bytes"),
                Poll::Ready(count) => self.written += count,
                Poll::Pending => return Ok(()),
            }
            self.flushed = false;
        }
        self.output.clear();
        self.written = 0;
        if !self.flushed {
            self.flushed = Pin::new(&mut self.stream).poll_flush(context)?.is_ready();
        }
        Ok(())
    }

    fn poll_read(&mut self, context: &mut Context<'_>) -> Poll<Result<()>> {
        let filled = self.input.len();
        self.input.resize(filled + READ, 0);
        let mut room = ReadBuf::new(&mut self.input[filled..]);
        let outcome = Pin::new(&mut self.stream).poll_read(context, &mut room);
        let count = room.filled().len();
        self.input.truncate(filled + count);
        match outcome {
            Poll::Pending => Poll::Pending,
            Poll::Ready(Err(error)) => Poll::Ready(Err(error.into())),
            Poll::Ready(Ok(())) if count == 0 => Poll::Ready(Err(anyhow::anyhow!("the server closed the connection"))),
            Poll::Ready(Ok(())) => Poll::Ready(Ok(())),
        }
    }
}

impl<S: AsyncRead + AsyncWrite + Unpin, C: Codec> Link for Wire<S, C> {
    fn send(&mut self, number: u64) -> Result<()> {
        self.codec.encode(number, &mut self.output);
        Ok(())
    }

    async fn next(&mut self) -> Result<Event> {
        loop {
            if let Some(event) = self.codec.decode(&mut self.input, &mut self.output)? {
                return Ok(event);
            }
            self.io().await?;
        }
    }
}

/// A sender and a receiver.
#[derive(Debug)]
pub(crate) struct Pair<A, B> {
    pub(crate) sender: A,
    pub(crate) receiver: B,
}

impl<A: Link, B: Link> Link for Pair<A, B> {
    fn send(&mut self, number: u64) -> Result<()> {
        self.sender.send(number)
    }

    async fn next(&mut self) -> Result<Event> {
        tokio::select! {
            event = self.sender.next() => event,
            event = self.receiver.next() => event,
        }
    }
}

/// Returns the message `number`. It is ASCII text, which every protocol can carry unchanged.
pub(crate) fn message(number: u64) -> [u8; MESSAGE] {
    let mut bytes = [b'.'; MESSAGE];
    for (place, byte) in bytes.iter_mut().take(DIGITS).enumerate() {
        let digit = (number >> (4 * (DIGITS - 1 - place))) & 0xf;
        *byte = b"0123456789abcdef"[usize::try_from(digit).unwrap_or(0)];
    }
    bytes
}

pub(crate) fn number(message: &[u8]) -> Option<u64> {
    let digits = std::str::from_utf8(message.get(..DIGITS)?).ok()?;
    u64::from_str_radix(digits, 16).ok()
}

/// Returns the position of `word` in `input`.
pub(crate) fn find(input: &[u8], word: &[u8]) -> Option<usize> {
    let first = *word.first()?;
    let mut from = 0;
    // Most bytes differ from the first one of `word`, which is a fast search.
    while let Some(place) = input.get(from..)?.iter().position(|byte| *byte == first) {
        from += place;
        if input[from..].starts_with(word) {
            return Some(from);
        }
        from += 1;
    }
    None
}

/// Removes a complete line from `input`. Returns it without its end.
pub(crate) fn line(input: &mut BytesMut) -> Option<BytesMut> {
    let end = input.windows(2).position(|two| two == b"\r\n")?;
    let line = input.split_to(end);
    input.advance(2);
    Some(line)
}

/// The time at which each unanswered message was sent or due. Numbers rise by one.
#[derive(Debug, Default)]
pub(crate) struct Pending {
    first: u64,
    times: VecDeque<Option<Instant>>,
}

impl Pending {
    pub(crate) fn push(&mut self, at: Instant) {
        self.times.push_back(Some(at));
    }

    /// Removes the time of a message. Returns `None` if it is already answered, or was never sent.
    pub(crate) fn take(&mut self, number: u64) -> Option<Instant> {
        let place = usize::try_from(number.checked_sub(self.first)?).ok()?;
        let at = self.times.get_mut(place)?.take();
        while let Some(None) = self.times.front() {
            self.times.pop_front();
            self.first += 1;
        }
        at
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_message_has_its_size_and_contains_its_number() {
        for of in [0, 1, 0xdead_beef, u64::MAX] {
            assert_eq!(message(of).len(), MESSAGE);
            assert_eq!(number(&message(of)), Some(of));
        }
        assert_eq!(number(b"short"), None);
        assert_eq!(number(b"not a number at all"), None);
    }

    #[test]
    fn only_complete_lines_are_returned() {
        let mut input = BytesMut::from(&b"one\r\ntwo\r"[..]);
        assert_eq!(line(&mut input).as_deref(), Some(&b"one"[..]));
        assert_eq!(line(&mut input), None);
        input.extend_from_slice(b"\n");
        assert_eq!(line(&mut input).as_deref(), Some(&b"two"[..]));
        assert!(input.is_empty());
    }

    #[test]
    fn each_message_is_answered_once_in_any_order() {
        let mut pending = Pending::default();
        let now = Instant::now();
        for _ in 0..3 {
            pending.push(now);
        }
        assert_eq!(pending.take(1), Some(now));
        assert_eq!(pending.take(1), None);
        assert_eq!(pending.take(0), Some(now));
        assert_eq!((pending.take(0), pending.take(7)), (None, None));
        assert_eq!(pending.take(2), Some(now));
        assert!(pending.times.is_empty());
    }
}
