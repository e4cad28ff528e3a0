//! Answers the reports of deliveries in conversations that the client has not opened.
//!
//! A report writes nothing. It reads the store only for conversations whose members the hub does
//! not have, which is rare just after a message. The answer is the same whether or not a report
//! counts, so it reveals no block.

use rove_core::conversation::ReadError;
use rove_core::conversation::View;
use rove_protocol::limits;
use rove_protocol::message::{Delivered, MarkDelivered};

use super::control::{self, Reply};
use crate::edge::session::Session;

pub(super) async fn mark(session: &Session, mark: MarkDelivered) -> Reply<()> {
    let hub = &session.edge.hub;
    let account = session.account();
    if !hub.privacy(account).activity {
        return Ok(());
    }
    let mut unknown = Vec::new();
    for one in mark.conversations.into_vec() {
        // Each new session repeats the reports of the one before.
        if one.delivered <= hub.delivered_to(one.conversation, account) {
            continue;
        }
        match hub.cached_members(one.conversation) {
            Some(members) => {
                let has_receipts = members.mutual && members.len() <= limits::RECEIPT_MEMBERS as usize;
                if has_receipts && members.get(&account).is_some() {
                    hub.delivered(one.conversation, account, one.delivered);
                }
            }
            None => unknown.push((session.node.partition_of(one.conversation), one)),
        }
    }
    if unknown.is_empty() {
        return Ok(());
    }
    let read = session.node.read(move |state| -> Result<Vec<Delivered>, ReadError> {
        let counts = |View { row, member }: View| {
            member.is_member() && row.consent.is_mutual() && row.member_count <= limits::RECEIPT_MEMBERS
        };
        let mut counted = Vec::new();
        for (partition, one) in unknown {
            if View::read(state, partition, one.conversation, account)?.is_some_and(counts) {
                counted.push(one);
            }
        }
        Ok(counted)
    });
    for one in control::state(read.await)? {
        hub.delivered(one.conversation, account, one.delivered);
    }
    Ok(())
}
