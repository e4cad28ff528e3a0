//! A seeded model of uploads through portals, proxies with limits, and slow links.

use rand_chacha::ChaCha8Rng;
use rand_chacha::rand_core::{Rng as _, SeedableRng as _};

use super::tests::refusal;
use super::*;
use crate::requests::link_delay::SLOW_ROUND_TRIP_MS;

const POST: Owner = Owner::Post(LocalId(1));
const PORTALS: [u16; 15] = [200, 201, 204, 302, 400, 401, 403, 404, 409, 410, 413, 416, 422, 502, 503];

#[derive(Default)]
struct World {
    uploads: Uploads,
    now_ms: u64,
    round_trip_ms: u64,
    bytes_a_ms: u64,
    /// The longest body that the proxy passes, and its status for others. `None` is a reset.
    proxy: (u64, Option<u16>),
    portal: Option<u16>,
    size: u64,
    stored: u64,
    /// The requests that were too long for the proxy, and the longest one that was not.
    oversized: u32,
    longest: u64,
}

fn page(status: u16) -> TransferAnswer {
    TransferAnswer { status, body: "<html>".into(), ..TransferAnswer::default() }
}

impl World {
    fn add(&mut self, size: u64) {
        (self.size, self.stored, self.oversized, self.longest) = (size, 0, 0, 0);
        self.uploads.add(POST, ConversationId([7; 16]), FileRef { sha256: FileHash([1; 32]), size }, Step::Send);
    }

    fn answer(&mut self, piece: Option<Range<u64>>) -> Result<TransferAnswer, TransferFailure> {
        let length = piece.as_ref().map_or(0, |piece| piece.end - piece.start);
        let sent_ms = self.now_ms + 1;
        self.now_ms = sent_ms + self.round_trip_ms + length / self.bytes_a_ms;
        self.uploads.round_trip(sent_ms, self.now_ms);
        match (self.portal, piece) {
            (Some(status), _) => return Ok(page(status)),
            _ if length > self.proxy.0 => {
                self.oversized += 1;
                return self.proxy.1.map(page).ok_or(TransferFailure::Network);
            }
            (_, None) if self.stored == 0 => return Ok(page(404)),
            (_, Some(_)) if self.size > 1 << 31 => return Ok(refusal(413, ErrorCode::BodyTooLarge, 0)),
            (_, Some(piece)) => assert_eq!(std::mem::replace(&mut self.stored, piece.end), piece.start),
            _ => {}
        }
        self.longest = self.longest.max(length);
        Ok(TransferAnswer { offset: Some(self.stored), is_complete: self.stored == self.size, ..page(204) })
    }

    /// Answers at most this many requests. Returns the end of the upload if it comes.
    fn run(&mut self, mut requests: u32, random: &mut ChaCha8Rng) -> Option<Result<u64, ErrorCode>> {
        while requests > 0 {
            let next_ms = self.uploads.advance(&["a", "b", "c"].map(str::to_owned), "", self.now_ms, 0);
            match self.uploads.poll() {
                None => self.now_ms = next_ms.unwrap(),
                Some(Output::Send(id, request)) => {
                    let result = self.answer(request.body.map(|piece| piece.range));
                    assert!(Some(self.now_ms) < next_ms, "the answer comes before the time-out");
                    self.uploads.answered(id, result, self.now_ms, random.next_u64());
                    assert!(self.uploads.take_progress().iter().all(|(_, progress)| progress.sent == self.stored));
                    requests -= 1;
                }
                Some(Output::Stored(_)) => return Some(Ok(self.stored)),
                Some(Output::Failed(_, error)) => return Some(Err(error.code())),
                Some(other) => assert!(matches!(other, Output::Postponed(..)), "{other:?}"),
            }
        }
        None
    }
}

fn one_of<T: Copy>(random: &mut ChaCha8Rng, all: &[T]) -> T {
    all[random.next_u32() as usize % all.len()]
}

#[test]
fn rove_10_3_7_uploads_outlast_portals_and_fit_the_limit_of_a_proxy() {
    for seed in 0..300 {
        let random = &mut ChaCha8Rng::seed_from_u64(seed);
        let (round_trip_ms, bytes_a_ms) = one_of(random, &[(1, 1_000_000), (50, 1_250), (3_000, 2)]);
        let limit = one_of(random, &[1 << 20, 100_000, 16_000, 3_000]);
        let proxy = (limit, one_of(random, &[Some(413), Some(403), Some(502), None]));
        let mut world = World { round_trip_ms, bytes_a_ms, proxy, ..World::default() };
        world.uploads.round_trip(0, round_trip_ms);
        if round_trip_ms >= SLOW_ROUND_TRIP_MS {
            world.uploads.link_delay.measured(round_trip_ms);
        }
        let piece = limit.min(80 * bytes_a_ms.max(100));
        world.add(60 * piece);
        assert_eq!(world.run(random.next_u32() % 20, random), None, "{seed}");

        world.portal = Some(one_of(random, &PORTALS));
        let began_ms = world.now_ms;
        assert_eq!(world.run(80, random), None, "{seed}");
        assert!(world.now_ms - began_ms > 4 * BACKOFF_CAP_MS, "{seed}: the client backs off");
        assert_eq!(world.uploads.outage().and_then(Outage::status), world.portal.take(), "{seed}");
        assert_eq!(world.run(400, random), Some(Ok(60 * piece)), "{seed}");

        world.uploads.interrupt();
        world.uploads.round_trip(0, round_trip_ms);
        world.add(20 * piece);
        assert_eq!(world.run(100, random), Some(Ok(20 * piece)), "{seed}");
        assert!(world.oversized <= 1, "{seed}: the limit is remembered");

        world.proxy.0 = u64::MAX;
        world.add(1_000 * piece);
        assert_eq!(world.run(3_000, random), Some(Ok(1_000 * piece)), "{seed}");
        assert!(world.longest > limit || bytes_a_ms < 1_000_000, "{seed}: the pieces grow without the proxy");

        world.proxy.0 = limit;
        world.add(1 << 32);
        assert_eq!(world.run(40, random), Some(Err(ErrorCode::BodyTooLarge)), "{seed}");
    }
}
