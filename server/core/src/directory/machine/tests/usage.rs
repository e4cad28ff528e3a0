//! Tests of what accounts post in a day, and of their quotas.

use super::*;
use crate::directory::{DAY_MS, REPORTED_ACCOUNTS, UsageRow};

const QUOTA: u64 = 100;

fn posted(account: u64, bytes: u64) -> DirectoryCommand {
    DirectoryCommand::CountPosted { posted: vec![(AccountId(account), bytes)] }
}

fn is_over(world: &World) -> bool {
    world.rows.over_quota(world.now_ms / DAY_MS, QUOTA, 9).unwrap() == [ALICE]
}

#[test]
fn the_reports_of_all_nodes_add_up_until_the_day_ends() {
    let mut world = World::with_alice();
    world.run(&posted(1, 60));
    assert!(!is_over(&world));
    world.run(&posted(1, 60));
    assert!(is_over(&world));
    world.now_ms += DAY_MS;
    assert!(!is_over(&world));
    world.run(&posted(1, 60));
    assert_eq!(world.rows.usage(ALICE).unwrap().unwrap().posted, 60);
}

#[test]
fn an_operator_changes_the_quota_of_one_account() {
    let mut world = World::with_alice();
    let set = |world: &mut World, account, quota| world.run(&DirectoryCommand::SetQuota { account, quota });
    world.run(&posted(1, 120));
    assert_eq!(set(&mut world, ALICE, Some(200)), DirectoryOutcome::Done);
    assert!(!is_over(&world), "what the account has posted still counts, but is below the quota");
    world.now_ms += DAY_MS;
    world.run(&posted(1, 250));
    assert!(is_over(&world), "the quota is for every day");
    assert_eq!(set(&mut world, ALICE, None), DirectoryOutcome::Done);
    assert_eq!(world.rows.usage(ALICE).unwrap().unwrap().quota, None);
    assert_eq!(set(&mut world, AccountId(9), Some(1)), DirectoryOutcome::Failed(ErrorCode::NotFound));
}

#[test]
fn rows_of_earlier_days_disappear_unless_they_have_a_quota() {
    let mut world = World::with_alice();
    world.run(&DirectoryCommand::SetQuota { account: ALICE, quota: Some(7) });
    let report = |from: u64| {
        let accounts = from..from + REPORTED_ACCOUNTS as u64;
        DirectoryCommand::CountPosted { posted: accounts.map(|account| (AccountId(account), 1)).collect() }
    };
    world.run(&report(1_000));
    world.run(&report(2_000));
    world.now_ms += DAY_MS;
    world.run(&report(3_000));
    let count = |from: u64| {
        let accounts = (from..from + 1_000).map(AccountId);
        accounts.filter(|account| world.rows.usage(*account).unwrap().is_some()).count()
    };
    assert_eq!((count(1_000), count(2_000), count(3_000)), (0, 0, REPORTED_ACCOUNTS));
    let quota = UsageRow { account: ALICE, quota: Some(7), day: 0, posted: 0 };
    assert_eq!(world.rows.usage(ALICE).unwrap(), Some(quota));
}
