use rove_protocol::frame::datagram_frames;
use rove_protocol::ids::{ConversationId, Seq};
use rove_protocol::limits;
use rove_protocol::message::{Fetch, FetchDown, FetchRelated};
use rove_protocol::registry::{Anchor, ErrorCode, EventKind, Role};

use super::{group, raw, view_of_bob};
use crate::conversation::tests::support::{PARTITION, World, about, alice, bob};
use crate::streams::{FetchStep, FetchStream};

fn from(conversation: ConversationId, at: u64, limit: u32) -> Fetch {
    Fetch { conversation, anchor: Anchor::Seq, at, backward: false, limit, seen: Seq(0) }
}

/// Serves a stream of bob until it waits or ends, and describes what it does.
fn serve(stream: &mut FetchStream, world: &World, window: usize) -> String {
    let mut done = Vec::new();
    let mut room = window;
    let describe = |frame| match FetchDown::decode(frame).unwrap().unwrap() {
        FetchDown::Event(event) => event.seq.to_string(),
        FetchDown::Unavailable(range) => format!("not {}-{}", range.from, range.to),
        FetchDown::Page(page) => format!("page {}-{} of {}", page.first, page.last, page.head),
        FetchDown::Closed(closed) => panic!("{closed:?}"),
    };
    loop {
        match stream.poll(room) {
            FetchStep::Plan(query) => {
                let view = view_of_bob(world, query.conversation);
                let plan = query.read(&world.store, PARTITION, &view).unwrap();
                stream.planned(Ok((view, plan)));
            }
            FetchStep::Read(range) => stream.events_read(range.read(&world.store, PARTITION).unwrap()),
            FetchStep::Send(frames) | FetchStep::EndPage(frames) => {
                room = room.saturating_sub(frames.len());
                done.extend(datagram_frames(frames).unwrap().into_iter().map(describe));
            }
            FetchStep::Flush => {
                room = window;
                done.push("flush".to_owned());
            }
            FetchStep::Close(code, _) => return format!("{}closed {code:?}", done.concat()),
            FetchStep::Wait => return done.join(", "),
            FetchStep::Finish => return done.join(", ") + ", end",
        }
    }
}

#[test]
fn pages_are_answered_in_order_before_the_stream_ends() {
    let (world, id) = group(3);
    let mut stream = FetchStream::default();
    for frame in [Some(raw(&from(id, 2, 2))), Some(raw(&from(id, 5, 2))), None] {
        stream.receive(frame).unwrap();
    }
    assert_eq!(serve(&mut stream, &world, 1_000), "2, 3, page 2-3 of 4, page 0-0 of 4, end");
}

#[test]
fn a_page_reads_only_what_the_stream_has_room_for() {
    let (world, id) = group(3);
    let mut stream = FetchStream::default();
    stream.receive(Some(raw(&from(id, 3, 9)))).unwrap();
    assert_eq!(serve(&mut stream, &world, 1), "3, flush, 4, flush, page 3-4 of 4");
}

#[test]
fn no_page_has_events_from_the_absence_of_a_member() {
    let (mut world, id) = group(1);
    let mut stream = FetchStream::default();
    for (no, role) in [(2, Role::None), (3, Role::Member), (4, Role::Admin)] {
        world.change(alice(), id, &[(bob(), role)]);
        world.post(id, alice(), &about(no, EventKind::Edit, 2));
    }
    stream.receive(Some(raw(&from(id, 3, 3)))).unwrap();
    assert_eq!(serve(&mut stream, &world, 1_000), "3, not 4-4, 5, page 3-5 of 8");
    for (limit, page) in [(1, "6, page 3-6 of 8"), (9, "6, 8, page 3-8 of 8")] {
        let related =
            FetchRelated { conversation: id, first: Seq(2), last: Seq(2), after: Seq(2), limit, seen: Seq(0) };
        stream.receive(Some(raw(&related))).unwrap();
        assert_eq!(serve(&mut stream, &world, 1_000), page);
    }
}

#[test]
fn an_unknown_anchor_and_a_failed_read_close_the_stream() {
    let (world, id) = group(1);
    let mut stream = FetchStream::default();
    stream.receive(Some(raw(&Fetch { anchor: Anchor(99), ..from(id, 1, 1) }))).unwrap();
    assert_eq!(serve(&mut stream, &world, 1), "closed InvalidArgument");
    let mut stream = FetchStream::default();
    stream.receive(Some(raw(&from(id, 1, 1)))).unwrap();
    assert!(matches!(stream.poll(1), FetchStep::Plan(_)));
    stream.planned(Err(ErrorCode::Behind));
    assert_eq!(serve(&mut stream, &world, 1), "closed Behind");
}

#[test]
fn only_unanswered_fetches_count_against_the_limit() {
    let (world, id) = group(1);
    let mut stream = FetchStream::default();
    for _ in 0..2 {
        serve(&mut stream, &world, 1_000);
        for _ in 0..limits::FETCHES_IN_FLIGHT {
            stream.receive(Some(raw(&from(id, 1, 1)))).unwrap();
        }
    }
    assert!(stream.receive(Some(raw(&from(id, 1, 1)))).is_err());
}
