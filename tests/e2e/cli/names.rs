//! A name never leads a command to another conversation than the user means.

#![allow(clippy::unwrap_used, reason = "a test fails if something that it needs is missing")]

use rove_tests::{Rove, Server};

const BOTH: &str = "is both an account and a group";

#[tokio::test(flavor = "multi_thread")]
async fn a_name_that_fits_an_account_and_a_group_is_refused() {
    let dir = tempfile::tempdir().unwrap();
    let server = Server::start(dir.path());
    let [nila, _] = ["nila", "otto"].map(|handle| Rove::sign_up(&server, dir.path(), handle));
    nila.prints("new-group Payroll otto");
    let seq = nila.posts("send Payroll March");
    let stranger = Rove::sign_up(&server, dir.path(), "payroll");
    let new_device = Rove::log_in(&server, &dir.path().join("laptop"), "nila");
    new_device.fails("send Payroll secret", 2, BOTH);

    let forward = format!("forward #Payroll {seq} Payroll");
    let lines = ["send Payroll secret", &forward, "history Payroll", "tail Payroll", "mute Payroll", "avatar Payroll"];
    for line in lines {
        nila.fails(line, 2, BOTH);
    }
    assert_eq!(stranger.prints("list --json") + &stranger.prints("requests --json"), "");

    nila.posts("send @payroll hello");
    nila.posts("send #Payroll April");
    for line in lines {
        nila.fails(line, 2, BOTH);
    }
    let seen = stranger.prints("history nila");
    assert!(seen.contains("hello") && !seen.contains("secret") && !seen.contains("March"), "{seen}");

    nila.prints("new-group Nila");
    nila.fails("send nila note", 2, BOTH);
}
