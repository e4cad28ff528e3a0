use super::*;

const ROOM: ConversationId = ConversationId([7; 16]);
const POST: Owner = Owner::Post(LocalId(1));
const MIB: u64 = 1 << 20;

/// Uploads, and a server that the test plays.
#[derive(Default)]
struct World {
    uploads: Uploads,
    now_ms: u64,
    requests: VecDeque<(TransferId, TransferRequest)>,
    others: Vec<Output>,
}

/// Returns an error of the server.
pub(super) fn refusal(status: u16, code: ErrorCode, wait_ms: u32) -> TransferAnswer {
    let body = format!(r#"{{"error":{{"code":"","number":{},"message":"","retry_after_ms":{wait_ms}}}}}"#, code.0);
    TransferAnswer { status, body: body.into(), ..TransferAnswer::default() }
}

fn status(status: u16, offset: Option<u64>) -> TransferAnswer {
    TransferAnswer { offset, ..refusal(status, ErrorCode::Internal, 0) }
}

fn file(name: u8, size: u64) -> FileRef {
    FileRef { sha256: FileHash([name; 32]), size }
}

impl World {
    fn with(size: u64, step: Step) -> Self {
        let mut world = Self::default();
        world.uploads.add(POST, ROOM, file(1, size), step);
        world.advance();
        world
    }

    fn advance(&mut self) -> Option<u64> {
        // The backoff is one less than its bound.
        let next_ms = self.uploads.advance(&["a".to_owned(), "b".to_owned()], "token", self.now_ms, 29_999);
        while let Some(output) = self.uploads.poll() {
            match output {
                Output::Send(id, request) => self.requests.push_back((id, request)),
                Output::Abort(id) => self.requests.retain(|(other, _)| *other != id),
                Output::Postponed(..) => {}
                other => self.others.push(other),
            }
        }
        next_ms
    }

    /// Waits for the next request, and returns its method and the beginning of its piece.
    fn next(&mut self) -> (&'static str, Option<u64>) {
        if let Some(next_ms) = self.advance()
            && self.requests.is_empty()
        {
            self.now_ms = next_ms;
            self.advance();
        }
        let request = &self.requests[0].1;
        (request.method, request.body.as_ref().map(|piece| piece.range.start))
    }

    fn end(&mut self, result: Result<TransferAnswer, TransferFailure>) -> &mut Self {
        self.next();
        let (id, _) = self.requests.pop_front().unwrap();
        self.uploads.answered(id, result, self.now_ms, 29_999);
        self.advance();
        self
    }

    fn answer(&mut self, code: u16, offset: Option<u64>) -> &mut Self {
        let mut answer = status(code, offset);
        if self.next().0 == "HEAD" {
            answer.body.clear();
        }
        self.end(Ok(answer))
    }

    fn failure(&self) -> Option<ErrorCode> {
        if let [Output::Failed(POST, error)] = &self.others[..] { Some(error.code()) } else { None }
    }

    fn headers(&self) -> Vec<String> {
        self.requests[0].1.headers.iter().map(|(name, value)| format!("{name}: {value}")).collect()
    }
}

#[test]
fn a_small_file_is_one_request() {
    let mut world = World::with(100, Step::Send);
    assert_eq!(world.next(), ("PUT", Some(0)));
    assert_eq!(world.headers(), ["Upload-Length: 100", "Upload-Complete: ?1"]);
    assert!(matches!(world.answer(201, Some(100)).others[..], [Output::Stored(POST)]) && world.uploads.is_empty());
}

#[test]
fn rove_10_7_1_after_a_lost_answer_the_server_is_asked() {
    let mut world = World::with(9 * MIB, Step::Send);
    assert_eq!(world.end(Err(TransferFailure::Network)).next(), ("HEAD", None));
    assert_eq!(world.answer(204, Some(77)).next(), ("PATCH", Some(77)));
    assert_eq!(world.headers()[1..3], ["Upload-Complete: ?0", "Upload-Offset: 77"]);
    world.uploads.interrupt();
    assert_eq!((world.next(), world.requests.len()), (("HEAD", None), 1));
}

#[test]
fn an_upload_continues_where_the_server_says() {
    let mut world = World::with(9 * MIB, Step::Ask);
    assert_eq!(world.answer(404, None).next(), ("PUT", Some(0)));
    assert_eq!(world.answer(409, Some(MIB)).next(), ("PATCH", Some(MIB)));
    assert_eq!(world.answer(404, None).next(), ("PUT", Some(0)));
    assert_eq!(world.answer(204, Some(u64::MAX)).next(), ("HEAD", None));
    assert_eq!(world.answer(204, Some(9 * MIB)).next(), ("PATCH", Some(9 * MIB)));
    assert_eq!(world.headers()[1], "Upload-Complete: ?1");
}

#[test]
fn answers_without_progress_cause_a_growing_backoff() {
    for (code, offset) in [(204, Some(0)), (409, Some(0)), (200, None), (302, None), (503, None), (429, None)] {
        let mut world = World::with(MIB, Step::Send);
        (0..40).for_each(|_| _ = world.answer(code, offset));
        assert!(world.now_ms > 5 * BACKOFF_CAP_MS && world.others.is_empty(), "{code}: {} ms", world.now_ms);
    }
}

#[test]
fn the_wait_of_a_rate_limit_is_kept() {
    let mut world = World::with(MIB, Step::Send);
    world.end(Ok(refusal(429, ErrorCode::RateLimited, 20_000))).next();
    assert!((20_000..21_000).contains(&world.now_ms));
}

#[test]
fn a_silent_request_is_aborted_but_a_slow_one_is_not() {
    let mut world = World::with(MIB, Step::Send);
    world.uploads.sent(world.requests[0].0, 1, SILENCE_MS - 1);
    world.now_ms = SILENCE_MS;
    assert_eq!(world.next(), ("PUT", Some(0)));
    world.now_ms = 2 * SILENCE_MS;
    assert_eq!(world.next(), ("HEAD", None));
}

#[test]
fn a_node_that_hangs_is_left_early_and_the_next_one_gets_the_full_time() {
    let mut world = World::with(MIB, Step::Send);
    world.now_ms = world.advance().unwrap();
    assert!((HANG_MS..HANG_MS + 1_000).contains(&world.now_ms));
    assert_eq!(world.next(), ("HEAD", None));
    assert_eq!(world.requests[0].1.node, "b");
    assert_eq!(world.advance(), Some(world.now_ms + SILENCE_MS));
}

#[test]
fn a_node_that_fails_twice_is_skipped() {
    let mut world = World::with(MIB, Step::Send);
    let nodes = [(); 4].map(|()| {
        world.end(Err(TransferFailure::Network)).next();
        world.requests[0].1.node.clone()
    });
    assert_eq!(nodes, ["a", "b", "b", "a"]);
}

fn disk_full() -> TransferAnswer {
    refusal(503, ErrorCode::Busy, 60_000)
}

#[test]
fn a_node_without_room_is_skipped_and_only_the_last_one_causes_a_wait() {
    let mut world = World::with(MIB, Step::Send);
    for round in 0..2 {
        assert_eq!(world.end(Ok(disk_full())).next(), ("HEAD", None));
        assert_eq!((world.requests[0].1.node.as_str(), world.now_ms / 60_000), ("b", round));
        world.answer(404, None).end(Ok(disk_full())).next();
        assert_eq!((world.requests[0].1.node.as_str(), world.now_ms / 60_000), ("a", round + 1));
        world.answer(404, None);
    }
}

#[test]
fn a_node_that_refuses_several_requests_at_once_is_skipped_once() {
    let mut world = World::with(100, Step::Send);
    world.uploads.add(POST, ROOM, file(2, MIB), Step::Send);
    world.end(Ok(disk_full())).end(Ok(disk_full())).next();
    assert!(world.requests.iter().all(|(_, request)| request.node == "b"));
}

#[test]
fn uploads_wait_for_one_renewal_of_the_token() {
    let mut world = World::with(100, Step::Send);
    world.uploads.add(POST, ROOM, file(2, MIB), Step::Send);
    world.answer(401, None).answer(401, None).now_ms += 10_000;
    world.advance();
    assert!(matches!(&world.others[..], [Output::Renew(token)] if token == "token") && world.requests.is_empty());
    world.uploads.renewed();
    assert_eq!(world.next(), ("HEAD", None));
}

#[test]
fn final_answers_end_all_uploads_of_the_post_with_their_code() {
    let quota = refusal(413, ErrorCode::LimitExceeded, 0);
    for (result, code) in [
        (Ok(quota), ErrorCode::LimitExceeded),
        (Ok(status(413, None)), ErrorCode::BodyTooLarge),
        (Ok(status(403, None)), ErrorCode::Forbidden),
        (Ok(status(404, None)), ErrorCode::NotFound),
        (Err(TransferFailure::FileLost), ErrorCode::FileMissing),
    ] {
        let mut world = World::with(100, Step::Send);
        world.uploads.add(POST, ROOM, file(2, MIB), Step::Send);
        assert_eq!(world.end(result).failure(), Some(code));
        assert!(world.requests.is_empty() && world.uploads.is_empty());
    }
}

#[test]
fn a_file_with_a_wrong_hash_is_sent_once_more() {
    let mut world = World::with(MIB, Step::Ask);
    assert_eq!(world.answer(204, Some(MIB - 1)).answer(422, None).next(), ("PUT", Some(0)));
    assert_eq!(world.answer(422, None).failure(), Some(ErrorCode::FileMissing));
}

#[test]
fn small_files_go_first_and_together() {
    let mut world = World::default();
    for (name, size) in [(1, 90 * MIB), (2, 80 * MIB), (3, 200), (4, 100)] {
        world.uploads.add(Owner::Post(LocalId(name.into())), ROOM, file(name, size), Step::Send);
    }
    world.advance();
    let names = world.requests.iter().map(|(_, request)| request.body.as_ref().unwrap().sha256.0[0]);
    assert_eq!(names.collect::<Vec<_>>(), [3, 4, 1]);
}

#[test]
fn a_copy_is_repeated_until_it_is_complete() {
    let mut world = World::with(90 * MIB, Step::Copy(ROOM, Seq(5)));
    assert_eq!(world.end(Err(TransferFailure::Network)).answer(204, Some(5)).next(), ("PUT", None));
    assert_eq!(world.headers(), [format!("Rove-Copy-From: {ROOM}/5")]);
    assert!(matches!(world.answer(201, Some(90 * MIB)).others[..], [Output::Stored(POST)]));
}

#[test]
fn a_delete_is_tried_three_times() {
    for answers in [&[204][..], &[404], &[503, 503, 503]] {
        let mut world = World::default();
        world.uploads.add(Owner::Nobody, ROOM, file(1, MIB), Step::Delete);
        for code in answers {
            assert_eq!(world.next(), ("DELETE", None));
            world.answer(*code, None);
        }
        assert!(world.uploads.is_empty() && world.others.is_empty());
    }
}
