//! Answers the requests that list and search all people and the open groups.

use std::collections::BTreeSet;

use rove_core::conversation::read::{self, OPEN_GROUPS, OpenGroupSearch};
use rove_core::conversation::{ConversationRow, MemberRow, ReadError, Standing, View};
use rove_core::directory::names::{self, PeopleSearch};
use rove_core::directory::{AccountRow, DirectoryError};
use rove_core::policy::Action;
use rove_core::push::look::People as _;
use rove_protocol::ids::{AccountId, ConversationId, PartitionId};
use rove_protocol::limits;
use rove_protocol::message::{
    AvatarId, Browse, BrowseGroups, BrowsePeople, FoundPerson, GroupsPage, OpenGroup, PeoplePage,
};
use rove_protocol::registry::{ErrorCode, Role};

use super::control::{self, Refusal, Reply};
use super::policy;
use crate::edge::session::Session;

/// Limit of the entries that one page of people examines. Only a search for several common words
/// that few people have together gets there, and its page is then short.
const EXAMINED_ENTRIES: usize = 20 * names::STEP;

/// Refuses an account that may not browse. The users of a backend see only their app.
pub(super) async fn check(session: &Session) -> Result<(), ErrorCode> {
    session.check(Action::Browse)?;
    if policy::backend_of(session, session.account()).await?.is_some() { Err(ErrorCode::Forbidden) } else { Ok(()) }
}

/// Treats every group as closed for an account that may not browse. As with a wrong secret, the
/// join passes if it changes nothing.
pub(super) async fn check_join(session: &Session, id: ConversationId) -> Result<(), ErrorCode> {
    match check(session).await {
        Err(ErrorCode::Forbidden) => {
            let has_joined = |view: &View| view.member.is_member() || view.member.standing == Standing::Asked;
            policy::view(session, id).await?.filter(has_joined).map(drop).ok_or(ErrorCode::NotFound)
        }
        checked => checked,
    }
}

async fn begin(session: &Session) -> Result<(), Refusal> {
    check(session).await?;
    session.edge.hub.limits().find_people(session.account(), session.node.now_ms())?;
    Ok(())
}

pub(super) async fn people(
    session: &Session,
    BrowsePeople(Browse { text, cursor, limit, .. }): BrowsePeople,
) -> Reply<PeoplePage> {
    begin(session).await?;
    let limit = limit as usize;
    let mut search = PeopleSearch::new(&text, &cursor).ok_or(ErrorCode::InvalidArgument)?;
    let mut hidden: BTreeSet<AccountId> = session.edge.hub.blocked_by(session.account()).iter().copied().collect();
    hidden.insert(session.account());
    // Other accounts have their turns between the steps.
    while !search.is_finished() && search.found.len() < limit && search.examined < EXAMINED_ENTRIES {
        let hidden = hidden.clone();
        let step = session.node.read_directory(move |rows| {
            search.step(rows, limit, &|account| hidden.contains(&account)).map(|()| search)
        });
        search = control::directory(step.await)?;
    }
    session.edge.hub.limits().read_people(session.account(), search.examined, session.node.now_ms());
    let cursor = search.cursor();
    let people = session.node.read_directory(move |rows| {
        let person = |AccountRow { id, handle, name, .. }| {
            let avatar = rows.avatar(id)?.map(|file| AvatarId::of(file.sha256).0);
            Ok(FoundPerson::new(id, handle, name, avatar, Role::None))
        };
        search.found.into_iter().map(person).collect::<Result<_, DirectoryError>>()
    });
    Ok(PeoplePage::new(control::directory(people.await)?, cursor.into()))
}

pub(super) async fn groups(
    session: &Session,
    BrowseGroups(Browse { text, cursor, limit, .. }): BrowseGroups,
) -> Reply<GroupsPage> {
    begin(session).await?;
    let search = OpenGroupSearch::new(&text, &cursor, (limit as usize).min(limits::LISTED_GROUPS));
    let search = in_all_partitions(session, search).await?;
    let account = session.account();
    session.edge.hub.limits().read_people(account, search.examined, session.node.now_ms());
    let (ids, cursor) = search.finish();
    let team = control::directory(session.node.read_directory(|rows| rows.team()).await)?;
    let node = session.node.clone();
    let groups = session.node.read(move |state| -> Result<_, ReadError> {
        let mut groups = Vec::new();
        for id in ids {
            let partition = node.partition_of(id);
            let Some(row) = read::conversation(state, partition, id)?.filter(ConversationRow::is_open) else {
                continue;
            };
            let is_member = read::member(state, partition, id, account)?.as_ref().is_some_and(MemberRow::is_member);
            let is_default = team.default_groups().any(|default| default == id);
            let topic = row.settings().topic().to_owned();
            groups.push(OpenGroup::new(id, row.title, topic, row.member_count, is_member, is_default));
        }
        Ok(groups)
    });
    Ok(GroupsPage::new(control::state(groups.await)?.into(), cursor.into()))
}

async fn in_all_partitions(session: &Session, mut search: OpenGroupSearch) -> Result<OpenGroupSearch, ErrorCode> {
    let partitions = session.node.partitions();
    let read = session.node.read(move |state| {
        (1..=partitions).try_for_each(|partition| search.partition(state, PartitionId(partition))).map(|()| search)
    });
    control::state(read.await)
}

/// Refuses one more open group if the server has the most.
pub(super) async fn check_room(session: &Session) -> Result<(), ErrorCode> {
    let all = in_all_partitions(session, OpenGroupSearch::new("", &[], 0)).await?;
    if all.examined < OPEN_GROUPS { Ok(()) } else { Err(ErrorCode::LimitExceeded) }
}
