//! Answers the search for people, in one conversation or in all conversations of the account.
//!
//! The candidates are accounts that `GetConversation` lists to this account, and the answer has
//! what `GetProfiles` shows of them. So the search reveals nothing new, and needs no index.
//! It reads in short steps, between which other accounts have their turns.

use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::sync::Arc;

use rove_core::conversation::View;
use rove_core::conversation::{ReadError, read};
use rove_core::directory::{AccountRow, AccountState, DirectoryError};
use rove_core::push::look::People as _;
use rove_core::store::StateRead;
use rove_protocol::ids::{AccountId, ConversationId, PartitionId, Seq};
use rove_protocol::message::{AvatarId, FindPeople, FoundPeople, FoundPerson};
use rove_protocol::registry::{ConversationKind, ErrorCode, EventKind, Role};
use rove_text::Query;

use super::control::{self, Refusal, Reply};
use crate::edge::session::Session;
use crate::edge::view::view_at;

/// Rows that one step reads: a few milliseconds.
const STEP: usize = 1_000;
/// Limit of the conversations that a search of all conversations looks at.
const CONVERSATIONS: usize = 5_000;
/// Limit of the memberships that it reads: three groups of the largest size.
const MEMBERSHIPS: usize = 30_000;
/// The newest events in which recent authors are looked for, and a limit of their bytes.
const RECENT_EVENTS: u64 = 200;
const RECENT_BYTES: usize = 256 * 1_024;

#[derive(Debug, Clone, Copy)]
struct Candidate {
    role: Role,
    /// Higher for an account that the user is more likely to mean.
    closeness: u64,
}

/// The accounts whose names are compared.
#[derive(Default)]
struct Candidates {
    all: BTreeMap<AccountId, Candidate>,
    /// The rows that were read to find them.
    rows: usize,
    is_partial: bool,
}

pub(super) async fn find(session: &Arc<Session>, find: FindPeople) -> Reply<FoundPeople> {
    session.edge.hub.limits().find_people(session.account(), session.node.now_ms())?;
    let candidates = match find.conversation {
        Some(id) => of_conversation(session, id).await?,
        None => of_account(session).await?,
    };
    // The limit makes the next search wait. This one has begun.
    session.edge.hub.limits().read_people(session.account(), candidates.rows, session.node.now_ms());

    let wanted = Arc::new(Wanted::new(&find.text));
    let ids: Vec<AccountId> = candidates.all.keys().copied().collect();
    let mut matches = Vec::new();
    for step in ids.chunks(STEP) {
        let step = step.to_vec();
        let wanted = wanted.clone();
        let read = session.node.read_directory(move |directory| {
            Ok(directory.accounts(&step)?.into_iter().filter_map(|row| wanted.compare(row)).collect::<Vec<_>>())
        });
        matches.append(&mut control::directory(read.await)?);
    }
    let total = u32::try_from(matches.len()).unwrap_or(u32::MAX);
    let read = session.node.read_directory(move |directory| -> Result<_, DirectoryError> {
        let mut people = page(matches, &candidates.all, find.skip as usize, find.limit as usize);
        for person in &mut people {
            person.avatar = directory.avatar(person.account)?.map(|file| AvatarId::of(file.sha256).0);
        }
        Ok(FoundPeople::new(people.into(), total, !candidates.is_partial))
    });
    Ok(control::directory(read.await)?)
}

/// Returns the members of a conversation. Its recent authors are the closest.
async fn of_conversation(session: &Arc<Session>, id: ConversationId) -> Result<Candidates, Refusal> {
    let authors = view_at(session, id, Seq(0), move |state, partition, view| authors(state, partition, id, view));
    let (view, authors) = authors.await?;
    if !view.member.is_member() {
        return Err(ErrorCode::Forbidden.into());
    }
    let mut candidates = Candidates::default();
    for (account, role) in members(session, id).await? {
        let closeness = authors.get(&account).map_or(0, |seq| seq.0);
        candidates.all.insert(account, Candidate { role, closeness });
    }
    candidates.rows = candidates.all.len();
    Ok(candidates)
}

/// Returns the authors of the newest messages that the account may see, with their last seqs.
fn authors(
    store: &impl StateRead,
    partition: PartitionId,
    id: ConversationId,
    view: &View,
) -> Result<BTreeMap<AccountId, Seq>, ReadError> {
    let mut authors = BTreeMap::new();
    let mut bytes = 0;
    let end = view.end().0;
    for seq in (end.saturating_sub(RECENT_EVENTS) + 1..=end).rev().map(Seq).filter(|seq| view.member.may_see(*seq)) {
        if bytes >= RECENT_BYTES {
            break;
        }
        let Some(event) = read::event(store, partition, id, seq)? else { break };
        bytes += event.body.len();
        let prefix = read::EventPrefix::of(&event.body)?;
        if prefix.kind == EventKind::Message {
            authors.entry(prefix.author).or_insert(seq);
        }
    }
    Ok(authors)
}

async fn members(session: &Session, id: ConversationId) -> Result<Vec<(AccountId, Role)>, ErrorCode> {
    let partition = session.node.partition_of(id);
    let mut all = Vec::<(AccountId, Role)>::new();
    loop {
        let after = all.last().map_or(AccountId(0), |(account, _)| *account);
        let step =
            control::state(session.node.read(move |state| read::members(state, partition, id, after, STEP)).await)?;
        all.extend(step.iter().map(|(account, row)| (*account, row.role)));
        if step.len() < STEP {
            return Ok(all);
        }
    }
}

/// Returns the other members of the account's conversations, without accounts that it blocks.
/// Members of smaller conversations are closer, and are read first.
async fn of_account(session: &Session) -> Result<Candidates, ErrorCode> {
    let account = session.account();
    let mut candidates = Candidates::default();
    let mut conversations = conversations(session, &mut candidates).await?;
    conversations.sort_unstable_by_key(|(size, partition, id)| (*size, *partition, *id));
    let mut memberships = 0;
    let mut rest = conversations.as_slice();
    while !rest.is_empty() {
        let mut rows = 0;
        let fits = rest.iter().take_while(|(size, ..)| {
            rows += size;
            rows <= STEP
        });
        let step;
        (step, rest) = rest.split_at(fits.count().max(1));
        memberships += step.iter().map(|(size, ..)| size).sum::<usize>();
        if memberships > MEMBERSHIPS {
            candidates.is_partial = true;
            break;
        }
        for (member, size) in members_of_all(session, step.to_vec()).await? {
            candidates.rows += 1;
            candidates.all.entry(member).or_insert(Candidate { role: Role::None, closeness: u64::MAX - size as u64 });
        }
    }
    for left_out in session.edge.hub.blocked_by(account).iter().chain([&account]) {
        candidates.all.remove(left_out);
    }
    Ok(candidates)
}

/// A conversation, after the number of its members.
type Listed = (usize, PartitionId, ConversationId);

/// Returns the members of one large or several small conversations, each with the size of its own.
async fn members_of_all(session: &Session, step: Vec<Listed>) -> Result<Vec<(AccountId, usize)>, ErrorCode> {
    if let [(size, _, id)] = step[..] {
        return Ok(members(session, id).await?.into_iter().map(|(account, _)| (account, size)).collect());
    }
    let read = session.node.read(move |state| -> Result<_, ReadError> {
        let mut all = Vec::new();
        for (size, partition, id) in step {
            let members = read::members(state, partition, id, AccountId(0), STEP)?;
            all.extend(members.into_iter().map(|(account, _)| (account, size)));
        }
        Ok(all)
    });
    control::state(read.await)
}

/// Returns the conversations in which the account takes part. A request that it has declined or not
/// answered does not count.
async fn conversations(session: &Session, candidates: &mut Candidates) -> Result<Vec<Listed>, ErrorCode> {
    let account = session.account();
    let partitions = session.node.partitions();
    let read = session.node.read(move |state| -> Result<_, ReadError> {
        let mut ids = Vec::new();
        for partition in (1..=partitions).map(PartitionId) {
            read::memberships(state, partition, account, &mut |id| {
                ids.push((partition, id));
                ids.len() <= CONVERSATIONS
            })?;
        }
        Ok(ids)
    });
    let mut ids = control::state(read.await)?;
    candidates.is_partial = ids.len() > CONVERSATIONS;
    ids.truncate(CONVERSATIONS);
    candidates.rows += 2 * ids.len();
    let mut all = Vec::new();
    for step in ids.chunks(STEP / 2).map(<[_]>::to_vec) {
        let read = session.node.read(move |state| -> Result<Vec<Listed>, ReadError> {
            let takes_part = |view: &View| view.member.is_member() && view.standing(account).is_none();
            let mut some = Vec::new();
            for (partition, id) in step {
                if let Some(View { row, .. }) = View::read(state, partition, id, account)?.filter(takes_part) {
                    // A direct conversation comes before a group of two.
                    let size = row.member_count as usize + usize::from(row.kind != ConversationKind::Direct);
                    some.push((size, partition, id));
                }
            }
            Ok(some)
        });
        all.append(&mut control::state(read.await)?);
    }
    Ok(all)
}

/// The text of a search.
struct Wanted {
    words: Query,
    /// The text as the beginning of a handle, which may have signs that no word has.
    handle: String,
}

struct Match {
    is_exact: bool,
    /// The folded name, or the handle of an account without a name.
    order: String,
    account: AccountId,
    handle: String,
    name: String,
}

impl Wanted {
    fn new(text: &str) -> Self {
        Self { words: Query::new(text), handle: rove_text::handle_key(rove_text::bare_handle(text)) }
    }

    fn compare(&self, AccountRow { id, handle, name, state, .. }: AccountRow) -> Option<Match> {
        let key = rove_text::handle_key(&handle);
        let is_match = key.starts_with(&self.handle) || self.words.matches(&format!("{name} {handle}"));
        (is_match && state != AccountState::Erased).then(|| Match {
            is_exact: key == self.handle,
            order: rove_text::fold(if name.is_empty() { &handle } else { &name }),
            account: id,
            handle,
            name,
        })
    }
}

/// Returns a page of the matches: the exact handle first, then by closeness, then by name.
fn page(
    mut matches: Vec<Match>,
    candidates: &BTreeMap<AccountId, Candidate>,
    skip: usize,
    limit: usize,
) -> Vec<FoundPerson> {
    matches.sort_by_cached_key(|one| {
        let closeness = candidates.get(&one.account).map(|candidate| candidate.closeness);
        (!one.is_exact, Reverse(closeness), one.order.clone(), one.account)
    });
    let person = |Match { account, handle, name, .. }| {
        let role = candidates.get(&account).map_or(Role::None, |candidate| candidate.role);
        FoundPerson::new(account, handle, name, None, role)
    };
    matches.into_iter().skip(skip).take(limit).map(person).collect()
}
