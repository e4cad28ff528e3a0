//! The queue of one class of messages to one peer. It is limited in frames and bytes, and never
//! blocks the sender.

use std::collections::VecDeque;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use bytes::Bytes;
use parking_lot::Mutex;
use tokio::sync::Notify;

use super::registry::{self, StreamType};

/// A class of traffic. Each has its own stream and queue, so that bulk data never delays
/// heartbeats.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Class {
    /// Raft messages without entries.
    Urgent,
    /// Raft messages with entries.
    Append,
    /// Commands for leaders, and the leaders' acknowledgements.
    Forward,
    Presence,
}

impl Class {
    pub const ALL: [Self; 4] = [Self::Urgent, Self::Append, Self::Forward, Self::Presence];

    pub fn name(self) -> &'static str {
        match self {
            Self::Urgent => "urgent",
            Self::Append => "append",
            Self::Forward => "forward",
            Self::Presence => "presence",
        }
    }

    pub(super) fn stream(self) -> StreamType {
        match self {
            Self::Urgent => StreamType::URGENT,
            Self::Append => StreamType::APPEND,
            Self::Forward => StreamType::FORWARD,
            Self::Presence => StreamType::PRESENCE,
        }
    }

    pub(super) fn of_stream(stream: StreamType) -> Option<Self> {
        Self::ALL.into_iter().find(|class| class.stream() == stream)
    }

    /// Returns the priority in QUIC; streams of equal priority take turns. Control and calls have
    /// 2, snapshots -1.
    pub(super) fn priority(self) -> i32 {
        match self {
            Self::Urgent => 3,
            // Little data that is soon stale.
            Self::Presence => 1,
            Self::Append | Self::Forward => 0,
        }
    }

    pub(super) fn frame_limit(self) -> usize {
        match self {
            Self::Urgent => registry::URGENT_FRAME,
            Self::Append => registry::APPEND_FRAME,
            Self::Forward => registry::FORWARD_FRAME,
            Self::Presence => registry::PRESENCE_BYTES + registry::FRAME_OVERHEAD,
        }
    }

    fn queue_limit(self) -> (usize, usize) {
        match self {
            Self::Urgent => (registry::URGENT_QUEUE_FRAMES, registry::URGENT_QUEUE_BYTES),
            Self::Append => (registry::APPEND_QUEUE_FRAMES, registry::APPEND_QUEUE_BYTES),
            Self::Forward => (registry::FORWARD_QUEUE_FRAMES, registry::FORWARD_QUEUE_BYTES),
            Self::Presence => (registry::PRESENCE_QUEUE_FRAMES, registry::PRESENCE_QUEUE_BYTES),
        }
    }
}

/// Counts the traffic of one class with one peer since the node started.
#[derive(Debug, Default)]
pub(super) struct Counters {
    pub(super) sent_frames: AtomicU64,
    pub(super) sent_bytes: AtomicU64,
    pub(super) received_frames: AtomicU64,
    pub(super) received_bytes: AtomicU64,
    pub(super) dropped_frames: AtomicU64,
    pub(super) dropped_bytes: AtomicU64,
    pub(super) unlinked_frames: AtomicU64,
}

impl Counters {
    pub(super) fn add(counter: &AtomicU64, by: usize) {
        counter.fetch_add(by as u64, Ordering::Relaxed);
    }

    fn dropped(&self, bytes: usize) {
        Self::add(&self.dropped_frames, 1);
        Self::add(&self.dropped_bytes, bytes);
    }

    pub(super) fn status(&self, class: Class, queued: (usize, usize)) -> ClassStatus {
        let read = |counter: &AtomicU64| counter.load(Ordering::Relaxed);
        ClassStatus {
            class,
            queued_frames: queued.0,
            queued_bytes: queued.1,
            sent_frames: read(&self.sent_frames),
            sent_bytes: read(&self.sent_bytes),
            received_frames: read(&self.received_frames),
            received_bytes: read(&self.received_bytes),
            dropped_frames: read(&self.dropped_frames),
            dropped_bytes: read(&self.dropped_bytes),
            unlinked_frames: read(&self.unlinked_frames),
        }
    }
}

/// The traffic of one class with one peer. Totals count from the start of the node.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct ClassStatus {
    pub class: Class,
    pub queued_frames: usize,
    pub queued_bytes: usize,
    pub sent_frames: u64,
    pub sent_bytes: u64,
    pub received_frames: u64,
    pub received_bytes: u64,
    /// Frames dropped because the queue was full, or because the connection ended.
    pub dropped_frames: u64,
    pub dropped_bytes: u64,
    /// Messages that were not queued because there was no connection.
    pub unlinked_frames: u64,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Full;

#[derive(Debug, Default)]
struct Waiting {
    frames: VecDeque<Bytes>,
    bytes: usize,
}

#[derive(Debug)]
pub(super) struct Queue {
    class: Class,
    waiting: Mutex<Waiting>,
    filled: Notify,
    counters: Arc<Counters>,
}

impl Queue {
    pub(super) fn new(class: Class, counters: Arc<Counters>) -> Self {
        Self { class, waiting: Mutex::default(), filled: Notify::new(), counters }
    }

    /// Queues a frame. If the queue is full, the presence class drops its oldest frames; all others
    /// reject the new one.
    pub(super) fn push(&self, frame: Bytes) -> Result<(), Full> {
        let (most_frames, most_bytes) = self.class.queue_limit();
        let mut waiting = self.waiting.lock();
        let full = |waiting: &Waiting| waiting.frames.len() >= most_frames || waiting.bytes + frame.len() > most_bytes;
        while full(&waiting) {
            let oldest = if self.class == Class::Presence { waiting.frames.pop_front() } else { None };
            let Some(oldest) = oldest else {
                self.counters.dropped(frame.len());
                return Err(Full);
            };
            waiting.bytes -= oldest.len();
            self.counters.dropped(oldest.len());
        }
        waiting.bytes += frame.len();
        waiting.frames.push_back(frame);
        drop(waiting);
        self.filled.notify_one();
        Ok(())
    }

    /// Waits for frames and returns the next ones, in order: up to [`registry::WRITE_BATCH`] bytes,
    /// or a single larger frame.
    pub(super) async fn next(&self) -> Vec<Bytes> {
        loop {
            let batch = self.take();
            if !batch.is_empty() {
                return batch;
            }
            self.filled.notified().await;
        }
    }

    fn take(&self) -> Vec<Bytes> {
        let mut waiting = self.waiting.lock();
        let mut batch = Vec::new();
        let mut bytes = 0;
        while let Some(next) = waiting.frames.front() {
            if !batch.is_empty() && bytes + next.len() > registry::WRITE_BATCH {
                break;
            }
            bytes += next.len();
            batch.extend(waiting.frames.pop_front());
        }
        waiting.bytes -= bytes;
        batch
    }

    pub(super) fn size(&self) -> (usize, usize) {
        let waiting = self.waiting.lock();
        (waiting.frames.len(), waiting.bytes)
    }
}

impl Drop for Queue {
    /// Counts the frames that are left as dropped.
    fn drop(&mut self) {
        for frame in &self.waiting.get_mut().frames {
            self.counters.dropped(frame.len());
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn queue(class: Class) -> Queue {
        Queue::new(class, Arc::default())
    }

    fn dropped(queue: &Queue) -> u64 {
        queue.counters.dropped_frames.load(Ordering::Relaxed)
    }

    #[test]
    fn a_full_queue_rejects_and_counts_frames() {
        let queue = queue(Class::Urgent);
        let frame = Bytes::from(vec![0; registry::URGENT_FRAME]);
        let fit = registry::URGENT_QUEUE_BYTES / registry::URGENT_FRAME;
        assert!((0..fit).all(|_| queue.push(frame.clone()).is_ok()));
        assert_eq!(queue.push(frame.clone()), Err(Full));
        assert_eq!((queue.size().0, dropped(&queue)), (fit, 1));
        queue.take();
        assert_eq!(queue.push(frame), Ok(()));
    }

    #[test]
    fn the_number_of_frames_is_limited() {
        let queue = queue(Class::Append);
        let refused = (0..2 * registry::APPEND_QUEUE_FRAMES).filter(|_| queue.push(Bytes::new()).is_err()).count();
        assert_eq!(refused, registry::APPEND_QUEUE_FRAMES);
    }

    #[test]
    fn a_full_presence_queue_drops_its_oldest_frames() {
        let queue = queue(Class::Presence);
        for number in 0..registry::PRESENCE_QUEUE_FRAMES + 2 {
            assert_eq!(queue.push(Bytes::from(number.to_le_bytes().to_vec())), Ok(()));
        }
        assert_eq!(queue.take().first().unwrap()[..], 2usize.to_le_bytes());
        assert_eq!(dropped(&queue), 2);
    }

    #[test]
    fn frames_are_taken_in_order_in_batches_of_limited_size() {
        let queue = queue(Class::Append);
        let large = Bytes::from(vec![1; 3 * registry::WRITE_BATCH]);
        queue.push(Bytes::from_static(b"first")).unwrap();
        queue.push(large.clone()).unwrap();
        queue.push(Bytes::from_static(b"last")).unwrap();
        assert_eq!(queue.take(), [Bytes::from_static(b"first")]);
        assert_eq!(queue.take(), [large]);
        assert_eq!(queue.take(), [Bytes::from_static(b"last")]);
        assert_eq!(queue.size(), (0, 0));
    }

    #[test]
    fn frames_left_in_a_queue_count_as_dropped() {
        let counters = Arc::new(Counters::default());
        let queue = Queue::new(Class::Forward, counters.clone());
        queue.push(Bytes::from_static(b"lost")).unwrap();
        drop(queue);
        assert_eq!(counters.dropped_frames.load(Ordering::Relaxed), 1);
    }
}
