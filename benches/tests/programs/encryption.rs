//! Clients post, catch up and change members, in an encrypted and in a plain group.

use crate::report::report;

#[test]
fn encrypted_and_plain_groups_get_the_same_work() {
    let report = report("encryption --posts 5 --missed 70 --accounts 4 --changes 2 --leaves 10");
    let count = |times: &str| report["distributions"][times]["count"].as_u64().unwrap();
    assert_eq!(["post_plain", "post_encrypted", "change_plain", "change_encrypted"].map(count), [5, 5, 2, 2]);
    let figure = |name: &str| report["figures"][name].as_f64().unwrap();
    assert!(figure("catch_up_ratio") > 0.0 && figure("tree_welcome_kb") > figure("tree_message_kb"), "{report:#}");
}
