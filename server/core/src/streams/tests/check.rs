//! The check before delivery, from the stream to apply. Alice is the backend.

use bytes::Bytes;
use proptest::prelude::*;
use rove_protocol::file::{FileHash, FileRef};
use rove_protocol::message::Post;
use rove_protocol::registry::{ContentType, ErrorCode, EventKind, Role, StreamMode};

use super::shell::Bob;
use crate::command::{ConversationCommand, ConversationOutcome, FileCheck, Gate, Verdict};
use crate::conversation::check::{Judgement, Question, with_verdict};
use crate::conversation::read;
use crate::conversation::tests::support::{
    PARTITION, World, about, alice, bob, found, message, post_command, posted, refusal, refused_permanently, writer_of,
};
use crate::streams::OPEN_QUESTIONS;

fn switch(world: &mut World, number: u64, is_on: bool) {
    world.run(ConversationCommand::Gate { number, gate: Gate::Check { backend: alice().account, is_on } });
}

impl Bob {
    fn checked() -> Self {
        let mut world = World::raised();
        let members = vec![(bob().account, Role::Member)];
        let create = ConversationCommand::CreateGroup { actor: alice(), nonce: [1; 16], title: String::new(), members };
        let id =
            found(&world.run(ConversationCommand::OfBackend { backend: alice().account, command: Box::new(create) }));
        switch(&mut world, 2, true);
        let mut this = Self::open_in((world, id), StreamMode::Live, |open| open).unwrap();
        this.shell.questions = Some(Vec::new());
        this
    }

    fn questions(&mut self) -> &mut Vec<(u64, Question)> {
        self.shell.questions.as_mut().unwrap()
    }

    fn command(&self, post: &Post, verdict: Verdict) -> ConversationCommand {
        with_verdict(post_command(self.id, bob(), writer_of(bob()), post), verdict)
    }

    fn proposes(&mut self, post: &Post, verdict: Verdict) -> ConversationOutcome {
        self.world.run(self.command(post, verdict))
    }
}

#[test]
fn the_gate_stops_only_unchecked_content_in_its_conversations() {
    let mut this = Bob::checked();
    posted(this.proposes(&message(1, "one"), Verdict::Allowed));
    let Bob { mut world, id, .. } = this;
    for kind in [EventKind::Message, EventKind::Edit, EventKind::Reaction] {
        assert_eq!(world.post(id, bob(), &about(2, kind, 2)), refusal(2, ErrorCode::Unavailable, false, 2));
    }
    posted(world.post(id, bob(), &Post { body: Bytes::new(), ..about(2, EventKind::Reaction, 2) }));
    posted(world.post(id, bob(), &about(3, EventKind::Deletion, 2)));
    assert_eq!(world.post(id, bob(), &about(4, EventKind::Void, 0)), refused_permanently(4, ErrorCode::Cancelled));
    assert!(world.events(id)[1..].iter().all(|event| event.body.is_empty()));
    world.say(id, alice(), 1, "of the back end");
    let other = world.group(alice(), &[(bob(), Role::Member)]);
    world.say(other, bob(), 1, "elsewhere");
    switch(&mut world, 3, false);
    world.say(id, bob(), 5, "afterwards");
}

#[test]
fn the_first_verdict_in_the_log_is_final() {
    let post = message(1, "one");
    for first in [Verdict::Allowed, Verdict::Refused] {
        let mut this = Bob::checked();
        assert_eq!(this.proposes(&post, Verdict::Unasked), refusal(1, ErrorCode::Unavailable, false, 1));
        this.proposes(&post, first);
        let outcome = this.world.post(this.id, bob(), &post);
        assert_eq!(outcome == refused_permanently(1, ErrorCode::Forbidden), first == Verdict::Refused);
        for later in [Verdict::Allowed, Verdict::Refused, Verdict::Unasked] {
            assert_eq!(this.proposes(&post, later), outcome);
            assert_eq!(this.proposes(&message(1, "other"), later), refusal(1, ErrorCode::PostNoReused, false, 2));
        }
        assert_eq!(this.world.events(this.id).len(), 1 + usize::from(first == Verdict::Allowed));
    }
}

#[test]
fn a_checked_post_obeys_the_limit_of_its_life_and_its_fence() {
    let mut this = Bob::checked();
    this.world.run(this.command(&message(1, "one"), Verdict::Allowed).limited(60).unwrap());
    assert_eq!(this.world.events(this.id)[1].extensions.expires_s(), Some(60));
    this.world.run(ConversationCommand::RaiseFence { conversation: this.id, account: bob().account });
    for (number, verdict) in [(1, Judgement::Allowed), (2, Judgement::Refused(String::new()))] {
        this.sends(&message(2, "late"));
        this.stream.judged(number, &Ok(verdict), &mut this.shell);
        this.complete_posts();
        assert_eq!(this.gets(), "fence 1, refused 2 Unavailable");
    }
}

#[test]
fn a_delivered_post_and_an_author_who_may_not_post_cause_no_call() {
    let mut this = Bob::checked();
    let is_called = |this: &Bob, no| {
        let backend = alice().account;
        let writer = writer_of(bob());
        let post = message(no, "text");
        let question = Question { backend, conversation: this.id, actor: bob(), writer, post };
        question.read(&this.world.store, PARTITION).unwrap().is_some()
    };
    this.proposes(&message(1, "text"), Verdict::Allowed);
    this.proposes(&message(2, "text"), Verdict::Refused);
    assert_eq!([1, 2, 3].map(|no| is_called(&this, no)), [false, true, true]);
    for (no, role) in [(3, Role::ReadOnly), (4, Role::None)] {
        this.becomes(role);
        assert!(!is_called(&this, no));
        assert_eq!(
            this.proposes(&message(no, "text"), Verdict::Unasked),
            refused_permanently(no, ErrorCode::Forbidden)
        );
    }
}

#[test]
fn a_replaced_text_never_reaches_the_log_and_a_repeat_changes_nothing() {
    let mut this = Bob::checked();
    let post = message(1, "banned");
    let command = post_command(this.id, bob(), writer_of(bob()), &post);
    let replaced = |text: &str| Judgement::of_text(&post, text.to_owned()).unwrap();
    let first = posted(this.world.run(replaced("***").add_to(command.clone())));
    for later in [replaced("other"), Judgement::Unasked, Judgement::Refused(String::new())] {
        assert_eq!(posted(this.world.run(later.add_to(command.clone()))).seq, first.seq);
    }
    assert_eq!(this.world.events(this.id)[1].body, "***");
    assert!(!this.world.log.concat().windows(6).any(|bytes| bytes == b"banned"));
}

fn post_of(no: u8, is_allowed: bool, has_file: bool) -> Post {
    let post = message(no.into(), if is_allowed { "fine" } else { "banned" });
    if !has_file {
        return post;
    }
    let file = FileRef { sha256: FileHash([no; 32]), size: 100 };
    Post { extensions: post.extensions.clone().with_files(&[file]), content_type: ContentType::Files, ..post }
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(64))]

    #[test]
    fn posts_keep_their_order_however_their_calls_end(
        plan in prop::collection::vec(any::<(bool, bool)>(), 1..30),
        mut dice in prop::collection::vec(0..100_usize, 0..80),
    ) {
        let posts: Vec<_> = (1..).zip(&plan).map(|(no, &(allowed, file))| post_of(no, allowed, file)).collect();
        let mut this = Bob::checked();
        let mut done = 0;
        while done < posts.len() {
            for post in &posts[done..] {
                this.sends(post);
            }
            assert_eq!(this.questions().len(), OPEN_QUESTIONS.min(posts.len() - done));
            let mut has_failed = false;
            while this.shell.checks + this.questions().len() > 0 {
                let die = dice.pop().unwrap_or(99);
                let open = this.questions().len();
                assert!(open <= OPEN_QUESTIONS && this.shell.checks <= 1);
                let at = die % (open + this.shell.checks);
                if at == open {
                    this.shell.checks = 0;
                    let check = FileCheck { applied: this.world.machine.applied(), stored: true };
                    this.stream.files_checked(Ok(check), &mut this.shell);
                    continue;
                }
                let (number, question) = this.questions().remove(at);
                let verdict = if question.post.body == "fine" { Judgement::Allowed } else { Judgement::Refused(String::new()) };
                has_failed |= die < 10;
                this.stream.judged(number, &if die < 10 { Err(ErrorCode::Busy) } else { Ok(verdict) }, &mut this.shell);
                assert!(!has_failed || this.questions().len() < open, "no new call follows a failure");
            }
            this.complete_posts();
            let last = read::last_post_no(&this.world.store, PARTITION, this.id, writer_of(bob())).unwrap();
            done = usize::try_from(last.0).unwrap();
            assert_eq!(has_failed, done < posts.len());
        }
        let allowed = posts.iter().filter(|post| post.body == "fine").map(|post| post.post_no);
        assert!(this.world.events(this.id)[1..].iter().map(|event| event.post_no).eq(allowed));
        assert!(!this.world.log.concat().windows(6).any(|bytes| bytes == b"banned"));
    }
}
