//! Takes the inputs of TypeScript, and runs all tasks as far as they can go.

use std::rc::Rc;
use std::task::{Context, Waker};

use rove_client_core::error::Error;
use rove_protocol::registry::ErrorCode;

use crate::failure::Result;
pub(crate) use crate::io::MAX_CALLS;
use crate::io::{FailedAction, Io, Task};
use crate::outage;
use crate::tabs::Tabs;
use crate::value::{Value, record};

/// The client of one store, for all tabs.
#[derive(Default)]
pub struct Engine {
    pub(crate) io: Rc<Io>,
    /// `None` before the input `start`.
    tabs: Option<Rc<Tabs>>,
    tasks: Vec<Task>,
    /// The time for which TypeScript has set its timer.
    timer_ms: Option<u64>,
}

impl Engine {
    /// Handles an encoded input, and returns the encoded list of actions. An invalid input has no
    /// effect.
    pub fn step(&mut self, input: Vec<u8>) -> Vec<u8> {
        if let Some(input) = Value::decode(input.into()) {
            _ = self.take(input);
        }
        self.run();
        let mut output = Vec::new();
        Value::List(self.io.actions.take()).encode(&mut output);
        output
    }

    fn take(&mut self, input: Value) -> Result<()> {
        let io = self.io.clone();
        io.seed.set(input.get("random")?);
        io.clock_ms.set(io.clock_ms.get().max(input.get("clockMs")?));
        io.wall_ms.set(input.get("wallMs")?);
        match (input.get("type")?, self.tabs.clone()) {
            ("start", None) => self.tabs = Some(Rc::new(Tabs::new(io, &input)?)),
            ("woke", _) => self.timer_ms = None,
            ("explain", _) => answer(&io, &input, Err(Error::from(outage::seen(input.field("seen"))).into())),
            ("done", _) => {
                let error: Option<String> = input.get("error")?;
                let error = error.map(|text| FailedAction { text, outage: outage::reported(&input) });
                io.results.resolve(input.get("id")?, error.map_or_else(|| Ok(input.field("value").clone()), Err));
            }
            ("call", _) if self.tasks.len() >= MAX_CALLS => {
                let message = "too many calls wait for their answers".to_owned();
                let error = Error::refused(ErrorCode::LimitExceeded, message);
                answer(&io, &input, Err(error.into()));
            }
            ("call" | "release" | "close", Some(tabs)) => {
                self.io.spawn(async move { answer(&io, &input, tabs.take(&input).await) });
            }
            (_, Some(tabs)) => tabs.current().map_or(Ok(()), |client| client.network_event(&input))?,
            (_, None) => {}
        }
        Ok(())
    }

    fn run(&mut self) {
        let mut context = Context::from_waker(Waker::noop());
        loop {
            self.tasks.append(&mut self.io.spawned.borrow_mut());
            self.io.wake_ms.set(u64::MAX);
            self.io.has_changed.set(false);
            self.tasks.retain_mut(|task| task.as_mut().poll(&mut context).is_pending());
            if !self.io.has_changed.get() {
                break;
            }
        }
        // A timer that is too early does no harm, so it is rarely set again.
        let wake_ms = self.io.wake_ms.get();
        if wake_ms < self.timer_ms.unwrap_or(u64::MAX) {
            self.timer_ms = Some(wake_ms);
            self.io.act(record! { "type": "wake", "atMs": wake_ms });
        }
    }
}

fn answer(io: &Io, input: &Value, result: Result<Value>) {
    let Ok(id) = input.get::<u64>("id") else { return };
    io.act(match result {
        Ok(value) => record! { "type": "answer", "id": id, "value": value },
        Err(failure) => record! { "type": "answer", "id": id, "failure": failure },
    });
}
