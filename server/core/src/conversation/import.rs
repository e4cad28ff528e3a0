//! Applies history that an operator or a backend imports from another chat system.
//!
//! 1. An operator's import writes only to conversations that it has created under the same key. A
//!    backend's import writes only to its own conversations.
//! 2. Each imported post has a writer of its own, derived from its id in the other system. So a
//!    repeat adds nothing, and a later export may overlap an earlier one.
//! 3. Events get their original times, but times never decrease within a conversation. Message ids
//!    are those of the present, so that inbox cursors find the events.
//! 4. A member who had no unread message before a command has none after it, and so gets no push.

use std::collections::BTreeMap;

use rove_protocol::extension::Extensions;
use rove_protocol::ids::{AccountId, ConversationId, DeviceId, PostNo, Seq, WriterId};
use rove_protocol::kinds::EventRelation;
use rove_protocol::limits;
use rove_protocol::message::{AccountRef, Body as _, CustomData, Event, Post, Right};
use rove_protocol::registry::{ContentType, ConversationKind, ErrorCode, EventKind, PostExtension, Role};

use super::encryption::RosterNumbers;
use super::files::Files;
use super::membership::{Membership, is_account};
use super::posts::{PostTerms, Posts, Writers};
use super::read::app::last_fixed_event;
use super::rows::{ImportRow, Recorded, Row as _};
use super::state::{End, RoleChange, Transaction, decoded, failed};
use super::{Consent, ConversationRow, Mention, ReadError, keys};
use crate::apply_version::WITH_OVERSIGHT;
use crate::command::import::{
    Import, Imported, ImportedPost, MOST_BYTES, MessageDetails, Readers, STEP_BYTES, Step, Target,
};
use crate::command::{Actor, ConversationOutcome, FileCheck, PostCheck, Verdict};
use crate::store::StateRead;

impl Import {
    /// Returns the id of the conversation. There is no account 0, so no client can take the id of
    /// an imported group.
    pub fn conversation(&self) -> ConversationId {
        match self.target {
            Target::Direct { peer } => ConversationId::direct(self.creator, peer),
            Target::Group { .. } => ConversationId::group(AccountId(0), self.key),
            Target::OfBackend { conversation } => conversation,
        }
    }

    /// Checks all but the total size, which [`Import::split`] reduces.
    pub fn is_valid(&self) -> bool {
        let has_valid_target = match &self.target {
            Target::Direct { peer } => is_account(*peer) && *peer != self.creator && self.members.is_empty(),
            Target::Group { title } => title.len() <= limits::TITLE,
            Target::OfBackend { .. } => self.members.is_empty(),
        };
        let is_valid_step = |step: &Step| match step {
            Step::Post(post) => match post.kind.relation() {
                EventRelation::Item | EventRelation::Annotates => {
                    post.kind.is_posted() && post.mentions.len() <= limits::MENTIONS
                }
                EventRelation::Replaces | EventRelation::Erases => false,
            },
            Step::Files { post, files, .. } => {
                post.kind == EventKind::Message
                    && post.mentions.len() <= limits::MENTIONS
                    && (1..=limits::FILES_PER_POST).contains(&files.len())
            }
            Step::Detailed { post, details } => {
                post.kind == EventKind::Message
                    && post.mentions.len() <= limits::MENTIONS
                    && details.files.len() <= limits::FILES_PER_POST
            }
            Step::Leave(_) => true,
        };
        has_valid_target
            && is_account(self.creator)
            && self.members.len() <= limits::MEMBERS_PER_REQUEST
            && self
                .members
                .iter()
                .all(|(account, role)| is_account(*account) && role.may_post() && *role <= Role::Owner)
            && self.steps.iter().all(|step| is_valid_step(step) && step.bytes() <= STEP_BYTES)
    }
}

/// The unread state of a member before a command.
struct Reader {
    account: AccountId,
    has_read_all: bool,
    mentions: Vec<Mention>,
}

/// Turns an import into changes of members and posts. Owns the keys of imports.
pub(crate) struct Importer<'t, 'a, S> {
    tx: &'t mut Transaction<'a, S>,
    writers: &'t mut Writers,
    rosters: &'t mut RosterNumbers,
    terms: PostTerms,
    /// The backend of the user whose command may create a conversation.
    creates_for: Option<AccountId>,
}

impl<'t, 'a, S: StateRead> Importer<'t, 'a, S> {
    pub(crate) fn new(
        tx: &'t mut Transaction<'a, S>,
        writers: &'t mut Writers,
        rosters: &'t mut RosterNumbers,
        terms: PostTerms,
        creates_for: Option<AccountId>,
    ) -> Self {
        // Imported history is not moderated.
        let terms = PostTerms { checked: Some(PostCheck { verdict: Verdict::Allowed, digest: None }), ..terms };
        Self { tx, writers, rosters, terms, creates_for }
    }

    pub(crate) fn import(
        &mut self,
        import: Import,
        readers: &Readers,
        check: Option<FileCheck>,
    ) -> Result<ConversationOutcome, ReadError> {
        if !import.is_valid() || import.steps.iter().map(Step::bytes).sum::<usize>() > MOST_BYTES {
            return Ok(failed(ErrorCode::InvalidArgument));
        }
        let id = import.conversation();
        let files = import.files().collect::<Vec<_>>();
        // A message cannot be inserted later, so the steps after it must not be applied without it.
        if !files.is_empty()
            && let Some(code) = Files::new(self.tx).absence(id, &files, check)?
        {
            return Ok(failed(code));
        }
        if let Some(outcome) = self.prepare(id, &import)? {
            return Ok(outcome);
        }
        let before = End::of(self.tx.conversation(id)?);
        let readers = self.readers(id, readers, before)?;
        let mut imported = Imported::default();
        for step in import.steps {
            let (post, details) = match step {
                Step::Post(post) => (post, MessageDetails::default()),
                Step::Files { post, files, body } => {
                    (post, MessageDetails { files, body, ..MessageDetails::default() })
                }
                Step::Detailed { post, details } => (post, *details),
                Step::Leave(account) => {
                    self.remove_imported(id, account)?;
                    continue;
                }
            };
            self.import_post(id, (post, details), check, import.append_late, &mut imported)?;
        }
        let end = End::of(self.tx.conversation(id)?);
        if end.head > before.head {
            for Reader { account, has_read_all, mentions } in readers {
                self.tx.own_change(id, account, |member| {
                    member.mentions = mentions;
                    if has_read_all {
                        (member.read, member.seen) = (member.left.unwrap_or(end.head), end.messages);
                    }
                })?;
            }
        }
        Ok(ConversationOutcome::Imported(imported))
    }

    /// Creates the conversation, or adds members. Returns the outcome if the import ends here.
    fn prepare(&mut self, id: ConversationId, import: &Import) -> Result<Option<ConversationOutcome>, ReadError> {
        let marker = keys::import(self.tx.partition(), id);
        let own = ImportRow { key: import.key };
        if matches!(import.target, Target::OfBackend { .. }) {
            if self.tx.find_conversation(id)?.is_none_or(|row| row.backend() != Some(import.creator)) {
                return Ok(Some(failed(ErrorCode::NotFound)));
            }
            self.backdate_notices(id, import.time_ms)?;
        } else if self.tx.find_conversation(id)?.is_none() {
            self.tx.append_row(marker, own.encode(self.tx.version()));
            self.backdated(id, import.time_ms, |this| this.create_imported(id, import))?;
        } else if self.tx.appended_row(&marker)?.map(|row| ImportRow::decode(&row)).transpose()? == Some(own) {
            if self.tx.version() >= WITH_OVERSIGHT {
                self.membership().adopt(id)?;
            }
            self.backdated(id, import.time_ms, |this| this.add_imported(id, import))?;
        } else if self.tx.conversation(id)?.consent.blocks() != Consent::NONE {
            // After `NameTaken`, the two accounts would get a group, in which the block is void.
            let refused = import.steps.iter().map(|step| u32::from(step.post().is_some())).sum();
            return Ok(Some(ConversationOutcome::Imported(Imported { refused, ..Imported::default() })));
        } else {
            return Ok(Some(failed(ErrorCode::NameTaken)));
        }
        Ok(None)
    }

    /// Moves the last notices back to a time, so that history can follow them.
    fn backdate_notices(&mut self, id: ConversationId, time_ms: u64) -> Result<(), ReadError> {
        let row = self.tx.conversation(id)?.clone();
        let (fixed, earliest_ms) = last_fixed_event(&row, |seq| decoded(&self.tx.event(id, seq)?))?;
        if !(earliest_ms..row.last_event_time_ms).contains(&time_ms) {
            return Ok(());
        }
        for seq in (fixed.0 + 1..=row.head.0).map(Seq) {
            let stored = self.tx.event(id, seq)?;
            let event = decoded(&stored)?;
            self.tx.replace_event(id, &stored, &Event { time_ms: event.time_ms.min(time_ms), ..event });
        }
        self.tx.change_conversation(id, |row| row.last_event_time_ms = time_ms)
    }

    /// Runs `change` with the partition's clock set back to `time_ms`, but not to before the last
    /// event of the conversation.
    fn backdated<T>(
        &mut self,
        id: ConversationId,
        time_ms: u64,
        change: impl FnOnce(&mut Self) -> Result<T, ReadError>,
    ) -> Result<T, ReadError> {
        let row = self.tx.find_conversation(id)?;
        let earliest_ms = row.map_or(0, |row| row.last_event_time_ms);
        let saved = self.tx.set_clock_back(id, time_ms.max(earliest_ms));
        let result = change(self);
        self.tx.restore_clock(saved);
        result
    }

    fn create_imported(&mut self, id: ConversationId, import: &Import) -> Result<(), ReadError> {
        let creator = import.creator;
        let (row, members) = match &import.target {
            Target::Direct { peer } => {
                let peers = [creator.min(*peer), creator.max(*peer)];
                (ConversationRow::empty(ConversationKind::Direct, peers), peers.map(|one| (one, Role::Member)).to_vec())
            }
            Target::Group { title } => {
                let empty = ConversationRow::empty(ConversationKind::Group, [AccountId(0); 2]);
                let mut members: BTreeMap<_, _> = import.members.iter().copied().collect();
                members.insert(creator, Role::Owner);
                (ConversationRow { title: title.clone(), ..empty }, members.into_iter().collect())
            }
            Target::OfBackend { .. } => return Ok(()),
        };
        self.membership().create(id, creator, row, members)
    }

    fn add_imported(&mut self, id: ConversationId, import: &Import) -> Result<(), ReadError> {
        let row = self.tx.conversation(id)?;
        let end = End::of(row);
        let mut members = row.member_count;
        let mut owners = row.owner_count;
        let mut changes = Vec::new();
        for (account, new) in import.members.iter().copied().collect::<BTreeMap<_, _>>() {
            let is_new = self.tx.find_member(id, account)?.is_none();
            // A group that all members have left stays empty.
            if is_new && (1..limits::MEMBERS).contains(&members) {
                changes.push(RoleChange { account, old: Role::None, new });
                members += 1;
                owners += u32::from(new == Role::Owner);
            }
        }
        if changes.is_empty() {
            return Ok(());
        }
        self.membership().commit_changes(import.creator, id, end, &changes, (members, owners), Extensions::default())
    }

    fn remove_imported(&mut self, id: ConversationId, account: AccountId) -> Result<(), ReadError> {
        let member = self.tx.find_member(id, account)?;
        // A repeat must not remove an account that the members have added again, or have promoted.
        let is_as_imported = member.is_some_and(|member| member.role == Role::Member && member.earlier.is_empty());
        let row = self.tx.conversation(id)?;
        if !is_as_imported || row.kind == ConversationKind::Direct {
            return Ok(());
        }
        let end = End::of(row);
        let counts = (row.member_count.saturating_sub(1), row.owner_count);
        let leave = [RoleChange { account, old: Role::Member, new: Role::None }];
        self.backdated(id, 0, |this| {
            this.membership().commit_changes(account, id, end, &leave, counts, Extensions::default())
        })
    }

    fn readers(&mut self, id: ConversationId, members: &Readers, end: End) -> Result<Vec<Reader>, ReadError> {
        let mut readers = Vec::new();
        for account in members.accounts() {
            let member = self.tx.find_member(id, account)?;
            readers.extend(member.filter(|member| member.is_member()).map(|member| Reader {
                account,
                has_read_all: member.seen >= end.messages,
                mentions: member.mentions.clone(),
            }));
        }
        Ok(readers)
    }

    fn import_post(
        &mut self,
        id: ConversationId,
        (post, details): (ImportedPost, MessageDetails),
        check: Option<FileCheck>,
        append_late: bool,
        imported: &mut Imported,
    ) -> Result<(), ReadError> {
        let ImportedPost { writer, author, time_ms, .. } = post;
        let is_message = post.kind == EventKind::Message;
        let parent = post.parent.map(|parent| self.imported_seq(id, parent)).transpose()?.flatten();
        let member = self.tx.find_member(id, author)?;
        let role = member.map_or(Role::None, |member| member.role);
        // A reply without a visible root becomes an ordinary message.
        let parent = parent.filter(|seq| member.is_some_and(|member| member.may_see(*seq)));
        // `post` would record a refusal, and a later run would get it again.
        let row = self.tx.conversation(id)?;
        let may_post = row.allows(Right::Post, role) && !row.lacks_consent(author, post.kind) && !row.is_encrypted();
        let age_ms = self.tx.time_ms().saturating_sub(time_ms);
        if self.imported_seq(id, writer)?.is_some() {
            imported.repeated += 1;
        } else if is_message && self.terms.oldest_s.is_some_and(|oldest_s| age_ms / 1_000 >= oldest_s) {
            imported.expired += 1;
        } else if !may_post {
            imported.refused += 1;
        } else if !is_message && parent.is_none() {
            imported.orphaned += 1;
        } else if time_ms > self.tx.time_ms() {
            imported.future += 1;
        } else if is_message && !append_late && time_ms < self.tx.conversation(id)?.last_event_time_ms {
            imported.late += 1;
        } else {
            let actor = Actor { account: author, device: DeviceId(0) };
            let reply_to = details.reply_to.map(|other| self.imported_seq(id, other)).transpose()?.flatten();
            let member = self.tx.find_member(id, author)?;
            let reply_to = reply_to.filter(|seq| member.is_some_and(|member| member.may_see(*seq)));
            let is_unlinked =
                post.parent.is_some() != parent.is_some() || details.reply_to.is_some() != reply_to.is_some();
            let bytes = post_of(post, details, parent, reply_to).encode_body().into();
            match self.backdated(id, time_ms, |this| this.posts().post(id, actor, writer, &bytes, u64::MAX, check))? {
                ConversationOutcome::Posted(_) if is_message => {
                    imported.messages += 1;
                    imported.unlinked += u32::from(is_unlinked);
                }
                ConversationOutcome::Posted(_) => imported.reactions += 1,
                _ => imported.refused += 1,
            }
        }
        Ok(())
    }

    /// Returns the seq of an imported post.
    fn imported_seq(&mut self, id: ConversationId, writer: WriterId) -> Result<Option<Seq>, ReadError> {
        let row = self.writers.get(self.tx, (id, writer))?;
        Ok(row.filter(|row| row.device == DeviceId(0)).and_then(|row| match row.open.first()?.recorded {
            Recorded::Posted(seq) => Some(seq),
            Recorded::Refused(_) => None,
        }))
    }

    fn membership(&mut self) -> Membership<'_, 'a, S> {
        Membership::new(self.tx, self.rosters, self.creates_for)
    }

    fn posts(&mut self) -> Posts<'_, 'a, S> {
        Posts::new(self.tx, self.writers, self.rosters, self.terms)
    }
}

fn post_of(post: ImportedPost, details: MessageDetails, parent: Option<Seq>, reply_to: Option<Seq>) -> Post {
    let MessageDetails { data, files, body, .. } = details;
    let data = data.map(|(data_type, json)| CustomData::new(data_type, json));
    let content_type = if files.is_empty() { ContentType::Text } else { ContentType::Files };
    let body = if files.is_empty() { post.text.into_bytes() } else { body };
    Post {
        post_no: PostNo(1),
        kind: post.kind,
        refers_to: reply_to.or(parent).unwrap_or_default(),
        content_type,
        crypto_epoch: 0,
        mentions: post.mentions.into_iter().map(|account| AccountRef { account }).collect(),
        body: body.into(),
        extensions: Extensions::default()
            .with_thread(if post.kind == EventKind::Message { parent } else { None })
            .with_format(post.is_formatted)
            .with_flag(PostExtension::Automatic, post.is_automatic)
            .with_data(data.as_ref())
            .with_files(&files),
    }
}
