use rove_protocol::ids::Seq;
use serde_json::Value;

use super::*;

/// A text, and whether it is a caption.
type TestMessage = (&'static str, bool);

impl ComposerMessage for TestMessage {
    fn written_text(&self) -> &str {
        self.0
    }

    fn is_caption(&self) -> bool {
        self.1
    }
}

fn composer() -> Composer<TestMessage> {
    Composer::new(SavedDraft::default())
}

fn subject(id: &str) -> DraftSubject {
    DraftSubject::new(id.parse().unwrap(), None)
}

fn written(text: &str) -> SavedDraft {
    SavedDraft { text: text.to_owned(), ..SavedDraft::default() }
}

fn draft_of(case: &Value) -> SavedDraft {
    SavedDraft {
        verbatim: case["isVerbatim"] == true,
        reply: case["reply"].as_str().map(subject),
        edit: case["edit"].as_str().map(subject),
        edit_text: case["editText"].as_str().map(str::to_owned),
        ..written(case["text"].as_str().unwrap_or_default())
    }
}

#[test]
fn the_cases_that_the_web_chat_shares_hold() {
    for case in serde_json::from_str::<Vec<Value>>(include_str!("cases.json")).unwrap() {
        let mut composer = composer();
        let mut sent = Vec::new();
        for step in case["steps"].as_array().unwrap() {
            let step = step.as_str().unwrap();
            match step.split_once(' ').unwrap_or((step, "")) {
                ("type", text) => _ = composer.set_text(text),
                ("verbatim", _) => composer.draft.verbatim = true,
                ("reply", id) => composer.reply(subject(id), ("old", false)),
                ("edit", id) => composer.edit(subject(id), ("old", false)),
                ("caption", id) => composer.edit(subject(id), ("old", true)),
                ("gone", id) => composer.follow_message(subject(id).item, None),
                ("cancel", _) => composer.cancel(),
                ("send", _) => sent.extend(composer.submit()),
                ("fail", _) => {
                    sent.pop();
                    composer.submitted(false);
                }
                _ => panic!("unknown step {step}"),
            }
        }
        let expected: Vec<_> = case["sent"].as_array().unwrap().iter().map(draft_of).collect();
        assert_eq!((composer.draft, sent), (draft_of(&case["draft"]), expected), "{}", case["name"]);
    }
}

#[test]
fn a_stored_edit_follows_its_message_until_the_user_types() {
    let edit = subject("e1");
    let mut composer = composer().with_ended_edits_first();
    composer.follow_stored(&[SavedDraft::new(Some(Seq(4))), SavedDraft { edit: Some(edit), ..written("draft") }]);
    assert_eq!((composer.text(), composer.subjects().collect()), ("draft", vec![edit]));
    for text in ["old", "newer"] {
        composer.follow_message(edit.item, Some((text, false)));
        assert_eq!(composer.text(), text);
    }
    assert_eq!(composer.set_text("typed"), None);
    composer.follow_message(edit.item, Some(("newest", false)));
    assert_eq!(composer.text(), "typed");
    composer.follow_message(edit.item, None);
    assert_eq!((composer.text(), composer.messages.len()), ("typed\ndraft", 0));
}

#[test]
fn keys_during_a_save_cause_one_more_and_unsaved_text_is_never_replaced() {
    let mut composer = composer();
    assert_eq!(composer.set_text("a"), Some(true));
    assert_eq!(composer.begin_save(), Some(DraftSave { draft: written("a"), base: None }));
    composer.set_text("ab");
    assert_eq!(composer.begin_save(), None);
    composer.end_save(true);
    for is_stored in [false, true] {
        composer.follow_stored(&[written("other")]);
        assert_eq!(composer.begin_save(), Some(DraftSave { draft: written("ab"), base: Some(written("a")) }));
        composer.end_save(is_stored);
    }
    composer.follow_stored(&[written("other")]);
    assert_eq!((composer.begin_save(), composer.text()), (None, "other"));
}

#[test]
fn an_early_reply_and_a_recovery_keep_the_stored_text() {
    let mut composer = composer();
    composer.reply(subject("e1"), ("old", false));
    assert_eq!(composer.begin_save().unwrap().base, Some(written("")));
    let expected = DraftSave { draft: written("refused\nstored"), base: Some(written("stored")) };
    assert_eq!(composer.recovery(&[written("stored")], "refused"), expected);
}

#[test]
fn a_text_stays_stored_until_its_post_is_and_failures_return_in_order() {
    let mut composer = composer();
    for text in ["a", "b", "c"] {
        composer.set_text(text);
        composer.submit();
    }
    for is_stored in [false, true, false] {
        composer.follow_stored(&[written("a")]);
        assert_eq!((composer.begin_save(), composer.text()), (None, ""));
        composer.submitted(is_stored);
    }
    assert_eq!(composer.begin_save().unwrap().draft, written("a\nc"));
}

#[test]
fn a_text_stays_in_the_field_while_too_many_posts_wait() {
    let mut composer = composer();
    for count in 0..=SUBMISSIONS {
        composer.set_text("a");
        assert_eq!(composer.submit().is_some(), count < SUBMISSIONS);
    }
    assert_eq!(composer.text(), "a");
}
