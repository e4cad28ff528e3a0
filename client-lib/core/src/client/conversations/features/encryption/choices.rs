//! Records what the user has chosen, or has seen in the timeline: the switch, the timer, the
//! title, the members and blocks. The server cannot take these back silently.

use bytes::Bytes;
use rove_protocol::ids::ConversationId;
use rove_protocol::message::{
    Body as _, ChangeMembers, ChangeSettings, ConversationInfo, CreateGroup, CreateGroupWith, Created, Event,
    MembersChanged, Settings,
};
use rove_protocol::registry::{ConversationKind, EventKind, Method, PostExtension, Role, Setting};
use rove_text::name_key;

use super::streams::keyring_for;
use crate::client::conversations::base::Base;
use crate::client::conversations::exchange::Asked;
use crate::client::conversations::table::timer;
use crate::client::io::Io;
use crate::encryption::Keyring;

/// Returns the seconds to which these changes set the timer, or 0 if they turn it off.
fn timer_in(changes: &Settings) -> Option<u64> {
    changes.get(Setting::Keep).map(|_| changes.keep_s().unwrap_or(0))
}

fn switch(io: &mut Io, base: &mut Base, id: ConversationId) {
    if base.table.set_encrypted(id, true) {
        base.exchange.subscriptions.reopen(io, &mut base.table, id);
    }
    // This pins the handle of the other account.
    keyring_for(io, base, id);
}

fn group_title(base: &Base, id: ConversationId) -> Option<String> {
    let row = &base.table.get(id)?.row;
    (row.kind != ConversationKind::Direct).then(|| row.title.clone())
}

fn move_title(base: &mut Base, title: &str, group: Option<ConversationId>) -> Option<()> {
    let keyring = base.table.keyring_mut()?;
    keyring.name_hash(&name_key(title)).map(|title| keyring.names.move_title(title, group))
}

fn pin_first_title(base: &mut Base, title: &str, id: ConversationId) -> Option<()> {
    let keyring = base.table.keyring_mut()?;
    keyring.name_hash(&name_key(title)).map(|title| keyring.names.pin_first_title(title, id))
}

/// Notes that the user writes to a group, and so means it by its present title.
pub(super) fn post_queued(base: &mut Base, id: ConversationId) -> Option<()> {
    base.table.keyring().filter(|keyring| keyring.has_keys())?;
    let title = group_title(base, id)?;
    let group = base.table.opens(id).then_some(id);
    move_title(base, &title, group)
}

/// Notes the beginning or the end of a block, which hides events of the direct conversation.
pub(super) fn block_changed(io: &Io, base: &mut Base, id: ConversationId) -> Option<()> {
    let row = &base.table.get(id).filter(|conv| conv.is_encrypted())?.row;
    let peer = row.peer;
    let head = row.held.head;
    keyring_for(io, base, id)?.note_action(id, peer, Some(head));
    Some(())
}

/// Handles a request of the app before it is sent. A commit may overtake its answer.
pub(crate) fn request_made(io: &Io, base: &mut Base, method: Method, body: &Bytes) -> Option<()> {
    base.table.keyring()?;
    if method == Method::ChangeMembers {
        let ChangeMembers { conversation: id, changes } = ChangeMembers::decode_body(body.clone()).ok()?;
        let head = base.table.get(id).filter(|conv| conv.is_encrypted())?.row.held.head;
        let keyring = keyring_for(io, base, id)?;
        for change in changes.iter() {
            keyring.note_action(id, change.account, (change.role != Role::None).then_some(head));
        }
    }
    Some(())
}

/// Handles the success of a request of the app.
pub(crate) fn request_accepted(io: &mut Io, base: &mut Base, asked: &Asked, response: &Bytes) -> Option<()> {
    base.table.keyring()?;
    match asked.method {
        Method::CreateGroup => {
            let create = CreateGroup::decode_body(asked.body.clone()).ok()?;
            move_title(base, &create.title, None);
        }
        Method::CreateGroupWith => {
            let create = CreateGroupWith::decode_body(asked.body.clone()).ok()?;
            let id = ConversationInfo::decode_body(response.clone()).ok()?.conversation;
            move_title(base, &create.title, create.is_encrypted.then_some(id));
            if create.is_encrypted {
                base.table.set_encrypted(id, true);
                base.table.keyring_mut()?.audience(id).chosen(create.members.iter().map(|member| member.account), true);
            }
        }
        Method::ChangeMembers => {
            let request = ChangeMembers::decode_body(asked.body.clone()).ok();
            let ChangeMembers { conversation, changes } = request.filter(|it| base.table.opens(it.conversation))?;
            let me = base.table.me().account;
            let keyring = base.table.keyring_mut()?;
            for change in changes.iter() {
                match change.role {
                    Role::None if change.account == me => keyring.names.free_titles(conversation),
                    Role::None => keyring.left(conversation, change.account),
                    _ => keyring.audience(conversation).chosen([change.account].into_iter(), false),
                }
            }
        }
        Method::ChangeSettings => {
            let ChangeSettings { conversation: id, changes } = ChangeSettings::decode_body(asked.body.clone()).ok()?;
            let changes = Settings { fields: changes };
            if changes.is_encrypted() {
                switch(io, base, id);
            }
            // If the event was faster, a later one may have changed the timer again.
            if let Some(seconds) = timer_in(&changes)
                && base.table.transit(id).early_timer_s.take() != Some(seconds)
            {
                let seq = base.table.get(id)?.row.held.cursor.next();
                timer::set(&mut base.table, id, seq, seconds);
            }
            base.table.store_row(io, id);
        }
        _ => {}
    }
    Some(())
}

/// Handles an event that the timeline has got.
pub(super) fn event_shown(io: &mut Io, base: &mut Base, id: ConversationId, event: &Event) -> Option<()> {
    if base.table.opens(id) {
        let me = base.table.me().account;
        base.table.keyring_mut()?.change_newcomers(id, |newcomers| newcomers.follow(me, event));
    }
    if event.kind == EventKind::SettingsChanged {
        let changes = event.extensions.changed_settings()?;
        let conv = base.table.get(id)?;
        let is_direct = conv.row.kind == ConversationKind::Direct;
        let before = timer::seconds(conv).unwrap_or(0);
        let may_switch = base.exchange.session().is_some() && base.table.keyring().is_some_and(Keyring::has_keys);
        if changes.is_encrypted() && is_direct && may_switch {
            switch(io, base, id);
        }
        let seconds = timer_in(&changes)?;
        if event.device == base.table.me().device {
            base.table.transit(id).early_timer_s = (seconds != before).then_some(seconds);
        }
        timer::set(&mut base.table, id, event.seq, seconds);
    } else if event.kind == EventKind::Created && base.table.opens(id) {
        let Created { title, members, .. } = Created::decode_body(event.body.clone()).ok()?;
        pin_first_title(base, &title, id);
        base.table.keyring_mut()?.audience(id).listed(members.iter().map(|member| member.account), true);
    } else if event.kind == EventKind::MembersChanged && base.table.opens(id) {
        let MembersChanged { changes } = MembersChanged::decode_body(event.body.clone()).ok()?;
        let adds_me =
            changes.iter().any(|change| change.account == base.table.me().account && change.role != Role::None);
        if adds_me && !event.extensions.has(PostExtension::RolesChanged) {
            timer::joined(&mut base.table, id, event.seq);
        }
        base.table.keyring_mut()?.members_changed(id, event, &changes.into_vec());
    } else if event.kind == EventKind::Commit {
        let title = group_title(base, id)?;
        pin_first_title(base, &title, id);
    }
    Some(())
}
