//! What the users do with their devices.

use rove_client_core::client::{Client, Command, Conversation, ItemChange};
use rove_client_core::conversation::consent::Standing;
use rove_client_core::encryption::{EncryptionStatus, KeysCommand};
use rove_client_core::outbox::Draft;
use rove_protocol::ids::{AccountId, ConversationId, PostTag, Seq};
use rove_protocol::limits;
use rove_protocol::message::{
    AnswerRequest, Block, Body, ChangeMembers, ChangeSettings, CreateDirect, CreateGroupWith, MemberChange,
};
use rove_protocol::registry::{ContentType, ConversationKind, EventKind, Method, RequestAnswer, Role, Setting};

use super::closed::SECRET;
use super::device::Device;
use super::ledger::Post;
use super::world::{HONEST, HOSTILE, World};
use super::{Case, Checked, Fault};

/// Limit of the conversations of a run. With few, the steps meet in them.
const CONVERSATIONS: usize = 4;

impl World {
    fn accounts(&self) -> Vec<AccountId> {
        let has_hostile = Fault::SABOTAGE.iter().any(|fault| self.faults.has(*fault));
        HONEST.into_iter().chain(has_hostile.then_some(HOSTILE)).collect()
    }

    /// Gives each account one or two devices with keys, and creates a group.
    pub(super) fn populate(&mut self) -> Checked {
        for account in self.accounts() {
            let at = self.log_in(account)?;
            self.link(at)?;
        }
        self.run_for(2_000)?;
        for account in HONEST {
            if self.rng.chance(400) {
                let at = self.log_in(account)?;
                self.link(at)?;
            }
        }
        self.create_group(0, 900)?;
        self.run_for(2_000)?;
        self.end_excuses()
    }

    /// Gives a device keys: new ones, those of another device, or else by a reset.
    pub(super) fn link(&mut self, at: usize) -> Checked {
        let account = self.devices[at].actor.account;
        let identity = self.identity(account)?;
        let keys = |core: &Client| {
            core.shared_keys().filter(|shared| core.mls().map(|mls| mls.public_key(&shared.identity)) == identity)
        };
        let mut siblings = self.devices.iter().filter(|one| one.is_running() && one.actor.account == account);
        let shared = siblings.find_map(|one| one.handset.look(keys).flatten());
        let (command, how) = match shared {
            Some(shared) => (KeysCommand::Adopt(shared), "adopts"),
            None if identity.is_none() => (KeysCommand::Enable, "creates"),
            None => (KeysCommand::Reset, "resets"),
        };
        self.note(format_args!("d{at} {how} the identity"));
        self.command(at, Command::Keys(command))
    }

    /// Links a device that lacks keys, or accepts changed identities. Returns false if no device
    /// waits for its user.
    pub(super) fn tend(&mut self) -> Checked<bool> {
        for at in self.devices_that(Device::is_running) {
            let state = self.devices[at].handset.look(|core| (core.encryption_status(), core.changed_identities()));
            let Some((status, changed)) = state else { continue };
            if ![EncryptionStatus::On, EncryptionStatus::Registering].contains(&status) {
                self.link(at)?;
                return Ok(true);
            }
            if let Some(account) = changed.first() {
                self.note(format_args!("d{at} accepts the identity of account {}", account.0));
                self.command(at, Command::Keys(KeysCommand::Verify(*account, None)))?;
                return Ok(true);
            }
        }
        Ok(false)
    }

    fn ask(&mut self, at: usize, method: Method, body: &impl Body) -> Checked {
        self.command(at, Command::Request(method, body.encode_body().into()))
    }

    /// Returns a random conversation in the list of a device.
    pub(super) fn any_conversation(
        &mut self,
        at: usize,
        is_wanted: impl Fn(&Conversation) -> bool,
    ) -> Option<ConversationId> {
        let ids: Vec<_> = self.devices[at].handset.look(|core| {
            let all = core.conversations();
            all.filter(|conv| conv.row.role != Role::None && is_wanted(conv)).map(|conv| conv.row.id).collect()
        })?;
        self.rng.pick(&ids)
    }

    /// Lets a random user do something.
    pub(super) fn act(&mut self) -> Checked {
        let Some(at) = self.any_device(Device::is_running) else { return Ok(()) };
        let has_room = self.ledger.conversations.len() < CONVERSATIONS;
        match (self.rng.below(100), self.any_conversation(at, |_| true)) {
            (0..12, _) if has_room => self.create_direct(at),
            (12..14, _) if has_room => self.create_group(at, 600),
            (14..20, _) => self.answer_requests(at),
            (20..24, Some(id)) => self.command(at, Command::Open(id)),
            (24..28, _) => self.encrypt(at),
            (28..39, Some(id)) => self.change_message(at, id),
            (39..42, Some(id)) => self.change_early(at, id),
            // Several members post at the same moment.
            (42..56, Some(id)) => {
                for at in self.devices_that(|device| device.is_running() && device.knows(id)) {
                    if self.rng.chance(500) {
                        self.say(at, id, None)?;
                    }
                }
                Ok(())
            }
            (_, Some(id)) => (0..self.rng.between(1, 2)).try_for_each(|_| self.say(at, id, None)),
            (_, None) => Ok(()),
        }
    }

    /// Creates an encrypted group that has each other account in `permille` of 1,000 cases.
    fn create_group(&mut self, at: usize, permille: u64) -> Checked {
        let me = self.devices[at].actor.account;
        let mut accounts = self.accounts();
        accounts.retain(|account| *account != me && self.rng.chance(permille));
        let members = accounts.into_iter().map(|account| MemberChange { account, role: Role::Owner }).collect();
        let create = CreateGroupWith::new(self.rng.bytes(), "group".to_owned(), members, false, true);
        self.ask(at, Method::CreateGroupWith, &create)
    }

    /// Begins a direct conversation, often with a plain message, and mostly encrypts it.
    fn create_direct(&mut self, at: usize) -> Checked {
        let me = self.devices[at].actor.account;
        let mut accounts = self.accounts();
        accounts.retain(|account| *account != me);
        let Some(peer) = self.rng.pick(&accounts) else { return Ok(()) };
        let id = ConversationId::direct(me, peer);
        self.ask(at, Method::CreateDirect, &CreateDirect { peer })?;
        self.run_for(200)?;
        if self.devices[at].knows(id) && self.rng.chance(600) {
            self.say(at, id, None)?;
            self.run_for_up_to(400)?;
        }
        if self.rng.chance(800) {
            self.encrypt(at)?;
            self.run_for_up_to(400)?;
        }
        // Nearly as many as a request may have.
        let posts = if self.rng.chance(200) { limits::REQUEST_EVENTS - 2 } else { 1 };
        (0..posts).try_for_each(|_| self.say(at, id, None))
    }

    fn encrypt(&mut self, at: usize) -> Checked {
        let Some(conversation) = self.any_conversation(at, |conv| !conv.is_encrypted()) else { return Ok(()) };
        let changes = vec![Setting::Encrypted.to(&true)].into();
        self.ask(at, Method::ChangeSettings, &ChangeSettings { conversation, changes })
    }

    /// Accepts requests and invitations, and ends blocks.
    pub(super) fn answer_requests(&mut self, at: usize) -> Checked {
        let standings =
            |core: &Client| core.conversations().map(|conv| (conv.row.id, conv.row.standing)).collect::<Vec<_>>();
        for (conversation, standing) in self.devices[at].handset.look(standings).unwrap_or_default() {
            match standing {
                Standing::Request(_) => {
                    self.ask(
                        at,
                        Method::AnswerRequest,
                        &AnswerRequest { conversation, answer: RequestAnswer::Accept },
                    )?;
                }
                Standing::Blocked(account) => self.ask(at, Method::Block, &Block { account, blocked: false })?,
                _ => {}
            }
        }
        Ok(())
    }

    /// Blocks the other account of a direct conversation, which then posts.
    pub(super) fn block(&mut self, at: usize) -> Checked {
        let Some(id) = self.any_conversation(at, |conv| conv.row.kind == ConversationKind::Direct) else {
            return Ok(());
        };
        let Some(account) = self.devices[at].conversation(id, |conv| conv.row.peer) else {
            return Ok(());
        };
        self.fire(Fault::Block);
        self.ask(at, Method::Block, &Block { account, blocked: true })?;
        self.run_for_up_to(300)?;
        if let Some(peer) = self.any_device(|device| device.is_running() && device.actor.account == account) {
            (0..self.rng.between(1, 6)).try_for_each(|_| self.say(peer, id, None))?;
        }
        self.run_for_up_to(2_000)?;
        if self.rng.chance(500) { self.answer_requests(at) } else { Ok(()) }
    }

    /// Adds an account to a group or removes one, which may be the own one.
    pub(super) fn change_members(&mut self, at: usize) -> Checked {
        let Some(conversation) = self.any_conversation(at, |conv| conv.row.kind == ConversationKind::Group) else {
            return Ok(());
        };
        let accounts = self.accounts();
        let mut outside = Vec::new();
        for account in &accounts {
            if self.truth.view(conversation, *account)?.is_none_or(|view| !view.member.is_member()) {
                outside.push(*account);
            }
        }
        let (from, role) =
            if !outside.is_empty() && self.rng.chance(700) { (outside, Role::Owner) } else { (accounts, Role::None) };
        let Some(account) = self.rng.pick(&from) else { return Ok(()) };
        self.fire(Fault::Members);
        self.note(format_args!("account {} becomes {role:?}", account.0));
        self.ask(
            at,
            Method::ChangeMembers,
            &ChangeMembers { conversation, changes: vec![MemberChange { account, role }].into() },
        )
    }

    /// Notes a new post in the ledger. Returns its tag, and its text if it `has_text`.
    fn compose(&mut self, at: usize, id: ConversationId, has_text: bool) -> (PostTag, String) {
        let tag = PostTag(self.rng.bytes());
        let number = self.ledger.posts.len();
        let is_encrypted = self.devices[at].conversation(id, Conversation::is_encrypted) == Some(true);
        let text = match (has_text, is_encrypted) {
            (false, _) => String::new(),
            (true, true) => format!("{SECRET}{number}"),
            (true, false) => format!("plain-{number}"),
        };
        self.note(format_args!("d{at} queues post {number} in {}", self.ledger.name(id)));
        let post = Post {
            device: at,
            conversation: id,
            text: text.clone(),
            number,
            order: 0,
            round: self.ledger.round,
            is_waiting: false,
            is_in_copy: false,
            may_overtake: !has_text && !is_encrypted,
            was_logged: false,
            passed_by: std::collections::BTreeSet::new(),
            target: None,
        };
        self.ledger.posts.insert(tag, post);
        (tag, text)
    }

    /// Posts a message, which may disappear after some seconds.
    pub(super) fn say(&mut self, at: usize, id: ConversationId, expires_s: Option<u64>) -> Checked {
        if !self.devices[at].knows(id) {
            return Ok(());
        }
        let (tag, text) = self.compose(at, id, true);
        let mut draft = Draft::text(EventKind::Message, Seq(0), &text);
        draft.extensions = draft.extensions.with_expiry(expires_s);
        self.command(at, Command::Tagged(tag, Box::new(Command::Post(id, draft))))
    }

    /// Reacts to a message on the device, or edits or deletes an own one.
    fn change_message(&mut self, at: usize, id: ConversationId) -> Checked {
        let Device { actor, handset, .. } = &self.devices[at];
        let disk = &handset.disk;
        // An app reads after the writes, so it never sees events that the core has already removed.
        let epoch = self.devices[at].conversation(id, |conv| conv.row.held.epoch);
        let is_current = disk.written.conversation(id).map(|row| row.held.epoch) == epoch;
        let events = (1..=disk.written.cursor(id).0).filter_map(|seq| disk.written.event(id, Seq(seq)));
        let messages: Vec<_> = events
            .filter(|event| is_current && event.kind == EventKind::Message && event.content_type == ContentType::Text)
            .map(|event| (event.seq, event.author == actor.account))
            .collect();
        let Some((seq, is_own)) = self.rng.pick(&messages) else { return Ok(()) };
        let choice = if is_own { self.rng.below(3) } else { 0 };
        let (tag, text) = self.compose(at, id, choice < 2);
        let command = match choice {
            0 => Command::Post(id, Draft::text(EventKind::Reaction, seq, &text)),
            1 => Command::Change(id, seq.into(), ItemChange::Edit(Draft::text(EventKind::Edit, seq, &text))),
            _ => Command::Change(id, seq.into(), ItemChange::Delete),
        };
        self.command(at, Command::Tagged(tag, Box::new(command)))
    }

    /// Posts a message. Edits it or reacts to it, if it is acknowledged before its event arrives.
    fn change_early(&mut self, at: usize, id: ConversationId) -> Checked {
        self.say(at, id, None)?;
        for _ in 0..200 {
            self.run_for(1)?;
            let acknowledged = self.devices[at].conversation(id, |conv| {
                let posts = conv.outbox.pending();
                let mut messages = posts.iter().filter(|post| post.draft.kind == EventKind::Message);
                messages.find_map(|post| post.seq.zip(post.tag))
            });
            let Some(acknowledged) = acknowledged else { break };
            let Some((seq, target)) = acknowledged else { continue };
            let (tag, text) = self.compose(at, id, true);
            self.ledger.posts.entry(tag).and_modify(|post| post.target = Some(target));
            self.count(Case::EarlyChange);
            let command = if self.rng.chance(500) {
                Command::Post(id, Draft::text(EventKind::Reaction, seq, &text))
            } else {
                Command::Change(id, seq.into(), ItemChange::Edit(Draft::text(EventKind::Edit, seq, &text)))
            };
            return self.command(at, Command::Tagged(tag, Box::new(command)));
        }
        Ok(())
    }

    /// Posts in each conversation. No excuse of a member that takes part is left by now.
    pub(super) fn post_everywhere(&mut self) -> Checked {
        for id in self.ledger.conversations.clone() {
            let is_in = |conv: &Conversation| conv.row.role != Role::None && conv.row.standing == Standing::Normal;
            let takes_part = |device: &Device| device.conversation(id, is_in) == Some(true);
            if let Some(at) = self.any_device(|device| device.is_running() && device.is_honest() && takes_part(device))
            {
                self.say(at, id, None)?;
            }
        }
        Ok(())
    }
}
