//! Finds the blocks that a restore has undone. The app asks the user about them.

use rove_protocol::ids::{AccountId, ConversationId};

use crate::client::conversations::base::Base;
use crate::client::io::Io;
use crate::conversation::consent::Standing;
use crate::storage::store::Fact;

fn store(io: &mut Io) {
    io.write_fact(Fact::DoubtedBlocks(io.decisions.blocks.clone()));
}

/// Limit of each list of accounts: far more than a user blocks.
const BLOCKS: usize = 10_000;

fn add(list: &mut Vec<AccountId>, accounts: impl Iterator<Item = AccountId>) {
    for account in accounts {
        if let Err(at) = list.binary_search(&account)
            && list.len() < BLOCKS
        {
            list.insert(at, account);
        }
    }
}

/// Stores the blocks before the inbox of a restored server changes them.
pub(crate) fn restored(io: &mut Io, base: &Base) {
    if base.table.blocked().next().is_some() {
        add(&mut io.decisions.blocks.doubted.0, base.table.blocked());
        store(io);
    }
}

/// Ends the warning about an account that the user has blocked or unblocked.
pub(crate) fn decided(io: &mut Io, base: &mut Base, account: AccountId) {
    let mut has_changed = false;
    for list in [&mut io.decisions.blocks.doubted.0, &mut io.decisions.blocks.undone.0] {
        has_changed |= list.contains(&account);
        list.retain(|other| *other != account);
    }
    if has_changed {
        store(io);
        base.table.show_list_again();
    }
}

pub(crate) fn advance(io: &mut Io, base: &mut Base) {
    let has_blocks = !io.decisions.blocks.doubted.0.is_empty() || !io.decisions.blocks.undone.0.is_empty();
    if !has_blocks || !base.exchange.has_all_lines() {
        return;
    }
    let doubted = std::mem::take(&mut io.decisions.blocks.doubted.0);
    let mut undone = std::mem::take(&mut io.decisions.blocks.undone.0);
    let before = undone.len();
    add(&mut undone, doubted.iter().copied());
    undone.retain(|&account| {
        let direct = base.table.get(ConversationId::direct(base.table.me().account, account));
        let is_gone = base.table.profiles().is_deleted(account) || base.table.profiles().is_left_out(io, account);
        !is_gone && direct.is_none_or(|conv| conv.row.standing != Standing::Blocked(account))
    });
    let has_changed = !doubted.is_empty() || undone.len() != before;
    io.decisions.blocks.undone.0 = undone;
    if has_changed {
        store(io);
        base.table.show_list_again();
    }
}
