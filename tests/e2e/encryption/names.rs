//! A name keeps its meaning, and the user's own actions cause no alarm.

use rove_tests::Rove;

use super::cautions::{keyed, last_json, warnings};
use super::*;
use crate::messages::healing::{back_up, restore};

fn verify(user: &Rove, handle: &str) {
    let number = last_json(user, &format!("safety-number {handle}"));
    user.prints(&format!("safety-number {handle} --verify {}", number["digits"].as_str().unwrap()));
}

#[tokio::test(flavor = "multi_thread")]
async fn rove_14_8_8_a_handle_moves_only_by_the_word_of_the_user() {
    let mut world = World::start();
    let [nila] = keyed(&world, ["nila"]);
    back_up(&world.server, world.dir.path());
    keyed(&world, ["otto"]);
    nila.prints("encrypt otto");
    nila.posts("send otto hello");
    verify(&nila, "otto");
    assert_eq!(nila.prints("people otto"), "[verified] @otto\n");

    restore(&mut world.server, world.dir.path());
    let namesake = world.keyed("otto").await;
    let marked = format!("otto#{}", namesake.account().0);
    say(&open(&namesake, namesake.create_direct("nila").await.unwrap()).await, "it is me").await;
    assert!(nila.prints("list").contains(&marked));
    for line in ["send otto secret", "send @OTTO secret", "new-group Plans otto --encrypted"] {
        nila.fails(line, 2, &marked);
    }
    assert_eq!(last_json(&nila, "people otto")["verified"], false);
    verify(&nila, &marked);
    nila.posts("send otto welcome");
    assert_eq!(last_json(&nila, "people otto")["account"], namesake.account().0);
}

#[tokio::test(flavor = "multi_thread")]
async fn the_title_of_an_encrypted_group_leads_to_no_plain_one() {
    let world = World::start();
    let [nila, otto] = keyed(&world, ["nila", "otto"]);
    let id = otto.prints("new-group Plans nila --encrypted");
    nila.posts("send #Plans one");
    otto.prints(&format!("settings {} --title Old", id.trim()));
    let plain = otto.prints("new-group Plans nila");
    nila.prints("list");
    for line in ["send #Plans secret", "send plans secret"] {
        nila.fails(line, 2, "not encrypted");
    }
    nila.posts(&format!("send {} two", plain.trim()));
    for user in [nila, otto] {
        assert_eq!(warnings(&user, "send #Plans three"), "");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn an_own_invitation_or_block_alarms_no_device_of_the_account() {
    let world = World::start();
    let (phone, bob, eve) = tokio::join!(world.keyed("alice"), world.keyed("bob"), world.keyed("eve"));
    let laptop = super::readers::link(&world, &phone, "laptop").await;
    let (_, direct) = encrypted_direct(&phone, &bob).await;
    let group = open(&phone, phone.create_encrypted_group("crew", &[bob.account()]).await.unwrap()).await;
    tokio::join!(say(&direct, "one"), say(&group, "one"));
    for id in [direct.id(), group.id()] {
        shows(&open(&laptop, id).await, &["one"]).await;
    }
    laptop.close().await;

    phone.block(bob.account()).await.unwrap();
    say(&direct, "hidden").await;
    phone.unblock(bob.account()).await.unwrap();
    phone.change_members(group.id(), &[(eve.account(), rove_client::registry::Role::Member)]).await.unwrap();
    tokio::join!(say(&direct, "two"), say(&group, "two"));
    for device in [world.reopen("laptop").await, phone] {
        let (direct, group) = tokio::join!(open(&device, direct.id()), open(&device, group.id()));
        tokio::join!(shows(&direct, &["one", "two"]), shows(&group, &["one", "two"]));
        assert_eq!(device.history_note(direct.id(), direct.cursor()), None);
        let notice = posted_items(&group).await.iter().rev().find_map(TimelineItem::notice);
        assert_eq!(notice, Some(EncryptionNotice::Invited { accounts: vec![eve.account()] }));
    }
}
