//! The messages that count as seen.

use proptest::test_runner::{Config, RngSeed};

use super::*;

#[test]
fn nothing_is_in_sight_without_the_focus_or_under_a_cover() {
    assert_eq!(long().in_sight(), Some((Seq(83), Seq(100))));
    let covers: [fn(&mut State); 5] = [
        |state| state.has_focus = false,
        |state| _ = keys(state, "/help\n"),
        |state| _ = keys(state, "/"),
        |state| state.resize(19, 24),
        |state| {
            state.resize(40, 24);
            keys(state, "\t");
        },
    ];
    for cover in covers {
        let mut state = long();
        cover(&mut state);
        assert_eq!(state.in_sight(), None, "{}", text(&state));
    }
}

proptest::proptest! {
    #![proptest_config(Config { rng_seed: RngSeed::Fixed(1), ..Config::with_cases(128) })]
    #[test]
    fn bursts_and_paging_skip_no_row_of_any_message(
        bursts in proptest::collection::vec((proptest::collection::vec(1_usize..24, 0..4), 0..3), 1..6),
    ) {
        let mut state = state();
        state.show(Pane { unseen_after: Some(Seq(0)), ..pane(Vec::new()) });
        let mut items = Vec::new();
        let mut screens = String::new();
        for (heights, pages) in bursts {
            for height in heights {
                let seq = items.len() as u64 + 1;
                let rows: Vec<_> = (0..height).map(|row| format!("<{seq}:{row}>")).collect();
                items.push(item(seq, 0, "bob", &rows.join("\n")));
            }
            state.set_items(items.clone());
            for _ in 0..pages {
                screens += &text(&state);
                if let Some(seqs) = state.in_sight() {
                    state.see(seqs);
                    let read = items.iter().filter(|item| item.seq <= Some(seqs.1));
                    for row in read.flat_map(|item| &item.spans).flat_map(|span| span.text.lines()) {
                        proptest::prop_assert!(screens.contains(row), "{row} was never shown");
                    }
                }
                press(&mut state, KeyCode::PageDown, KeyModifiers::NONE);
            }
        }
    }
}
