//! The pieces of work whose costs are counted. Batches are those of a busy server.

use std::hint::black_box;

use rove_benches::sample;
use rove_benches::work::{App, FanOut, Keys, LARGE_GROUP, Partition, Person, Turn, decode_all};
use rove_protocol::message::{ConversationDown, ConversationUp, Message};

/// Posts of an entry, and events of a packet.
const BATCH: u64 = 64;
const MEMBERS: u64 = 100;
/// Messages of the two runs, in whole batches. The smaller number is enough to warm up: the
/// allocator has its pages, and buffers have their size.
pub(crate) const FEW: u64 = 4 * BATCH;
pub(crate) const MANY: u64 = 12 * BATCH;

/// The totals that a piece counts itself, by name.
pub(crate) type Totals = Vec<(&'static str, u64)>;

/// A name, and a function that does the work for a number of messages.
pub(crate) type Piece = (&'static str, fn(u64) -> Totals);

pub(crate) const PIECES: [Piece; 13] = [
    ("post_encode", |messages| encode(&sample::post(1), messages)),
    ("post_decode", post_decode),
    ("event_encode", |messages| encode(&sample::event(1), messages)),
    ("event_decode", event_decode),
    ("apply", |messages| apply(2, BATCH, messages)),
    ("apply_alone", |messages| apply(2, 1, messages)),
    ("apply_large_group", |messages| apply(LARGE_GROUP, BATCH, messages)),
    ("dedup", dedup),
    ("fan_out_to_100", fan_out),
    ("client_post", client_post),
    ("client_receive", |messages| client_receive(1, messages)),
    ("client_catch_up", |messages| client_receive(BATCH, messages)),
    ("pair_turn", pair_turn),
];

/// Returns the inputs for this many messages, one for each `batch` of them, numbered from 1. Both
/// runs make the same inputs, so that their cost is not counted.
fn inputs<T>(batch: u64, messages: u64, make: impl FnMut(u64) -> T) -> Vec<T> {
    let mut all: Vec<T> = (1..=messages.max(MANY) / batch).map(make).collect();
    all.truncate(usize::try_from(messages / batch).unwrap_or(usize::MAX));
    all
}

fn encode(message: &impl Message, messages: u64) -> Totals {
    let mut out = Vec::with_capacity(1_024);
    for _ in 0..messages {
        out.clear();
        black_box(message).put_frame(&mut out);
        black_box(&out);
    }
    Totals::new()
}

fn post_decode(messages: u64) -> Totals {
    let frame = sample::post(1).to_frame();
    for _ in 0..messages {
        decode_all(black_box(&frame), ConversationUp::decode, |message| drop(black_box(message)));
    }
    Totals::new()
}

fn event_decode(messages: u64) -> Totals {
    let bytes = Person::Bob.events(0, BATCH);
    for _ in 0..messages / BATCH {
        decode_all(black_box(&bytes), ConversationDown::decode, |message| drop(black_box(message)));
    }
    Totals::new()
}

fn apply(members: u64, batch: u64, messages: u64) -> Totals {
    let mut partition = Partition::with_a_group_of(members);
    for entry in inputs(batch, messages, |_| partition.next_posts(batch)) {
        partition.apply(&entry);
    }
    assert_eq!(partition.outcome(), (batch, batch), "every post was appended");
    keys(&partition)
}

/// Repeats posts, as a writer does that has not received their acknowledgements.
fn dedup(messages: u64) -> Totals {
    let mut partition = Partition::with_a_group_of(2);
    let entry = partition.next_posts(BATCH);
    partition.apply(&entry);
    let again = partition.last_posts(BATCH);
    for _ in 0..messages / BATCH {
        partition.apply(&again);
    }
    assert_eq!(partition.outcome(), (0, BATCH), "every post was only acknowledged");
    keys(&partition)
}

fn keys(partition: &Partition) -> Totals {
    let Keys { read, written } = partition.keys();
    vec![("keys_read", read), ("keys_written", written)]
}

fn fan_out(messages: u64) -> Totals {
    let mut conversation = FanOut::to(MEMBERS);
    (0..messages).for_each(|_| conversation.publish());
    Totals::new()
}

fn client_post(messages: u64) -> Totals {
    let mut app = App::of(Person::Alice).with_timeline();
    for answer in inputs(1, messages, |seq| Person::Alice.answer(seq, seq)) {
        app.post(answer);
    }
    Totals::new()
}

fn client_receive(batch: u64, messages: u64) -> Totals {
    let mut app = App::of(Person::Alice).with_timeline();
    for events in inputs(batch, messages, |number| Person::Bob.events((number - 1) * batch, batch)) {
        app.receive(events, batch);
    }
    Totals::new()
}

/// Counts the work of both clients.
fn pair_turn(messages: u64) -> Totals {
    let mut apps = [Person::Alice, Person::Bob].map(App::of);
    for turn in inputs(1, messages, Turn::of) {
        turn.take(&mut apps);
    }
    Totals::new()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_piece_gets_its_expected_result() {
        for (_, work) in PIECES {
            work(BATCH);
        }
    }
}
