use rove_protocol::ids::PostTag;

use super::*;

#[derive(Default)]
struct Store(Drafts, String);

impl Store {
    fn update(&mut self, new: &SavedDraft, base: Option<&SavedDraft>) -> Result<SavedDraft, Error> {
        let (drafts, text) = self.0.updated(&self.1, new.clone(), base)?;
        *self = Self(Drafts::decode(drafts.encode()), text);
        assert_eq!(self.0, drafts);
        Ok(self.0.get(&self.1, new.thread))
    }
}

fn at(seq: u8) -> DraftSubject {
    DraftSubject::new(ItemId::Post(PostTag([seq; 16])), Some(Seq(seq.into())))
}

fn written(thread: Option<u64>, text: &str) -> SavedDraft {
    SavedDraft { text: text.to_owned(), ..SavedDraft::new(thread.map(Seq)) }
}

#[test]
fn windows_lose_no_word_and_agree_in_the_end() {
    for seed in 0..2_000u64 {
        let mut state = seed;
        let mut below = |limit: u8| {
            state = state.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407);
            state.to_be_bytes()[0] % limit
        };
        let empty = written((seed % 2 == 0).then_some(7), "");
        let mut store = Store::default();
        let mut windows = vec![(empty.clone(), empty); usize::from(1 + below(3))];
        let mut typed = Vec::new();
        let mut kept = String::new();
        let count = windows.len();
        for step in 0..30 {
            let (shown, base) = &mut windows[usize::from(below(6)) % count];
            match below(9) {
                0..3 => {
                    typed.push(format!("<{step}>"));
                    let field =
                        if shown.edit.is_some() { shown.edit_text.get_or_insert_default() } else { &mut shown.text };
                    field.extend(typed.last().cloned());
                }
                3 if shown.edit.take().is_some() => kept.extend(shown.edit_text.take()),
                3 => kept += &std::mem::replace(shown, SavedDraft::new(base.thread)).text,
                4 => {
                    shown.end_edit();
                    *(if below(2) == 0 { &mut shown.edit } else { &mut shown.reply }) = Some(at(1 + below(2)));
                }
                choice => {
                    let mut stored = store.update(shown, Some(base)).unwrap();
                    assert!(count > 1 || stored == *shown, "seed {seed}");
                    if choice == 5 {
                        // The answer was lost.
                        stored = store.update(shown, Some(base)).unwrap();
                    }
                    // A window in which the user has typed meanwhile does not take the answer.
                    if choice != 6 {
                        *shown = stored;
                    }
                    base.clone_from(shown);
                }
            }
        }
        let mut last = SavedDraft::default();
        for (shown, base) in &windows {
            last = store.update(shown, Some(base)).unwrap();
        }
        assert!(windows.iter().all(|(shown, _)| store.update(shown, Some(shown)).unwrap() == last), "seed {seed}");
        last.end_edit();
        kept += &last.text;
        assert!(typed.iter().all(|word| kept.contains(word)), "seed {seed}: {typed:?}, {kept:?}");
    }
}

#[test]
fn a_merge_repeats_no_text() {
    for (stored, base, new, merged) in [
        ("one", "", "two", "one\ntwo"),
        ("one\ntwo", "", "two", "one\ntwo"),
        ("one\ntwo", "two", "two!", "one\ntwo!"),
        ("one\ntwo", "two", "", "one"),
        ("", "sent", "sent", ""),
        ("ab", "a", "abc", "abc"),
    ] {
        assert_eq!(merge_text(stored, base, new), merged);
    }
}

#[test]
fn a_text_keeps_its_quote_when_another_window_sends() {
    let reply = |text| SavedDraft { reply: Some(at(1)), verbatim: true, ..written(None, text) };
    for [first, second] in [[reply("no"), written(None, "")], [written(None, ""), reply("no")]] {
        let mut store = Store::default();
        let base = store.update(&reply("yes"), None).unwrap();
        store.update(&first, Some(&base)).unwrap();
        assert_eq!(store.update(&second, Some(&base)).unwrap(), reply("no"));
    }
}

#[test]
fn a_restore_takes_the_subjects_and_leaves_the_texts() {
    let mut store = Store::default();
    let kept = SavedDraft { reply: Some(at(3)), ..written(Some(2), "kept") };
    let lost = SavedDraft { reply: Some(at(4)), edit: Some(at(5)), edit_text: Some("b".into()), ..written(None, "a") };
    for draft in [&written(Some(4), "c"), &kept, &lost] {
        store.update(draft, None).unwrap();
    }
    store.0.detach(&mut store.1, Seq(3));
    assert_eq!(store.0.all(&store.1), [written(None, "a\nb\nc"), kept]);
}

#[test]
fn bad_drafts_are_refused() {
    let mut store = Store::default();
    let half = "x".repeat(DRAFT_BYTES / 2);
    let saved = store.update(&written(None, &half), None).unwrap();
    assert!(matches!(store.update(&written(Some(1), &half), None), Err(Error::TooLong { .. })));
    let no_message = SavedDraft { edit_text: Some("x".into()), ..written(None, "") };
    for (new, base) in [(written(Some(0), "x"), None), (written(Some(1), "x"), Some(&saved)), (no_message, None)] {
        assert!(matches!(store.update(&new, base), Err(Error::InvalidArgument(_))));
    }
}
