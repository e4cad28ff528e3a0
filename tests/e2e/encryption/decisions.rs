//! Removals and blocks outlive a restore, and a block offers a report first.

use rove_client::PasswordChange;
use rove_tests::Rove;

use super::cautions::{keyed, warnings};
use super::*;
use crate::messages::healing::{back_up, restore};
use crate::terminal::window::Window;

async fn is_logged_out(world: &World, device: &str) -> bool {
    within_timeout("the server's answer", world.reopen(device).await.synced()).await.is_err()
}

fn reports(world: &World) -> String {
    block_in_place(|| world.server.admin(&["report", "list", "--json"]).1)
}

#[tokio::test(flavor = "multi_thread")]
async fn one_command_removes_a_device_again_after_a_restore() {
    let mut world = World::start();
    let [otto, nila] = keyed(&world, ["otto", "nila"]);
    let code: serde_json::Value = serde_json::from_str(&otto.prints("encryption recovery new --json")).unwrap();
    let stolen = world.log_in("otto", "stolen").await;
    stolen.use_code(code["code"].as_str().unwrap()).await.unwrap();
    let device = stolen.device();
    stolen.close().await;
    otto.prints("encrypt nila");
    otto.posts("send nila hello");
    back_up(&world.server, world.dir.path());
    otto.prints(&format!("devices --remove {device}"));
    for (round, line) in ["list", "devices", "send nila door"].into_iter().enumerate() {
        restore(&mut world.server, world.dir.path());
        let innocent = world.log_in("otto", &format!("new-{round}")).await;
        assert_eq!(innocent.devices().await.unwrap().len(), 3);
        assert!(!otto.prints(line).contains(&device.to_string()));
        let devices = innocent.devices().await.unwrap();
        assert!(devices.len() == 2 && devices.iter().all(|one| one.device != device), "{line}: {devices:?}");
        innocent.close().await;
    }
    assert!(nila.prints("history otto").contains("door") && is_logged_out(&world, "stolen").await);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_new_login_repeats_the_removals_of_a_password_change() {
    let mut world = World::start();
    world.plain("otto").await.close().await;
    back_up(&world.server, world.dir.path());
    let phone = world.log_in("otto", "phone").await;
    let change = PasswordChange { password: PASSWORD.into(), new_password: PASSWORD.repeat(2), log_out_others: true };
    phone.change_password(change).await.unwrap();
    phone.close().await;
    restore(&mut world.server, world.dir.path());
    let lost = world.reopen("phone").await;
    within_timeout("the refusal", lost.synced()).await.unwrap_err();
    lost.close().await;
    let phone = world.log_in("otto", "phone").await;
    phone.synced().await.unwrap();
    phone.close().await;
    assert!(is_logged_out(&world, "otto").await);
}

#[tokio::test(flavor = "multi_thread")]
async fn commands_warn_of_undone_blocks_until_the_user_decides() {
    let mut world = World::start();
    let [otto, mal, ..] =
        ["otto", "mal", "eve", "old"].map(|handle| Rove::sign_up(&world.server, world.dir.path(), handle));
    mal.posts("send otto hello");
    otto.prints("block old");
    back_up(&world.server, world.dir.path());
    Rove::sign_up(&world.server, world.dir.path(), "late");
    for handle in ["mal", "eve", "late"] {
        otto.prints(&format!("block {handle}"));
    }
    restore(&mut world.server, world.dir.path());
    for (decision, handle, count) in [("block", "mal", 2), ("unblock", "eve", 1)] {
        let said = warnings(&otto, "list");
        assert_eq!(said.matches("no longer blocked").count(), count, "{said}");
        assert!(said.contains(&format!("rove block {handle}")), "{said}");
        otto.prints(&format!("{decision} {handle}"));
    }
    assert!(!warnings(&otto, "list").contains("blocked"));
    assert_eq!(otto.prints("blocked"), "mal\nold\n");
}

/// Returns Otto, Mal, and the seq of Mal's encrypted threat.
fn threatened(world: &World) -> (Rove, Rove, Seq) {
    let [otto, mal] = keyed(world, ["otto", "mal"]);
    otto.prints("encrypt mal");
    let seq = mal.posts("send otto zebra");
    (otto, mal, seq)
}

#[tokio::test(flavor = "multi_thread")]
async fn a_report_precedes_the_block_and_a_late_one_warns() {
    let world = World::start();
    let (otto, mal, seq) = threatened(&world);
    otto.fails("block mal --report spam --in Nowhere", 2, "the report was not sent");
    assert_eq!(otto.prints("blocked"), "mal\n");
    otto.prints("unblock mal");
    mal.posts(&format!("edit otto {seq} okapi"));
    let said = warnings(&otto, "block mal --report harassment --yes");
    assert!(said.contains("readable form") && !said.contains("is gone"), "{said}");
    mal.posts(&format!("edit otto {seq} kind"));
    assert!(reports(&world).contains("okapi"));
    assert!(warnings(&otto, "report mal harassment --yes").contains("is gone"));
    mal.posts(&format!("delete otto {seq}"));
    assert!(warnings(&otto, &format!("report mal harassment --seq {seq} --yes")).contains("is gone"));
}

#[tokio::test(flavor = "multi_thread")]
async fn the_chat_offers_a_report_before_a_block() {
    let world = World::start();
    threatened(&world);
    let mut window = Window::open(&world.dir.path().join("otto"), "mal").await;
    window.shows("zebra").await;
    window.press("/block @mal\r");
    window.shows("Report and block: spam").await;
    window.press("\x1b[B\r");
    window.shows("mal is blocked").await;
    assert!(reports(&world).contains("zebra"));
    window.quit().await;
}
