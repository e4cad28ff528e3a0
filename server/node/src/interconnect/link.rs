//! Runs an established connection to a peer.
//!
//! Each class of traffic has a queue, a stream and a task that writes. Other tasks read the streams
//! that the peer opens. All tasks end when the connection is closed, and [`Running::end`] awaits
//! them.

use std::sync::Arc;
use std::time::{Instant, SystemTime};

use bytes::Bytes;
use parking_lot::Mutex;
use quinn::{Connection, RecvStream, SendStream};
use rove_core::partition::forwarding::{Forward, ForwardAck};
use rove_protocol::ids::NodeId;
use tokio::sync::Semaphore;
use tokio::task::{JoinError, JoinSet};

use super::frame::{Body as _, Call, CallReply, Formation, FrameError, Presence, Thin, read_raft, within};
use super::hello::{Candidate, PeerHello};
use super::io::{FrameReader, LinkError, begin, close, skip};
use super::peer::Peer;
use super::queue::{Class, Counters, Queue};
use super::registry::{self, CloseCode, FrameType, StreamType};
use super::{CallError, Pipe, Shared, files, snapshot};

/// As for the control stream: calls are few and small, and a caller waits for each.
pub(super) const CALL_PRIORITY: i32 = 2;

/// A connection in use, for the tasks that send.
#[derive(Debug)]
pub(super) struct Link {
    pub(super) connection: Connection,
    pub(super) hello: PeerHello,
    pub(super) since: (Instant, SystemTime),
    /// Whether the node with the lower id dialled. Of two connections, that one is kept.
    pub(super) by_lower: bool,
    pub(super) formation: Mutex<Bytes>,
    pub(super) snapshots: Semaphore,
    pub(super) lanes: files::Lanes,
    queues: [Queue; Class::ALL.len()],
    calls: Semaphore,
}

impl Link {
    pub(super) fn queue(&self, class: Class) -> &Queue {
        &self.queues[class as usize]
    }

    pub(super) async fn call(&self, question: Bytes) -> Result<Bytes, CallError> {
        let _permit = self.calls.try_acquire().map_err(|_| CallError::Busy)?;
        self.exchange(StreamType::CALL, question, registry::CALL_BYTES).await
    }

    /// Sends a request on a new stream, and waits for an answer of at most `limit` bytes.
    pub(super) async fn exchange(&self, stream: StreamType, question: Bytes, limit: usize) -> Result<Bytes, CallError> {
        let asking = async {
            let (mut send, recv) = self.connection.open_bi().await?;
            begin(&mut send, stream, CALL_PRIORITY).await?;
            send.write_chunk(Call { question }.to_frame()).await?;
            // Fails only if the stream was reset, which the read below reports.
            let _ = send.finish();
            let mut recv = FrameReader::new(recv, limit + registry::FRAME_OVERHEAD);
            let reply: Option<CallReply> = recv.expect().await?;
            recv.finish();
            Ok::<_, LinkError>(reply)
        };
        match tokio::time::timeout(registry::CALL_TIMEOUT, asking).await {
            Err(_) => Err(CallError::Timeout),
            Ok(Ok(Some(reply))) => Ok(reply.answer),
            Ok(Ok(None)) => Err(CallError::Unanswered),
            Ok(Err(error)) => Err(CallError::Lost(error.to_string())),
        }
    }
}

pub(super) struct Running {
    pub(super) link: Arc<Link>,
    tasks: JoinSet<Result<(), LinkError>>,
}

impl Running {
    pub(super) fn start(shared: &Arc<Shared>, peer: &Arc<Peer>, candidate: Candidate) -> Self {
        let Candidate { connection, send, recv, hello, dialled } = candidate;
        let lower = shared.config.node < peer.node;
        let link = Arc::new(Link {
            connection,
            formation: Mutex::new(hello.formation.clone()),
            since: (Instant::now(), SystemTime::now()),
            by_lower: dialled == lower,
            hello,
            snapshots: Semaphore::new(registry::SNAPSHOTS_AT_ONCE),
            lanes: files::Lanes::default(),
            queues: Class::ALL.map(|class| Queue::new(class, peer.counters(class).clone())),
            calls: Semaphore::new(registry::CALLS_AT_ONCE),
        });
        // `link_up` may already send, so the link must be set before. The tasks that receive start
        // after it.
        peer.set_link(Some(link.clone()));
        shared.sink.link_up(peer.node, link.hello.clone());
        let mut tasks = JoinSet::new();
        for class in Class::ALL {
            tasks.spawn(write_class(link.clone(), class, peer.counters(class).clone()));
        }
        let context = TaskContext { shared: shared.clone(), peer: peer.clone(), link: link.clone() };
        tasks.spawn(control(context.clone(), send, recv));
        tasks.spawn(accept_uni(context.clone()));
        tasks.spawn(accept_bi(context));
        Self { link, tasks }
    }

    /// Waits until the connection is unusable, and returns the reason. Cancel-safe.
    pub(super) async fn failed(&mut self) -> LinkError {
        match self.tasks.join_next().await {
            Some(Ok(Err(error))) => error,
            Some(Ok(Ok(()))) | None => LinkError::Lost(quinn::ConnectionError::LocallyClosed),
            Some(Err(error)) => LinkError::Task(error.to_string()),
        }
    }

    pub(super) async fn end(mut self, code: CloseCode, reason: &str) {
        close(&self.link.connection, code, reason);
        while self.tasks.join_next().await.is_some() {}
    }
}

#[derive(Clone)]
struct TaskContext {
    shared: Arc<Shared>,
    peer: Arc<Peer>,
    link: Arc<Link>,
}

async fn write_class(link: Arc<Link>, class: Class, counters: Arc<Counters>) -> Result<(), LinkError> {
    let mut stream = link.connection.open_uni().await?;
    begin(&mut stream, class.stream(), class.priority()).await?;
    loop {
        let mut batch = tokio::select! {
            batch = link.queue(class).next() => batch,
            lost = link.connection.closed() => return Err(lost.into()),
        };
        let frames = batch.len();
        let bytes = batch.iter().map(Bytes::len).sum();
        stream.write_all_chunks(&mut batch).await?;
        Counters::add(&counters.sent_frames, frames);
        Counters::add(&counters.sent_bytes, bytes);
    }
}

/// Exchanges formation states on the control stream, after `Hello`.
async fn control(context: TaskContext, mut send: SendStream, mut recv: FrameReader) -> Result<(), LinkError> {
    let mut formation = context.shared.formation.subscribe();
    // The state may have changed since `Hello`.
    formation.mark_changed();
    loop {
        tokio::select! {
            frame = recv.next() => match frame? {
                Some((FrameType::FORMATION, body)) => {
                    let news = Formation::from_body(body)?.formation;
                    within(FrameType::FORMATION, news.len(), registry::FORMATION_BYTES, "bytes of formation state")?;
                    context.link.formation.lock().clone_from(&news);
                    let sink = context.shared.sink.clone();
                    let from = context.peer.node;
                    let handled = tokio::task::spawn_blocking(move || sink.formation(from, news)).await;
                    handled.map_err(|error| LinkError::Task(error.to_string()))?;
                }
                Some((other, _)) => skip(other)?,
                None => return Err(LinkError::Ended(StreamType::CONTROL)),
            },
            changed = formation.changed() => {
                // Cannot fail: this task holds `Shared`, which holds the sender.
                let _ = changed;
                let news = formation.borrow_and_update().clone();
                send.write_chunk(Formation { formation: news }.to_frame()).await?;
            }
        }
    }
}

/// Accepts one stream for each class from the peer.
async fn accept_uni(context: TaskContext) -> Result<(), LinkError> {
    let taken = Arc::new(Mutex::new(Vec::new()));
    let mut readers = JoinSet::new();
    let error = loop {
        tokio::select! {
            stream = context.link.connection.accept_uni() => match stream {
                Ok(stream) => drop(readers.spawn(read_uni(context.clone(), stream, taken.clone()))),
                Err(error) => break error.into(),
            },
            Some(ended) = readers.join_next() => if let Some(error) = failure(ended) { break error },
        }
    };
    readers.shutdown().await;
    Err(error)
}

fn failure(ended: Result<Result<(), LinkError>, JoinError>) -> Option<LinkError> {
    match ended {
        Ok(Ok(())) => None,
        Ok(Err(error)) => Some(error),
        Err(error) => Some(LinkError::Task(error.to_string())),
    }
}

async fn read_uni(context: TaskContext, stream: RecvStream, taken: Arc<Mutex<Vec<Class>>>) -> Result<(), LinkError> {
    let mut reader = FrameReader::new(stream, registry::FRAME_OVERHEAD);
    let Some(stream_type) = reader.stream_type().await? else { return Ok(()) };
    let Some(class) = Class::of_stream(stream_type) else { return skip_stream(stream_type, &mut reader) };
    {
        let mut taken = taken.lock();
        if taken.contains(&class) {
            return Err(LinkError::StreamType(stream_type));
        }
        taken.push(class);
    }
    reader.set_limit(class.frame_limit());
    while let Some((frame_type, body)) = reader.next().await? {
        let counters = context.peer.counters(class);
        Counters::add(&counters.received_frames, 1);
        Counters::add(&counters.received_bytes, body.len());
        deliver(&context, class, frame_type, body)?;
    }
    Err(LinkError::Ended(stream_type))
}

/// Stops an unknown stream of an even type. All others are errors.
fn skip_stream(stream_type: StreamType, reader: &mut FrameReader) -> Result<(), LinkError> {
    let known = StreamType::ALL.iter().any(|(known, _)| *known == stream_type);
    if known || stream_type.0 % 2 == 1 {
        return Err(LinkError::StreamType(stream_type));
    }
    reader.stop(CloseCode::UNEXPECTED);
    Ok(())
}

fn deliver(context: &TaskContext, class: Class, frame_type: FrameType, body: Bytes) -> Result<(), FrameError> {
    let from = context.peer.node;
    let sink = &context.shared.sink;
    match (class, frame_type) {
        (Class::Urgent | Class::Append, FrameType::RAFT) => sink.raft(from, read_raft(body)?),
        (Class::Urgent | Class::Append, FrameType::THIN) => sink.thin(from, Thin::from_body(body)?.message),
        (Class::Forward, FrameType::FORWARD) => sink.forward(from, Forward::from_body(body)?),
        (Class::Forward, FrameType::FORWARD_ACK) => sink.forward_ack(from, ForwardAck::from_body(body)?),
        (Class::Presence, FrameType::PRESENCE) => sink.presence(from, Presence::from_body(body)?.presence),
        (_, other) => skip(other)?,
    }
    Ok(())
}

/// Accepts calls, snapshots and requests about files. The limit of streams limits their number.
async fn accept_bi(context: TaskContext) -> Result<(), LinkError> {
    let snapshots = Arc::new(Semaphore::new(2 * registry::SNAPSHOTS_AT_ONCE));
    let mut serving = JoinSet::new();
    let error = loop {
        tokio::select! {
            streams = context.link.connection.accept_bi() => match streams {
                Ok((send, recv)) => drop(serving.spawn(serve(context.clone(), send, recv, snapshots.clone()))),
                Err(error) => break error.into(),
            },
            Some(ended) = serving.join_next() => if let Some(error) = failure(ended) { break error },
        }
    };
    serving.shutdown().await;
    Err(error)
}

/// Serves one bidirectional stream of the peer. An error that concerns only this stream does not
/// end the link.
async fn serve(
    context: TaskContext,
    send: SendStream,
    recv: RecvStream,
    snapshots: Arc<Semaphore>,
) -> Result<(), LinkError> {
    let mut reader = FrameReader::new(recv, registry::CALL_BYTES + registry::FRAME_OVERHEAD);
    let peer = context.peer.node;
    let sink = &context.shared.sink;
    let served = match reader.stream_type().await {
        Ok(Some(StreamType::CALL)) => serve_call(&context, peer, send, reader).await,
        Ok(Some(StreamType::SNAPSHOT)) => snapshot::receive(peer, &**sink, send, reader, &snapshots).await,
        Ok(Some(stream @ (StreamType::FILES | StreamType::HISTORY))) => {
            files::serve(&**sink, stream, send, reader).await
        }
        Ok(Some(StreamType::BACKUP)) => {
            sink.backup(Pipe::accept(send, reader));
            Ok(())
        }
        Ok(Some(other)) => skip_stream(other, &mut reader),
        Ok(None) => Ok(()),
        Err(error) => Err(error),
    };
    match served {
        Err(LinkError::Cancelled(_) | LinkError::Timeout(_) | LinkError::Ended(_)) => Ok(()),
        other => other,
    }
}

async fn serve_call(
    context: &TaskContext,
    from: NodeId,
    mut send: SendStream,
    mut reader: FrameReader,
) -> Result<(), LinkError> {
    // Fails only on a closed stream, which writing reports.
    let _ = send.set_priority(CALL_PRIORITY);
    let serving = async {
        let Some(Call { question }) = reader.expect().await? else { return Err(LinkError::Ended(StreamType::CALL)) };
        reader.finish();
        let answer = context.shared.sink.call(from, question).await;
        if answer.len() > registry::CALL_BYTES {
            tracing::error!(node = %from, bytes = answer.len(), "an answer to another node is too large and was not sent");
            return Ok(());
        }
        send.write_chunk(CallReply { answer }.to_frame()).await?;
        // Fails only if the stream was reset; then no answer is needed.
        let _ = send.finish();
        Ok(())
    };
    let served = tokio::time::timeout(registry::CALL_TIMEOUT, serving).await;
    served.unwrap_or(Err(LinkError::Timeout("a request or its answer")))
}
