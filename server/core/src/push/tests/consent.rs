//! Tests which messages of strangers and of blocked accounts notify.

use super::*;

const ALICE: Actor = Actor { account: AccountId(1), device: DeviceId(1) };
const BOBS_PHONE: Actor = Actor { account: BOB, device: DeviceId(2) };

/// Bob blocks these accounts. Nobody is in the foreground.
struct BobBlocks(&'static [u64]);

impl People for BobBlocks {
    fn is_attentive(&self, _account: AccountId) -> bool {
        false
    }
    fn has_blocked(&self, account: AccountId, other: AccountId) -> bool {
        account == BOB && self.0.contains(&other.0)
    }
    fn blocked_by(&self, account: AccountId) -> Vec<AccountId> {
        if account == BOB { self.0.iter().map(|other| AccountId(*other)).collect() } else { Vec::new() }
    }
}

impl World {
    /// Alice asks Bob, who does not know her, for a direct conversation.
    fn request(&mut self) -> ConversationId {
        let command = Box::new(ConversationCommand::CreateDirect { actor: ALICE, peer: BOB });
        self.run(&ConversationCommand::Ask { strangers: vec![BOB], command });
        ConversationId::direct(ALICE.account, BOB)
    }

    /// Posts a message. Returns the accounts that it notifies.
    fn notified_by(&mut self, id: ConversationId, who: u64, people: &BobBlocks) -> Vec<u64> {
        let before = read::conversation(&self.store, PARTITION, id).unwrap().unwrap().head;
        self.say(id, who);
        let news = News::read(&self.store, PARTITION, id, before).unwrap().unwrap();
        assert!(news.row.head > before, "the message is in the log");
        let looked = news.look(&self.store, (PARTITION, id), Members::After(AccountId(0)), self.now, people).unwrap();
        looked.push.iter().map(|recipient| recipient.account.0).collect()
    }
}

#[test]
fn a_blocked_author_notifies_everybody_in_a_group_but_the_blocker() {
    let mut world = World::new();
    let id = world.group(3);
    assert_eq!(world.notified_by(id, 1, &BobBlocks(&[1])), [3]);
    assert_eq!(world.notified_by(id, 3, &BobBlocks(&[1])), [1, 2]);
}

#[test]
fn only_the_first_message_of_a_request_notifies_until_it_is_accepted() {
    let mut world = World::new();
    let id = world.request();
    assert_eq!(world.notified_by(id, 1, &BobBlocks(&[])), [2]);
    assert!(world.notified_by(id, 1, &BobBlocks(&[])).is_empty());
    world.run(&ConversationCommand::Answer { actor: BOBS_PHONE, conversation: id, accept: true });
    assert_eq!(world.notified_by(id, 1, &BobBlocks(&[])), [2]);
}

#[test]
fn a_declined_request_does_not_notify() {
    let mut world = World::new();
    let id = world.request();
    world.run(&ConversationCommand::Answer { actor: BOBS_PHONE, conversation: id, accept: false });
    assert!(world.notified_by(id, 1, &BobBlocks(&[])).is_empty());
}
