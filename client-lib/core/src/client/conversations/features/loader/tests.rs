use std::panic::{AssertUnwindSafe, catch_unwind};

use proptest::prelude::*;
use rove_protocol::ids::{ConversationId, Seq};
use rove_protocol::message::FetchUp;
use rove_protocol::registry::ErrorCode;

use super::{Handle, Load, Loader, Reply};
use crate::client::conversations::base::Base;
use crate::client::conversations::exchange::events_from;
use crate::client::conversations::features::feeds::Feeds;
use crate::client::io::Io;
use crate::client::{CallId, Client, Query, Rows};

const ROOM: ConversationId = ConversationId([7; 16]);

struct Owner {
    io: Io,
    base: Base,
    loader: Loader,
}

impl Owner {
    fn new() -> Self {
        Self { io: Io::new(0), base: Base::default(), loader: Loader::default() }
    }

    fn run(&mut self) {
        while self.loader.resume_next(&mut self.io, &mut self.base, &mut Feeds::default(), true).is_some() {}
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Awaited {
    Rows,
    Page,
    /// The room is in the table.
    Room,
}

/// Takes a number from the client's counter after each wait.
async fn count_waits(mut load: Load, waits: Vec<Awaited>) -> Vec<u64> {
    let mut numbers = Vec::new();
    for awaited in waits {
        match awaited {
            Awaited::Rows => _ = load.read(ROOM, Query::After(Seq(0), 1)).await,
            Awaited::Page => _ = load.fetch(FetchUp::Fetch(events_from(ROOM, Seq(1), 1, Seq(0)))).await,
            Awaited::Room => load.until(|base| base.table.get(ROOM).is_some()).await,
        }
        numbers.push(load.io.next_id());
    }
    numbers
}

#[derive(Debug, Clone)]
enum Happening {
    Start(Vec<Awaited>),
    Reply(usize),
    Cancel(usize),
    AddRoom,
    SessionOver,
}

fn happening() -> impl Strategy<Value = Happening> {
    let awaited = prop::sample::select(&[Awaited::Rows, Awaited::Page, Awaited::Room][..]);
    prop_oneof![
        4 => prop::collection::vec(awaited, 0..4).prop_map(Happening::Start),
        12 => (0..6usize).prop_map(Happening::Reply),
        2 => (0..6usize).prop_map(Happening::Cancel),
        1 => Just(Happening::AddRoom),
        1 => Just(Happening::SessionOver),
    ]
}

/// A load, and what it should have done.
#[derive(Default)]
struct Expected {
    handle: Handle<Vec<u64>>,
    waits: Vec<Awaited>,
    numbers: Vec<u64>,
    has_reply: bool,
    is_cancelled: bool,
    is_dropped: bool,
}

impl Expected {
    fn awaited(&self) -> Option<Awaited> {
        if self.is_dropped { None } else { self.waits.get(self.numbers.len()).copied() }
    }

    fn go_on(&mut self, has_room: bool, counter: &mut u64) {
        while let Some(awaited) = self.awaited() {
            let is_over = if awaited == Awaited::Room {
                has_room || self.is_cancelled
            } else {
                std::mem::take(&mut self.has_reply)
            };
            if !is_over {
                return;
            }
            self.is_dropped = self.is_cancelled;
            if !self.is_dropped {
                *counter += 1;
                self.numbers.push(*counter);
            }
        }
    }
}

proptest! {
    #[test]
    fn loads_go_on_in_their_order_unless_they_are_cancelled_or_lose_their_page(
        happenings in prop::collection::vec(happening(), 0..40),
    ) {
        let mut owner = Owner::new();
        let mut loads: Vec<Expected> = Vec::new();
        let mut counter = 0;
        for happening in happenings {
            match happening {
                Happening::Start(waits) => {
                    let own = waits.clone();
                    let handle = owner.loader.start_for(CallId(loads.len() as u64), |load| count_waits(load, own));
                    loads.push(Expected { handle, waits, ..Expected::default() });
                }
                Happening::Reply(at) => {
                    let awaited = loads.get(at).and_then(Expected::awaited);
                    let page = Reply::Page(Err(ErrorCode::Busy));
                    let rows = Reply::Rows(Ok(Rows::Events(Vec::new())));
                    owner.loader.reply(CallId(at as u64), if awaited == Some(Awaited::Rows) { rows } else { page });
                    if matches!(awaited, Some(Awaited::Rows | Awaited::Page)) {
                        loads[at].has_reply = true;
                    }
                }
                Happening::Cancel(at) => {
                    if let Some(load) = loads.get_mut(at) {
                        load.handle.cancel();
                        load.is_cancelled = true;
                    }
                }
                Happening::AddRoom => _ = owner.base.table.get_or_add(ROOM),
                Happening::SessionOver => {
                    owner.loader.session_over();
                    for load in &mut loads {
                        load.is_dropped |= load.awaited() == Some(Awaited::Page);
                    }
                }
            }
            owner.run();
            for load in &mut loads {
                load.go_on(owner.base.table.get(ROOM).is_some(), &mut counter);
                prop_assert_eq!(load.handle.is_running(), load.awaited().is_some());
            }
        }
        prop_assert_eq!(owner.io.next_id(), counter + 1);
        for mut load in loads {
            let has_result = load.awaited().is_none() && !load.is_dropped && !load.is_cancelled;
            prop_assert_eq!(load.handle.take(), has_result.then_some(load.numbers));
            prop_assert_eq!(load.handle.take(), None);
        }
    }
}

/// An empty table in its place would let the client overwrite stored rows.
#[test]
fn the_client_keeps_its_state_if_a_load_panics() {
    let mut owner = Owner::new();
    owner.base.table.get_or_add(ROOM);
    owner.loader.start(async |load| assert!(load.base.table.get(ROOM).is_none()));
    assert!(catch_unwind(AssertUnwindSafe(|| owner.run())).is_err());
    assert!(owner.base.table.get(ROOM).is_some());
}

/// Native shells move the client between threads.
const _: fn(Client) -> Box<dyn Send> = |client| Box::new(client);
