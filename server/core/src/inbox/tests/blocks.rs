//! The counts of a node that lags behind the client.

use super::*;

/// A partition in which the node has published nothing yet.
const LAGGING: PartitionId = PartitionId(2);

#[test]
fn a_lagging_node_counts_again_before_it_calls_the_list_synced() {
    for (is_block, is_restored) in [(false, false), (true, false), (false, true), (true, true)] {
        let mut node = Node { published: Published::new(2, LIMITS), ..Node::new() };
        let group = node.groups(BOB, 1)[0];
        node.run(&post_command(group, alice(), writer_of(alice()), &message(1, "hi")));
        let cursors = [PARTITION, LAGGING].map(|partition| PartitionCursor { partition, message_id: node.newest() });
        let cursor = node.newest();
        node.dirty = Dirty::new(0);
        let mut inbox = Inbox::new(BOB, &InboxOpen { cursors: cursors.to_vec().into() }, &node.published);
        assert_eq!(node.serve(&mut inbox), (Vec::new(), true), "without counts, nothing waits");

        // The other partition may have groups for this block, or a block for this group.
        let actor = Actor { account: BOB, device: DeviceId(2) };
        let block = ConversationCommand::Block { actor, peer: ALICE, blocked: true };
        node.run(&if is_block { block } else { event(group, 1) });
        let (lines, is_synced) = node.serve(&mut inbox);
        assert_eq!((lines.len(), is_synced), (1, false));

        if is_restored {
            inbox.caught_up(LAGGING, true, node.now_ms);
        } else {
            node.published.raise(LAGGING, cursor);
        }
        let (lines, is_synced) = node.serve(&mut inbox);
        assert_eq!((lines.len(), lines[0].conversation, is_synced), (1, group, true));
    }
}
