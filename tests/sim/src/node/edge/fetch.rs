//! The shell of a [`FetchStream`].

use rove_core::streams::{FetchStep, FetchStream, Lookup};
use rove_protocol::ids::AccountId;

use super::{Context, Key, Running, Served, StateView, WINDOW, send};
use crate::wire::Frames;

#[derive(Default)]
pub(super) struct Stream {
    machine: FetchStream,
    account: AccountId,
    queued: Vec<u8>,
    /// Whether a step is in progress, or the stream has ended.
    is_busy: bool,
}

impl Running {
    pub(super) fn fetch_frames(&mut self, key: Key, sent: Frames, context: &mut Context<'_>) -> Served {
        let stream = self.edge.fetches.entry(key).or_default();
        stream.account = sent.actor.account;
        sent.frames.into_iter().try_for_each(|frame| stream.machine.receive(Some(frame)))?;
        if stream.is_busy { Ok(()) } else { self.fetch(key, context, |_| {}) }
    }

    /// Completes a step with `result`, and carries out the next ones.
    #[allow(clippy::unnecessary_wraps, reason = "it ends continuations")]
    fn fetch(&mut self, key: Key, context: &mut Context<'_>, result: impl FnOnce(&mut FetchStream)) -> Served {
        self.edge.fetches.entry(key).and_modify(|stream| result(&mut stream.machine));
        self.fetch_steps(key, context);
        Ok(())
    }

    fn fetch_steps(&mut self, key: Key, context: &mut Context<'_>) {
        let Some(Stream { machine, account, queued, is_busy }) = self.edge.fetches.get_mut(&key) else { return };
        let step = loop {
            match machine.poll(WINDOW.saturating_sub(queued.len())) {
                FetchStep::Send(frames) => queued.extend_from_slice(&frames),
                FetchStep::Flush => send(key, std::mem::take(queued), context),
                FetchStep::EndPage(frame) => send(key, [std::mem::take(queued), frame.into()].concat(), context),
                step => break step,
            }
        };
        *is_busy = !matches!(step, FetchStep::Wait);
        match step {
            FetchStep::Plan(query) => {
                let wanted = (query.conversation, *account, Lookup::new(query.seen));
                let rows = move |store: &StateView<'_>, partition, view: &_| query.read(store, partition, view);
                self.look_up(wanted, rows, context, move |node, plan, context| {
                    node.fetch(key, context, |machine| machine.planned(plan))
                });
            }
            FetchStep::Read(range) => self.read_events(range, context, move |node, events, context| {
                node.fetch(key, context, |machine| machine.events_read(events))
            }),
            FetchStep::Close(_, frame) => send(key, [std::mem::take(queued), frame.into()].concat(), context),
            _ => {}
        }
    }
}
