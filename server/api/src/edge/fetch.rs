//! Serves a fetch stream. [`rove_core::streams`] decides what is read and sent.

use std::pin::Pin;
use std::sync::Arc;

use rove_core::streams::{FetchStep, FetchStream};
use rove_protocol::transport::ReadError;

use super::frames::{Duplex, Incoming};
use super::session::Session;
use super::view;

pub(super) async fn serve(session: Arc<Session>, duplex: Box<Duplex>) -> Result<(), ReadError> {
    let Duplex { mut incoming, mut outgoing, counted: _counted } = duplex.unbox();
    let mut stream = FetchStream::default();
    loop {
        match stream.poll(outgoing.room()) {
            FetchStep::Wait => stream.receive(incoming.next().await?)?,
            FetchStep::Plan(query) => {
                let read =
                    Box::pin(view::view_at(&session, query.conversation, query.seen, move |state, partition, view| {
                        query.read(state, partition, view)
                    }));
                let plan = receiving(&mut stream, &mut incoming, read).await?;
                stream.planned(plan);
            }
            FetchStep::Read(range) => {
                let read = Box::pin(view::events(session.clone(), range));
                let events = receiving(&mut stream, &mut incoming, read).await?;
                stream.events_read(events);
            }
            FetchStep::Send(frames) => outgoing.event(frames),
            step @ (FetchStep::Flush | FetchStep::EndPage(_)) => {
                if let FetchStep::EndPage(frame) = step {
                    outgoing.event(frame);
                    session.edge.stats().pages.inc();
                }
                if receiving(&mut stream, &mut incoming, Box::pin(outgoing.flush())).await?.is_err() {
                    return Ok(());
                }
            }
            FetchStep::Close(code, frame) => {
                outgoing.event(frame);
                let _ = outgoing.flush().await;
                outgoing.finish();
                incoming.stop(code);
                return Ok(());
            }
            FetchStep::Finish => {
                outgoing.finish();
                return Ok(());
            }
        }
    }
}

/// Waits for a step, and receives further fetches meanwhile. The step is boxed, so that an idle
/// stream stays small.
async fn receiving<T>(
    stream: &mut FetchStream,
    incoming: &mut Incoming,
    mut step: Pin<Box<impl Future<Output = T>>>,
) -> Result<T, ReadError> {
    loop {
        tokio::select! {
            result = &mut step => return Ok(result),
            frame = incoming.next(), if stream.wants_frames() => stream.receive(frame?)?,
        }
    }
}
