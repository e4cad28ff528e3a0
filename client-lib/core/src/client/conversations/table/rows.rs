//! How inbox entries, answers of the server and the user change the row of a conversation.
//!
//! Only inbox entries change a standing, so all devices of the account agree.

use rove_protocol::ids::{AccountId, ConversationId, MessageId, Seq};
use rove_protocol::message::{ConversationInfo, InboxLine, LineDetails, Notify, Preferences, UnreadMention};
use rove_protocol::registry::{ConversationKind, Role, Setting};

use super::changed::Changed;
use super::conversation::Conversation;
use super::{Table, backdated, erasing, timer, witness};
use crate::client::io::Io;
use crate::conversation::consent::Standing;
use crate::conversation::preference::Flag;
use crate::outbox::Privacy;
use crate::storage::store::ConversationRow;

/// Takes the kind and the other account that the server names, if the id agrees with them. So no
/// conversation can pose as the direct one with a contact, and that one never becomes a group.
fn set_kind(row: &mut ConversationRow, me: AccountId, kind: ConversationKind, peer: AccountId) {
    if (row.kind, row.peer) != (kind, peer) {
        let proven = [row.peer, peer].into_iter().find(|peer| ConversationId::direct(me, *peer) == row.id);
        row.kind = if proven.is_some() { ConversationKind::Direct } else { ConversationKind::Group };
        row.peer = proven.unwrap_or_default();
    }
}

/// Returns whether an entry tells of a new handover. The account may then see events that the
/// device has stored as unavailable. The keys of an encrypted group would not open them.
fn is_handed_back(conv: &Conversation, details: &LineDetails) -> bool {
    let handover = details.settings.as_ref().and_then(|settings| settings.get(Setting::Handover));
    handover.is_some() && handover != conv.row.settings.get(Setting::Handover) && !conv.is_encrypted()
}

impl Table {
    /// Takes an inbox entry, without its events. Returns whether the device's range has changed.
    pub(crate) fn take_line(&mut self, io: &mut Io, line: &InboxLine, details: &LineDetails) -> bool {
        let id = line.conversation;
        let is_handed_back = self.get(id).is_some_and(|conv| is_handed_back(conv, details));
        if is_handed_back {
            self.forget(io, id);
        }
        if self.all.get(id).is_none_or(|conv| conv.row.role != line.role) {
            // The account may see the names of other accounts now.
            self.profiles.forget_left_out();
        }
        self.profiles.request_name(io, line.peer);
        let asking: Vec<_> = details.asking.iter().flat_map(|all| all.accounts.iter()).map(|one| one.account).collect();
        for account in &asking {
            self.profiles.request_name(io, *account);
        }
        let is_new = self.get(id).is_none_or(Conversation::is_dropped) || is_handed_back;
        if is_new {
            self.all.edit(id).row.last_message_id = MessageId(0);
        }
        let standing = details.standing.map_or(Standing::Normal, Standing::from_line);
        self.set_standing(io, id, standing);
        let mut settings = details.settings.clone().unwrap_or_default();
        timer::keep_listed(self, id);
        let has_moved = self.set_encrypted(id, settings.is_encrypted());
        let encrypted = Setting::Encrypted;
        settings.set(if self.all.edit(id).is_encrypted() { encrypted.to(&true) } else { encrypted.to_default() });
        let row = &mut self.all.edit(id).row;
        if matches!(standing, Standing::Request(_) | Standing::Asked) && line.role == Role::None {
            // An invitation has no event that gives it a rank in the list.
            row.last_message_id = row.last_message_id.max(details.changed.unwrap_or_default());
        }
        row.partition = line.partition;
        set_kind(row, self.me.account, line.kind, line.peer);
        row.role = line.role;
        row.member_count = details.member_count.unwrap_or(row.member_count);
        row.title.clone_from(&line.title);
        row.settings = settings;
        row.check_backend_settings(true);
        row.record.is_dropped = false;
        backdated::listed(row, line, details);
        row.asking = asking;
        row.last_message_id = row.last_message_id.max(line.last_message_id);
        row.read = row.read.max(line.read);
        row.held.raise_head(line.head);
        erasing::listed(self.all.edit(id), details.journal.unwrap_or_default().newest);
        if is_new {
            self.choose_start(id);
        }
        let threads = self.all.edit(id).row.server_count.threads.clone();
        self.counted(id, (line.head, line.read), details);
        self.threads_changed(id, &threads);
        has_moved || is_handed_back
    }

    /// Handles the account's own state in an inbox entry. An entry without the extension `Unread`
    /// has none.
    fn counted(&mut self, id: ConversationId, (head, read): (Seq, Seq), details: &LineDetails) {
        let conv = self.all.edit(id);
        conv.confirm_read(head, read);
        conv.unread.read(conv.row.read);
        let Some(unread) = &details.unread else {
            conv.row.server_count.unheld = None;
            return;
        };
        // The stream of the conversation may be ahead of the inbox.
        let held = conv.unread.count(conv.row.read).saturating_sub(conv.unread.count_newest(head));
        conv.listed = head;
        conv.row.server_count.line(unread, head, held);
        conv.row.server_count.read(conv.row.read);
        if conv.row.read > read {
            // The server does not know yet what was read here, so its number is too high.
            conv.row.server_count.unheld = None;
        }
        conv.row.flags.received(details.preferences.as_ref());
        conv.row.notify.received(details.preferences.as_ref().and_then(Preferences::notify).unwrap_or_default());
    }

    pub(crate) fn described(&mut self, io: &mut Io, info: &ConversationInfo, peer: Option<AccountId>) {
        if self.get(info.conversation).is_some_and(Conversation::is_dropped) {
            return;
        }
        let me = self.me.account;
        let row = &mut self.all.edit(info.conversation).row;
        row.title.clone_from(&info.title);
        row.member_count = info.member_count;
        row.held.raise_head(info.head);
        if let Some(mine) = info.members.iter().find(|member| member.account == me) {
            row.role = mine.role;
        } else if row.role == Role::None && row.standing == Standing::Normal {
            row.role = Role::Member;
        }
        let other = peer.or_else(|| info.members.iter().map(|member| member.account).find(|other| *other != me));
        set_kind(row, me, info.kind, other.unwrap_or_default());
        let peer = row.peer;
        self.profiles.request_name(io, peer);
        self.store_row(io, info.conversation);
    }

    /// Takes the conversation that the server has found for a key. The row may lack the key: its
    /// inbox entry is on its way, or is older than the server's support of keys.
    pub(crate) fn found_by_key(&mut self, io: &mut Io, info: &ConversationInfo, key: &str) {
        let id = info.conversation;
        if self.get(id).is_none_or(Conversation::is_absent) {
            self.described(io, info, None);
        }
        if self.get(id).is_some_and(|conv| !conv.is_dropped() && conv.row.settings.key() != Some(key)) {
            let row = &mut self.all.edit(id).row;
            row.settings.set(Setting::Key.to_text(key));
            row.check_backend_settings(true);
            self.store_row(io, id);
        }
    }

    pub(crate) fn set_standing(&mut self, io: &Io, id: ConversationId, standing: Standing) {
        let before = std::mem::replace(&mut self.all.edit(id).row.standing, standing);
        if let Some(by) = standing.asked_by() {
            self.profiles.request_name(io, by);
        }
        match (before, standing) {
            _ if before == standing => {}
            (_, Standing::Blocked(account)) => {
                self.blocked.insert(account);
                self.block_changed(id, account);
            }
            (Standing::Blocked(account), _) => {
                self.blocked.remove(&account);
                self.block_changed(id, account);
            }
            _ => {}
        }
    }

    /// Shows the items of an account again, and counts the messages that the device has anew. The
    /// server sends new numbers for the others.
    fn block_changed(&mut self, direct: ConversationId, account: AccountId) {
        self.record(direct, Changed::Block);
        self.profiles.show_again(account);
        self.all.hide(&self.blocked);
    }

    /// Notes what the server says about a conversation. An encrypted one stays encrypted, whatever
    /// the server says later. Returns whether the range of the device has changed.
    pub(crate) fn set_encrypted(&mut self, id: ConversationId, is_encrypted: bool) -> bool {
        let has_keyring = self.keyring().is_some();
        let conv = self.all.edit(id);
        let was_encrypted = conv.is_encrypted();
        conv.outbox.set_privacy(if is_encrypted || was_encrypted { Privacy::Encrypted } else { Privacy::Plain });
        if !is_encrypted || was_encrypted {
            return false;
        }
        conv.row.settings.set(Setting::Encrypted.to(&true));
        let held = &mut conv.row.held;
        // A range near the head might begin after the Welcome.
        let moves = has_keyring && held.is_empty() && held.cursor > Seq(0);
        if moves {
            (held.floor, held.cursor) = (Seq(0), Seq(0));
        }
        witness::switched(self, id);
        moves
    }

    /// Chooses where the range of a new conversation begins.
    pub(super) fn choose_start(&mut self, id: ConversationId) {
        let events = self.initial_events;
        let opens = self.opens(id);
        let conv = self.all.untracked(id);
        if conv.may_start_anywhere() && !opens {
            conv.row.held.start_near_head(events);
        }
    }

    /// Records the roots of unread threads as changed, if these differ from `before`.
    pub(crate) fn threads_changed(&mut self, id: ConversationId, before: &[UnreadMention]) {
        let threads = self.all.get(id).map(|conv| &conv.row.server_count.threads);
        let Some(threads) = threads.filter(|threads| *threads != before) else { return };
        for one in threads.iter().chain(before) {
            self.changes.push_back((id, Changed::Thread(one.thread)));
        }
    }

    /// Moves the read position forwards. The user cannot have read events that the device lacks.
    pub(crate) fn mark_read(&mut self, io: &mut Io, id: ConversationId, seq: Seq) {
        let conv = self.get_or_add(id);
        let read = conv.seen_until(seq.min(conv.row.held.cursor));
        if read > conv.row.read {
            self.edit(id).row.read = read;
            self.store_row(io, id);
            self.record(id, Changed::Sendable);
        }
    }

    pub(crate) fn set_flag(&mut self, io: &mut Io, id: ConversationId, flag: Flag, value: u64) {
        if self.all.untracked(id).row.flags.set(flag, value) {
            self.preference_changed(io, id);
        }
    }

    pub(crate) fn set_notify(&mut self, io: &mut Io, id: ConversationId, notify: Notify) {
        if self.all.untracked(id).row.notify.set(notify) {
            self.preference_changed(io, id);
        }
    }

    fn preference_changed(&mut self, io: &mut Io, id: ConversationId) {
        self.show_again(id);
        self.record(id, Changed::Preference);
        self.store_row(io, id);
    }
}
