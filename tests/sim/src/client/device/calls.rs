//! Runs the calls of a device's app, drops some of them half way, and records how each one ends.

use std::pin::Pin;
use std::task::{Context, Poll, Waker};

use rove_client_core::api::Api;
use rove_client_core::error::Error;
use rove_protocol::ids::ConversationId;

use super::Device;
use crate::client::ClientContext;
use crate::client::app::App;
use crate::journal::{CallEnd, Record};

/// A call in progress.
pub(super) struct Call {
    name: u64,
    future: Pin<Box<dyn Future<Output = Result<CallEnd, Error>>>>,
}

impl Device {
    /// Starts a call in a conversation, and returns its name.
    pub(in crate::client) fn begin_in<F>(
        &mut self,
        id: ConversationId,
        call: impl FnOnce(App) -> F,
        context: &mut ClientContext<'_>,
    ) -> u64
    where
        F: Future<Output = Result<CallEnd, Error>> + 'static,
    {
        let name = context.name();
        context.record(Record::CallBegun { client: self.id, call: name });
        let app = App { api: Api(self.process.clone()), id };
        self.calls.push(Call { name, future: Box::pin(call(app)) });
        self.advance(None, context);
        name
    }

    pub(in crate::client) fn is_running(&self, name: u64) -> bool {
        self.calls.iter().any(|call| call.name == name)
    }

    /// Returns the number of calls in progress.
    pub(crate) fn calls(&self) -> usize {
        self.calls.len()
    }

    /// Drops the future of a random call, as an app does that leaves a screen.
    pub(in crate::client) fn drop_call(&mut self, context: &mut ClientContext<'_>) {
        if !self.calls.is_empty() {
            let at = usize::try_from(context.rng.below(self.calls.len() as u64)).unwrap_or(0);
            let call = self.calls.remove(at).name;
            context.record(Record::CallEnded { client: self.id, call, end: CallEnd::Dropped });
        }
    }

    /// Ends all calls, because their process is gone.
    pub(super) fn kill_calls(&mut self, context: &mut ClientContext<'_>) {
        for Call { name, .. } in self.calls.drain(..) {
            context.record(Record::CallEnded { client: self.id, call: name, end: CallEnd::Killed });
        }
    }

    /// Lets each call continue until it waits.
    pub(super) fn poll_calls(&mut self, context: &mut ClientContext<'_>) {
        for mut call in std::mem::take(&mut self.calls) {
            let polled = call.future.as_mut().poll(&mut Context::from_waker(Waker::noop()));
            for changes in self.process.take_feed_changes() {
                context.log.note(context.now_us, self.id.0, format_args!("Feed {changes:?}"));
            }
            let Poll::Ready(end) = polled else {
                self.calls.push(call);
                continue;
            };
            let end = end.unwrap_or_else(|error| CallEnd::Failed { code: error.code().0, why: error.to_string() });
            if let CallEnd::Cancelled { digest } = end {
                self.cancelled_posts.insert(digest);
            }
            context.record(Record::CallEnded { client: self.id, call: call.name, end });
        }
    }
}
