//! Shows that the comparison finds real faults.
//!
//! Apply version 9 is closed, so a server that ends there keeps four faults for ever. Each history
//! has only the steps that meet one of them, and must pass with the present server.

use rove_client::registry::ErrorCode;
use rove_tests::server::{binary, other_release};

use super::check::{Fault, play};
use super::describe;
use super::devices::Kind;
use super::expected::Outlet;
use super::history::{Mix, history};
use super::model::{Form, Room, Step, Why};

const SEED: u64 = 1;

/// Asserts that a history fails at apply version 9, and only there. Returns its faults.
async fn faults(mix: Mix) -> Vec<Fault> {
    let steps = history(SEED, mix);
    let old = other_release("previous");
    let new = binary("rove-server");
    let (old, new) = tokio::join!(play(&old, &steps), play(&new, &steps));
    new.unwrap_or_else(|failure| panic!("{}", describe(SEED, &steps, &failure)));
    old.expect_err("the bug is found").faults
}

/// Asserts that all faults are texts that stay in spite of `why`, and that this outlet has one.
fn assert_kept(faults: &[Fault], why: Why, place: (Outlet, Kind)) {
    assert!(faults.iter().all(|fault| matches!(fault, Fault::More(_, _, Some(it)) if *it == why)), "{faults:?}");
    let is_there = |fault: &Fault| matches!(fault, Fault::More((outlet, _, kind), ..) if (*outlet, *kind) == place);
    assert!(faults.iter().any(is_there), "{faults:?}");
}

/// Returns whether a step writes a message, or changes who gets it.
fn is_basic(step: Step) -> bool {
    matches!(step, Step::Write(_, _, Form::Message) | Step::Seat(..) | Step::Leave(..) | Step::LaptopReads(_))
}

#[tokio::test(flavor = "multi_thread")]
async fn an_edit_that_leaves_the_first_text_is_found() {
    let faults = faults(|_, step| is_basic(step) || matches!(step, Step::Write(_, Room::Group, Form::Edit(_)))).await;
    assert_kept(&faults, Why::Replaced, (Outlet::Export, Kind::Desk));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_device_that_misses_a_deletion_is_found() {
    let faults = faults(|model, step| match step {
        Step::Delete(who, token) => model.may_post(who, model.texts[&token].room),
        _ => is_basic(step),
    });
    assert_kept(&faults.await, Why::Deleted, (Outlet::Store, Kind::Laptop));
}

#[tokio::test(flavor = "multi_thread")]
async fn an_author_who_cannot_delete_is_found() {
    let faults = faults(|model, step| match step {
        Step::Delete(who, token) => !model.may_post(who, model.texts[&token].room),
        _ => is_basic(step),
    });
    let faults = faults.await;
    assert!(matches!(faults[..], [Fault::Refused(Step::Delete(..), ErrorCode::Forbidden)]), "{faults:?}");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_removed_reaction_that_stays_is_found() {
    let faults =
        faults(|_, step| matches!(step, Step::Write(_, _, Form::Message | Form::Reaction(_)) | Step::Unreact(..)));
    assert_kept(&faults.await, Why::Unreacted, (Outlet::Export, Kind::Desk));
}
