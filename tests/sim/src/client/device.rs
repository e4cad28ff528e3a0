//! The device of a simulated client: its faults, and what it records in the journal.

mod calls;
mod inbox;
mod streams;

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use rove_client_core::api::Shell as _;
use rove_client_core::client::{Action, CallId, Client as Core, Command, Conversation, Event, Note, Query};
use rove_client_core::outbox::{self, Outcome};
use rove_client_core::storage::store::Change;
use rove_core::command::Actor;
use rove_protocol::ids::{ConversationId, PostNo, Seq, WriterId};
use rove_protocol::registry::ErrorCode;

use super::{ClientAction, ClientContext, digest};
use crate::bugs::Bug;
use crate::device::{DeviceRequest, Disk, Handset, Process, Rows, options};
use crate::journal::{ClientId, Message, PostEnd, Record};
use crate::node::FOUNDERS;
use crate::wire::{SessionId, address};
use calls::Call;
use inbox::Listing;
use streams::{GroupStream, Session};

/// The number of copies of its store that a device keeps: the newest ones, some of which may be of
/// a state that an earlier restore has abandoned.
const COPIES: usize = 4;

pub(crate) struct Device {
    pub(crate) id: ClientId,
    pub(crate) actor: Actor,
    /// The conversation that is always open, and whose posts and events are recorded. The reader
    /// has none.
    pub(crate) group: Option<ConversationId>,
    /// When a node last sent something about the group.
    pub(super) heard_us: u64,
    /// Whether a node has answered that the group does not exist.
    pub(super) lacks_group: bool,
    handset: Handset,
    /// The process of the handset, which is never switched off in this world.
    process: Process,
    calls: Vec<Call>,
    copies: VecDeque<Rows>,
    sessions: BTreeMap<SessionId, Session>,
    stream: Option<GroupStream>,
    listing: Listing,
    /// The events and the unavailable ranges of the page that is arriving.
    page: Vec<(Seq, Seq, Option<Message>)>,
    /// The numbers of posts that this process has sent, by their digests.
    numbers: BTreeMap<u64, (WriterId, PostNo)>,
    /// The posts that were sent since the store was new or restored.
    sent: BTreeSet<(WriterId, PostNo)>,
    /// The bodies of events, and the numbers of posts that were acknowledged.
    arrived: BTreeSet<u64>,
    acknowledged: BTreeSet<(WriterId, PostNo)>,
    /// Digests of posts that were cancelled before they were sent.
    cancelled_posts: BTreeSet<u64>,
    has_started: bool,
    was_restored: bool,
}

impl Device {
    pub(super) fn new(id: ClientId, actor: Actor, group: Option<ConversationId>) -> Self {
        let mut handset = Handset::new(actor, writer(id, 0));
        let process = handset.start(core(&handset.disk, group, id.0), id.0);
        Self {
            id,
            actor,
            group,
            heard_us: 0,
            lacks_group: false,
            handset,
            process,
            calls: Vec::new(),
            copies: VecDeque::new(),
            sessions: BTreeMap::new(),
            stream: None,
            listing: Listing::default(),
            page: Vec::new(),
            numbers: BTreeMap::new(),
            sent: BTreeSet::new(),
            arrived: BTreeSet::new(),
            acknowledged: BTreeSet::new(),
            cancelled_posts: BTreeSet::new(),
            has_started: false,
            was_restored: false,
        }
    }

    /// Reads the group, if the client has it.
    pub(super) fn look<T>(&self, look: impl FnOnce(&Conversation) -> T) -> Option<T> {
        self.process.look(|core| core.conversation(self.group?).map(look))
    }

    pub(super) fn cursor(&self) -> Seq {
        self.look(|conv| conv.row.held.cursor).unwrap_or_default()
    }

    pub(super) fn process(&self) -> &Process {
        &self.process
    }

    /// Lets the disk and the client core continue.
    pub(super) fn wake(&mut self, context: &mut ClientContext<'_>) {
        if !std::mem::replace(&mut self.has_started, true) {
            self.process.set_time(context.now_us);
            for command in [Command::Start].into_iter().chain(self.group.map(Command::Open)) {
                self.process.call(command);
            }
            self.advance(None, context);
        }
        if let Some(changes) = self.handset.under_way.take() {
            self.write(&changes, context);
            self.notify_core(Event::Stored(Ok(())), context);
        }
        self.notify_core(Event::Woke, context);
        // A copy without queued posts has nothing to repeat.
        if context.copies_stores && context.rng.chance(200) && !self.handset.disk.written.outbox().is_empty() {
            self.copies.truncate(COPIES - 1);
            self.copies.push_front(self.handset.disk.written.clone());
        }
    }

    /// Kills the program, sometimes with a power failure, and starts it again with the data on the
    /// disk.
    pub(super) fn restart(&mut self, context: &mut ClientContext<'_>) {
        if let Some(changes) = self.handset.interrupt_write(context.rng) {
            self.write(&changes, context);
        }
        if context.rng.chance(500) {
            self.handset.disk.power_failure();
        }
        self.start_again(false, context);
    }

    /// Kills the program, and starts it again with an older copy of its store. Returns false if
    /// there is no copy.
    ///
    /// The client library recognises most copies when it opens them, and creates a writer then. The
    /// other copies look like the last store.
    pub(crate) fn restore(&mut self, context: &mut ClientContext<'_>) -> bool {
        let at = usize::try_from(context.rng.below(self.copies.len() as u64)).unwrap_or(0);
        let Some(mut rows) = self.copies.get(at).cloned() else { return false };
        if context.bug == Some(Bug::TornCopy) {
            rows.tear(&self.handset.disk.written);
        }
        if context.rng.chance(500) {
            rows.apply(&Change::Writer(writer(self.id, context.name())));
        }
        self.handset.disk.replace(rows);
        self.was_restored = true;
        self.sent.clear();
        // The copy may still contain posts that were cancelled later.
        for row in self.handset.disk.written.outbox() {
            self.cancelled_posts.remove(&digest(&row.item.draft.body));
        }
        self.start_again(true, context);
        true
    }

    /// Kills the program, and starts it again with an empty store.
    pub(super) fn set_up_anew(&mut self, context: &mut ClientContext<'_>) {
        self.handset.disk = Disk::new(self.actor, writer(self.id, context.name()));
        self.start_again(true, context);
    }

    fn start_again(&mut self, restored: bool, context: &mut ClientContext<'_>) {
        for session in self.handset.kill() {
            self.hang_up(session, context);
        }
        self.numbers.clear();
        self.kill_calls(context);
        let first = context.rng.below(FOUNDERS.len() as u64);
        self.process = self.handset.start(core(&self.handset.disk, self.group, first), context.rng.any());
        (self.has_started, self.stream, self.listing) = (false, None, Listing::default());
        if let Some(group) = self.group {
            context.record(Record::Restarted {
                client: self.id,
                after: self.handset.disk.written.cursor(group),
                restored,
            });
        }
    }

    /// Writes a transaction. Posts without another outcome may leave the store only if they are in
    /// the log.
    fn write(&mut self, changes: &[Change], context: &mut ClientContext<'_>) {
        let is_synced = changes.iter().any(Change::is_durable);
        for change in changes {
            match change {
                Change::Outbox { change: outbox::Change::Put(item), .. } if is_synced => {
                    context.record(Record::PostSynced { client: self.id, digest: digest(&item.draft.body) });
                }
                Change::Outbox { change: outbox::Change::Remove(local), .. } if self.is_unposted(*local) => {
                    self.wrong(&format!("removed post {local} from its store, but it is not in the log"), context);
                }
                _ => {}
            }
            self.handset.disk.apply(change);
        }
        if is_synced {
            self.handset.disk.sync();
        }
    }

    /// Returns whether a stored post of the group has no outcome that the device could know.
    fn is_unposted(&self, local: outbox::LocalId) -> bool {
        let row = self.handset.disk.written.post(local).filter(|row| Some(row.conversation) == self.group);
        row.filter(|row| row.item.void.is_none() && row.refused.is_none()).is_some_and(|row| {
            let is_posted =
                row.item.number.is_some_and(|number| self.acknowledged.contains(&(row.item.writer, number)));
            !is_posted && !self.arrived.contains(&digest(&row.item.draft.body))
        })
    }

    /// Cuts the connection, as a fault of the network.
    pub(super) fn cut(&mut self, context: &mut ClientContext<'_>) {
        if let Some(&(_, session)) = self.handset.links().all().first() {
            self.lost(session, context);
        }
    }

    pub(crate) fn lost(&mut self, session: SessionId, context: &mut ClientContext<'_>) {
        let Some(connection) = self.handset.cut_session(session) else { return };
        self.hang_up(session, context);
        self.notify_core(Event::ConnectionLost { connection, code: ErrorCode::Unavailable, by_peer: false }, context);
    }

    fn hang_up(&mut self, session: SessionId, context: &mut ClientContext<'_>) {
        self.sessions.remove(&session);
        context.actions.push(ClientAction::Disconnect(session));
    }

    fn notify_core(&mut self, event: Event, context: &mut ClientContext<'_>) {
        self.advance(Some(event), context);
    }

    /// Lets the client core and the calls continue, until all of them wait.
    fn advance(&mut self, event: Option<Event>, context: &mut ClientContext<'_>) {
        self.process.set_time(context.now_us);
        let process = self.process.clone();
        let mut events = VecDeque::from_iter(event);
        loop {
            if let Some(action) = process.next_action() {
                self.carry_out(action, &mut events, context);
            } else if let Some(event) = events.pop_front() {
                process.handle(event);
            } else {
                self.record_up_to_date(context);
                self.poll_calls(context);
                let Some(action) = process.next_action() else { return };
                self.carry_out(action, &mut events, context);
            }
        }
    }

    fn carry_out(&mut self, action: Action, events: &mut VecDeque<Event>, context: &mut ClientContext<'_>) {
        context.log.add(context.now_us, self.id.0, &action);
        self.observe(&action, context);
        match self.handset.carry_out(planted(action, context.bug), events) {
            Ok(Some(request)) => self.serve(request, events, context),
            Ok(None) => {}
            Err(error) => self.wrong(&format!("sent an invalid frame: {error}"), context),
        }
    }

    fn serve(&mut self, request: DeviceRequest, events: &mut VecDeque<Event>, context: &mut ClientContext<'_>) {
        match request {
            DeviceRequest::Dial { connection, node: target } => {
                let Some(node) = context.nodes.iter().find(|node| address(**node) == target).copied() else {
                    self.handset.dialled(connection, None, events);
                    return;
                };
                let session = context.name();
                self.handset.dialled(connection, Some(session), events);
                self.sessions.insert(session, Session { node, control: None, early: Vec::new() });
                context.actions.push(ClientAction::Connect(session, node));
                events.push_back(Event::Connected { connection, early: None });
            }
            DeviceRequest::HangUp(session) => self.hang_up(session, context),
            DeviceRequest::Send(session, message) => self.send(session, message, context),
            DeviceRequest::Write(changes) if context.rng.chance(300) => self.handset.under_way = Some(changes),
            DeviceRequest::Write(changes) => {
                self.write(&changes, context);
                events.push_back(Event::Stored(Ok(())));
            }
            DeviceRequest::StrayAnswer(call) => {
                self.wrong(&format!("answered {call:?}, for which no call waits"), context);
            }
        }
    }

    /// Records what an action tells the checker.
    fn observe(&mut self, action: &Action, context: &mut ClientContext<'_>) {
        // `Unavailable`: the node has closed the inbox too often.
        let usual = [ErrorCode::None, ErrorCode::Timeout, ErrorCode::GoingAway, ErrorCode::Unavailable];
        match action {
            Action::Disconnect { code, .. } if !usual.contains(code) => {
                self.wrong(&format!("closed a connection with an unexpected code: {code}"), context);
            }
            Action::Ended { call, outcome: Ok(outcome) } => self.ended(*call, outcome, context),
            Action::Note(Note::WriterMinted(_)) if !self.was_restored => {
                self.wrong("found posts on the server that it never sent, under its own writer id", context);
            }
            _ => {}
        }
    }

    fn wrong(&self, what: &str, context: &mut ClientContext<'_>) {
        context.record(Record::Wrong { what: format!("client {} {what}", self.id.0) });
    }

    fn ended(&mut self, call: CallId, outcome: &Outcome, context: &mut ClientContext<'_>) {
        let end = match *outcome {
            Outcome::Posted { seq, .. } => PostEnd::Posted(seq),
            Outcome::Refused(ErrorCode::Revoked) => PostEnd::Revoked,
            Outcome::Refused(_) => PostEnd::Refused,
        };
        let Some(digest) = self.process.take_post(call) else { return };
        if let Some((writer, post_no)) = self.numbers.remove(&digest)
            && let Some(conversation) = self.group
        {
            context.record(Record::PostEnded { client: self.id, conversation, writer, post_no, end });
        }
    }
}

/// Returns an action as a device with a planted bug carries it out.
fn planted(mut action: Action, bug: Option<Bug>) -> Action {
    if bug == Some(Bug::ReadSkipsEvent)
        && let Action::Read { query: Query::After(after, 2..), .. } = &mut action
    {
        *after = after.next();
    }
    action
}

/// Returns a writer of a client. `name` makes it unique.
fn writer(id: ClientId, name: u64) -> WriterId {
    WriterId((u128::from(id.0 + 1) << 64 | u128::from(name)).to_be_bytes())
}

/// Creates the client core. `first` selects the node to which it connects first.
fn core(disk: &Disk, group: Option<ConversationId>, first: u64) -> Core {
    // The client of a group reads all events from the beginning.
    Core::new(options(&FOUNDERS, first, if group.is_some() { u64::MAX } else { 2 }), disk.written.load())
}
