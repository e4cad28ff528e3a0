//! Tests of bots.

use super::*;
use crate::directory::{DAY_MS, Handle};

const FIRST: Digest = Digest([1; 32]);
const SECOND: Digest = Digest([2; 32]);

fn create(handle: &str) -> DirectoryCommand {
    DirectoryCommand::CreateBot { handle: Handle::parse(handle).unwrap(), name: String::new(), token: FIRST }
}

#[test]
fn the_token_of_a_bot_lasts_until_it_is_replaced() {
    let mut world = World::with_alice();
    let created = world.run(&create("echo"));
    let DirectoryOutcome::SignedIn { account, .. } = created else { panic!("{created:?}") };
    world.now_ms += 10_000 * DAY_MS;
    world.run(&sign_up_command("bob", None));
    assert!(world.rows.access_token(&FIRST).unwrap().unwrap().expires_ms > world.now_ms);
    assert_eq!(world.run(&DirectoryCommand::SetBotToken { account, token: SECOND }), created, "the device stays");
    assert_eq!([FIRST, SECOND].map(|token| world.rows.access_token(&token).unwrap().is_some()), [false, true]);
}

#[test]
fn a_person_never_gets_the_token_of_a_bot() {
    let mut world = World::with_alice();
    assert_eq!(world.run(&create("alice")), DirectoryOutcome::Failed(ErrorCode::NameTaken));
    let set = DirectoryCommand::SetBotToken { account: ALICE, token: FIRST };
    assert_eq!(world.run(&set), DirectoryOutcome::Failed(ErrorCode::NotFound));
    assert_eq!(world.rows.access_token(&FIRST).unwrap(), None);
}
