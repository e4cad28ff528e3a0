//! The thread of each client, and its queue of calls.
//!
//! The caller's thread only copies the texts, because it may be the one that draws the screen. The
//! client's thread parses them, starts the calls in their order, and runs the callbacks. The
//! connection runs on other threads.

use std::collections::{BTreeMap, HashMap};
use std::panic::AssertUnwindSafe;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use futures::stream::FuturesUnordered;
use futures::{FutureExt as _, StreamExt as _};
use parking_lot::Mutex;
use rove_protocol::registry::ErrorCode;
use tokio::sync::mpsc::{UnboundedReceiver, UnboundedSender, unbounded_channel};
use tokio_util::sync::CancellationToken;

use crate::failure::{Failure, Result};
use crate::json;
use crate::port::Port;
use crate::session::MAX_CALLS;
use crate::value::Value;

/// How long calls may go on after a close. 2 s: a message that was just sent gets to a slow disk.
const CLOSE_GRACE: Duration = Duration::from_secs(2);

/// The stack of a client's thread. 8 MiB: a login without optimisation needs more than the default.
const STACK_BYTES: usize = 8 << 20;

/// Receives whether a call has failed, and its JSON.
pub(crate) type Answer = Box<dyn FnOnce(bool, Vec<u8>) + Send>;

#[derive(Debug, PartialEq, Eq)]
pub(crate) enum Refusal {
    Closed,
    Busy,
    NoThread,
}

struct Call {
    number: u64,
    name: Vec<u8>,
    arguments: Vec<u8>,
    answer: Answer,
    cancelled: CancellationToken,
}

enum Order {
    Call(Call),
    Close(Option<Answer>),
}

/// The calls without an answer, by their numbers.
type Unanswered = Arc<Mutex<HashMap<u64, CancellationToken>>>;

struct Queue {
    /// The length of `unanswered` limits it.
    orders: UnboundedSender<Order>,
    unanswered: Unanswered,
}

static CLIENTS: Mutex<BTreeMap<u64, Queue>> = Mutex::new(BTreeMap::new());

fn next_number() -> u64 {
    static NEXT: AtomicU64 = AtomicU64::new(1);
    NEXT.fetch_add(1, Ordering::Relaxed)
}

pub(crate) fn open(options: Vec<u8>) -> std::result::Result<u64, Refusal> {
    let (orders, received) = unbounded_channel();
    let queue = Queue { orders, unanswered: Unanswered::default() };
    let unanswered = queue.unanswered.clone();
    let thread = std::thread::Builder::new().name("rove-calls".to_owned()).stack_size(STACK_BYTES);
    thread.spawn(move || work(&options, received, &unanswered)).map_err(|_| Refusal::NoThread)?;
    let number = next_number();
    CLIENTS.lock().insert(number, queue);
    Ok(number)
}

/// Queues a call. `numbered` gets its number before it can start.
pub(crate) fn call(
    client: u64,
    name: Vec<u8>,
    arguments: Vec<u8>,
    answer: Answer,
    numbered: impl FnOnce(u64),
) -> std::result::Result<(), Refusal> {
    let clients = CLIENTS.lock();
    let queue = clients.get(&client).ok_or(Refusal::Closed)?;
    let mut unanswered = queue.unanswered.lock();
    if unanswered.len() >= MAX_CALLS {
        return Err(Refusal::Busy);
    }
    let call = Call { number: next_number(), name, arguments, answer, cancelled: CancellationToken::new() };
    unanswered.insert(call.number, call.cancelled.clone());
    numbered(call.number);
    queue.orders.send(Order::Call(call)).map_err(|_| Refusal::NoThread)
}

pub(crate) fn cancel(client: u64, call: u64) -> std::result::Result<(), Refusal> {
    let clients = CLIENTS.lock();
    if let Some(cancelled) = clients.get(&client).ok_or(Refusal::Closed)?.unanswered.lock().get(&call) {
        cancelled.cancel();
    }
    Ok(())
}

pub(crate) fn close(client: u64, answer: Option<Answer>) -> std::result::Result<(), Refusal> {
    let queue = CLIENTS.lock().remove(&client).ok_or(Refusal::Closed)?;
    queue.orders.send(Order::Close(answer)).map_err(|_| Refusal::NoThread)
}

fn work(options: &[u8], orders: UnboundedReceiver<Order>, unanswered: &Unanswered) {
    let port =
        std::panic::catch_unwind(|| Port::open(&json::parse(options)?)).unwrap_or_else(|panic| Err(bug(&*panic)));
    let closed = match port {
        // Without a budget for each poll, no call can overtake one that has just started.
        Ok(port) => port.runtime().block_on(tokio::task::unconstrained(serve(port, orders, unanswered))),
        Err(failure) => refuse_all(&failure, orders, unanswered),
    };
    if let Some(answer) = closed {
        send(answer, Ok(Value::Nothing));
    }
}

/// Fails each call, and returns the answer of the close.
fn refuse_all(failure: &Failure, mut orders: UnboundedReceiver<Order>, unanswered: &Unanswered) -> Option<Answer> {
    loop {
        match orders.blocking_recv()? {
            Order::Call(call) => call.end(Err(failure.clone()), unanswered),
            Order::Close(answer) => return answer,
        }
    }
}

/// Runs the calls, and returns the answer of the close.
async fn serve(port: Port, mut orders: UnboundedReceiver<Order>, unanswered: &Unanswered) -> Option<Answer> {
    let overdue = CancellationToken::new();
    let mut running = FuturesUnordered::new();
    let answer = loop {
        tokio::select! {
            biased;
            Some(()) = running.next() => {}
            order = orders.recv() => match order {
                Some(Order::Call(call)) => running.push(call.run(&port, &overdue, unanswered)),
                Some(Order::Close(answer)) => break answer,
                None => break None,
            },
        }
    };
    port.end_waits();
    _ = tokio::time::timeout(CLOSE_GRACE, running.by_ref().count()).await;
    overdue.cancel();
    running.count().await;
    // The callback must run also after a panic.
    _ = AssertUnwindSafe(port.close()).catch_unwind().await;
    answer
}

impl Call {
    async fn run(self, port: &Port, overdue: &CancellationToken, unanswered: &Unanswered) {
        let work = async { port.run(&String::from_utf8_lossy(&self.name), &json::parse(&self.arguments)?).await };
        let result = tokio::select! {
            biased;
            () = self.cancelled.cancelled() => {
                Err(Failure::new("closed", ErrorCode::Cancelled, "the call was cancelled".to_owned(), 0))
            }
            result = without_panic(work) => result,
            () = overdue.cancelled() => Err(Failure::closed()),
        };
        self.end(result, unanswered);
    }

    fn end(self, result: Result<Value>, unanswered: &Unanswered) {
        unanswered.lock().remove(&self.number);
        send(self.answer, result);
    }
}

fn send(answer: Answer, result: Result<Value>) {
    answer(result.is_err(), json::write(&result.unwrap_or_else(Value::from)));
}

async fn without_panic(work: impl Future<Output = Result<Value>>) -> Result<Value> {
    AssertUnwindSafe(work).catch_unwind().await.unwrap_or_else(|panic| Err(bug(&*panic)))
}

fn bug(panic: &(dyn std::any::Any + Send)) -> Failure {
    let text = panic.downcast_ref::<String>().map(String::as_str).or_else(|| panic.downcast_ref::<&str>().copied());
    let message = format!("a bug of the library; please report it: {}", text.unwrap_or("a panic"));
    Failure::new("internal", ErrorCode::Internal, message, 0)
}

#[cfg(test)]
mod tests {
    use std::sync::mpsc;

    use super::*;

    #[test]
    fn a_panic_is_an_error_with_its_text() {
        let failure = without_panic(async { panic!("on purpose") }).now_or_never().unwrap().unwrap_err();
        let failure = Value::from(failure);
        assert_eq!(failure.field("kind").to(), Some("internal"));
        assert!(failure.field("message").to::<&str>().unwrap().ends_with("on purpose"));
    }

    #[test]
    fn a_full_queue_refuses_calls_and_answers_all_others_before_the_close() {
        let client = open(b"{}".to_vec()).unwrap();
        let (events, seen) = mpsc::channel();
        let (go_on, blocked) = mpsc::channel::<()>();
        let start = |answer| call(client, b"attach".to_vec(), b"{}".to_vec(), answer, |_| {});
        let reporting = |event| -> Answer {
            let events = events.clone();
            Box::new(move |_, _| events.send(event).unwrap())
        };
        let first = reporting("blocked");
        start(Box::new(move |is_error, json| {
            first(is_error, json);
            blocked.recv().unwrap();
        }))
        .unwrap();
        assert_eq!(seen.recv(), Ok("blocked"));

        for _ in 0..MAX_CALLS {
            start(reporting("answered")).unwrap();
        }
        assert_eq!(start(reporting("refused")), Err(Refusal::Busy));
        close(client, Some(reporting("closed"))).unwrap();
        assert_eq!(start(reporting("refused")), Err(Refusal::Closed));
        go_on.send(()).unwrap();
        drop(events);
        let expected = [vec!["answered"; MAX_CALLS], vec!["closed"]].concat();
        assert_eq!(seen.iter().collect::<Vec<_>>(), expected);
    }
}
