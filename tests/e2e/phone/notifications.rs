//! Notifications that are on the screen while their messages change.

use rove_tests::talk::say;
use rove_tests::within_timeout;

use super::{World, client, phone};

#[tokio::test(flavor = "multi_thread")]
async fn a_phone_learns_which_notified_messages_have_changed() {
    let world = World::start().await;
    let id = world.id();
    let bob = &world.bob;
    let mut shown = Vec::new();
    for text in ["deleted", "edited", "deleted later", "stays"] {
        shown.push((say(bob, text).await, text.to_owned()));
    }
    let [deleted, edited, later] = [0, 1, 2].map(|index| shown[index].0);
    bob.delete(deleted).await.unwrap();
    _ = bob.edit(edited, "new").await.unwrap().outcome().await.unwrap();

    let phone = phone(world.dir.path(), None);
    phone.set_on_screen(true);
    let _alice = client(&phone).await;
    assert_eq!(within_timeout("the changes", phone.outdated(id, &shown)).await, [deleted, edited]);

    // The conversation is closed, and the store lacks the message.
    "new".clone_into(&mut shown[1].1);
    let (outdated, _) =
        tokio::join!(within_timeout("the deletion", phone.outdated(id, &shown[1..])), bob.delete(later));
    assert_eq!(outdated, [later]);
}
