//! Finds the conversation that a command names, and waits for the connection.

use std::time::Duration;

use rove_client::ids::{ConversationId, Seq};
use rove_client::registry::{ConversationKind, ErrorCode, Role};
use rove_client::{
    Client, ConnectionState, Conversation, ConversationSummary, EncryptionStatus, Error, Filter, Standing, Version,
};
use rove_text::{bare_handle, handle_key, name_key, trim};
use tokio::sync::watch;

use super::error::Failure;
use super::group_names;
use super::waiting::{self, Limit};

/// How long a command waits for the server before it uses the data on this device. 10 s: twice the
/// handshake on a bad mobile link. A slower link [extends](Limit::Usual) it.
pub const TIMEOUT: Duration = Duration::from_secs(10);

/// The meaning of a command's target. A bare name is a handle. It is a title only after the server
/// has said that no account has this handle. Anyone can sign up with a free handle, or give a group
/// any title, so a name that fits both is refused.
#[derive(Debug, Clone, PartialEq, Eq)]
enum Meaning {
    Id(ConversationId),
    Handle(String),
    Title(String),
}

fn meaning(target: &str) -> Meaning {
    if let Ok(id) = trim(target).parse() {
        Meaning::Id(id)
    } else if let Some(title) = target.trim_start().strip_prefix(['#', '＃']) {
        Meaning::Title(title.to_owned())
    } else {
        Meaning::Handle(bare_handle(target).to_owned())
    }
}

/// Returns whether `target` is an id or `#TITLE`, and not a handle.
pub fn names_group(target: &str) -> bool {
    !matches!(meaning(target), Meaning::Handle(_))
}

fn has_title(summary: &ConversationSummary, title: &str) -> bool {
    summary.kind != ConversationKind::Direct && name_key(&summary.title) == name_key(title)
}

/// Returns the matching conversations of the list. Several groups can have the same title.
fn listed(meaning: &Meaning, list: &[ConversationSummary]) -> Vec<ConversationId> {
    let with = |handle: &str, summary: &ConversationSummary| {
        summary.peer.as_ref().is_some_and(|peer| handle_key(&peer.handle) == handle_key(handle))
    };
    let found: Vec<&ConversationSummary> = list
        .iter()
        .filter(|summary| match meaning {
            Meaning::Id(id) => summary.id == *id,
            Meaning::Handle(handle) => with(handle, summary),
            Meaning::Title(title) => has_title(summary, title),
        })
        .collect();
    // The exact title comes first, unless a stranger has chosen it for an invitation. A group that
    // the user has left matches only if no other group has this title.
    let rank = |summary: &&ConversationSummary| {
        let is_exact = !matches!(meaning, Meaning::Title(title) if *title != summary.title);
        let is_joined = summary.role != Role::None;
        (is_exact && (is_joined || summary.standing == Standing::Normal), is_joined, is_exact)
    };
    let best = found.iter().map(rank).max();
    found.iter().filter(|summary| Some(rank(summary)) == best).map(|summary| summary.id).collect()
}

/// Returns the groups with this title that the user has joined. An invitation does not count: a
/// stranger could catch messages whose handle has a typing error.
fn joined_groups(title: &str, list: &[ConversationSummary]) -> Vec<ConversationId> {
    let mut found = listed(&Meaning::Title(title.to_owned()), list);
    found.retain(|id| list.iter().any(|it| it.id == *id && it.role != Role::None && it.standing == Standing::Normal));
    found
}

/// Returns the name, if `target` has neither `@` nor `#` and is no id.
fn bare_name(target: &str) -> Option<String> {
    match meaning(target) {
        Meaning::Handle(name) if !trim(target).starts_with(rove_text::AT) => Some(name),
        _ => None,
    }
}

/// Returns whether the user may mean a group by this bare name. An invitation never counts, and a
/// group that is left, renamed or deleted does not count against an accepted direct conversation.
/// Otherwise others could make the name of a contact unusable.
fn may_mean_group(name: &str, list: &[ConversationSummary]) -> bool {
    let direct = listed(&Meaning::Handle(name.to_owned()), list);
    let is_contact = list.iter().any(|it| direct.contains(&it.id) && it.standing == Standing::Normal);
    let is_chosen = |it: &ConversationSummary| matches!(it.standing, Standing::Normal | Standing::Asked);
    if list.iter().any(|it| has_title(it, name) && is_chosen(it) && (it.role != Role::None || !is_contact)) {
        group_names::remember(name);
        return true;
    }
    !is_contact && group_names::is_remembered(name)
}

/// Returns whether the device has a direct conversation with the user of this id, or with the
/// account of this [typed name](Client::typed_name).
fn has_user(client: &Client, name: &str) -> bool {
    let mut peers = client.conversation_list_of(Filter::AnyStanding).into_iter().filter_map(|summary| summary.peer);
    peers.any(|peer| {
        client.typed_name(&peer) == name || client.user_id(peer.account).as_deref() == Some(name.trim_matches('"'))
    })
}

fn fits_both(name: &str) -> Failure {
    Failure::usage(format!("{name:?} is both an account and a group: write '@{name}' or '#{name}'"))
}

/// Fails if `target` is a bare name that may mean a group. The caller has found its account.
pub fn check_not_group(client: &Client, target: &str) -> Result<(), Failure> {
    match bare_name(target) {
        Some(name) if may_mean_group(&name, &client.conversation_list_of(Filter::AnyStanding)) => Err(fits_both(&name)),
        _ => Ok(()),
    }
}

/// Opens an existing conversation, and waits for its newest state.
pub async fn open_synced(client: &Client, target: &str) -> Result<Conversation, Failure> {
    let conversation = client.open_conversation(find_existing(client, target).await?).await?;
    synchronize(client, &conversation).await?;
    Ok(conversation)
}

/// Like [`find`], but creates no conversation: reading must not send a request to a stranger.
pub async fn find_existing(client: &Client, target: &str) -> Result<ConversationId, Failure> {
    if let Some(handle) = stranger(client, target).await? {
        return Err(Failure::usage(format!("you have no conversation with {handle}: `rove send` starts one")));
    }
    find(client, target).await
}

/// Like [`find`], for a command that posts nothing. Says if it has created the conversation.
pub async fn find_or_start(client: &Client, target: &str) -> Result<ConversationId, Failure> {
    let stranger = stranger(client, target).await?;
    let id = find(client, target).await?;
    if let Some(handle) = stranger {
        note!("rove: started a conversation with {handle}");
    }
    Ok(id)
}

/// Returns the handle, if `target` names an account with which the user has no conversation.
async fn stranger(client: &Client, target: &str) -> Result<Option<String>, Failure> {
    let meaning = meaning(target);
    if let Meaning::Handle(handle) = &meaning
        && listed(&meaning, &client.conversation_list_of(Filter::AnyStanding)).is_empty()
        && !has_user(client, handle)
        && let Ok(peer) = crate::consent::account(client, handle).await
        && peer.account != client.account()
    {
        synced(client, TIMEOUT).await?;
        check_not_group(client, target)?;
        let id = ConversationId::direct(client.account(), peer.account);
        if client.summary(id).is_none() || (is_absent(client, id) && client.lost_count(id) == 0) {
            return Ok(Some(handle.clone()));
        }
    }
    Ok(None)
}

/// Returns the conversation that `target` names: an id, `#TITLE` for a group, or a handle. The
/// direct conversation with a handle is created if it does not exist. The user's own handle names
/// the notes. A bare name that no account has is the title of a group that the user has joined.
///
/// # Errors
/// No conversation or several groups match, a bare name fits an account and a group, or the device
/// was logged out.
pub async fn find(client: &Client, target: &str) -> Result<ConversationId, Failure> {
    let meaning = meaning(target);
    let is_own = |name: &str| handle_key(name) == handle_key(client.handle()) || name == crate::users::own_name(client);
    if matches!(&meaning, Meaning::Handle(name) if is_own(name)) {
        check_not_group(client, target)?;
        return Ok(client.notes().await?);
    }
    let mut found = listed(&meaning, &client.conversation_list_of(Filter::AnyStanding));
    let mut unsynced = None;
    if !found.iter().filter_map(|id| client.summary(*id)).any(|summary| summary.standing == Standing::Normal) {
        // A new device does not have the list yet, and another device may have changed a standing.
        match synced(client, TIMEOUT).await {
            Err(failure) if is_closed(client) => return Err(failure),
            synced => unsynced = synced.err(),
        }
        found = listed(&meaning, &client.conversation_list_of(Filter::AnyStanding));
    }
    if let Some(name) = bare_name(target) {
        if !found.is_empty() {
            check_not_group(client, target)?;
        } else if may_mean_group(&name, &client.conversation_list_of(Filter::AnyStanding)) {
            return match crate::consent::account(client, &name).await {
                Ok(_) => Err(fits_both(&name)),
                Err(error) => group_instead(target, &name, error, &client.conversation_list_of(Filter::AnyStanding)),
            };
        } else if !has_user(client, &name)
            && let Some(failure) = unsynced
        {
            // The list may lack a group with this title.
            return Err(failure.prefixed(&format!("this device does not know a conversation with {name:?}")));
        }
    }
    match (found.as_slice(), meaning) {
        // For a backend's user, the name may also be a user id.
        ([one], Meaning::Handle(handle)) if client.own_user_id().is_some() && !is_absent(client, *one) => {
            Ok(client.create_direct(&handle).await?)
        }
        ([one], _) => Ok(*one),
        ([], Meaning::Id(id)) => Ok(id),
        ([], Meaning::Title(title)) => Err(match unsynced {
            Some(failure) => failure.prefixed(&format!("this device does not know a group with the title {title:?}")),
            None => Failure::usage(format!(
                "there is no group with the title {title:?}: `rove list` shows your conversations"
            )),
        }),
        ([], Meaning::Handle(handle)) => match client.create_direct(&handle).await {
            Ok(id) => Ok(id),
            Err(error) => group_instead(target, &handle, error, &client.conversation_list_of(Filter::AnyStanding)),
        },
        (several, _) => Err(ambiguous(target, several)),
    }
}

/// Checks the conversation that `target` names for a new text. The server can give the title of an
/// encrypted group to another group: this fails if that one is plain, and warns otherwise.
pub fn check_title(client: &Client, target: &str, id: ConversationId) -> Result<(), Failure> {
    let (Meaning::Title(name) | Meaning::Handle(name)) = meaning(target) else { return Ok(()) };
    let Some(known) = client.group_known_as(&name).filter(|known| *known != id) else { return Ok(()) };
    let is_group = |found: &ConversationSummary| found.kind != ConversationKind::Direct && !found.is_notes;
    let Some(found) = client.summary(id).filter(is_group) else { return Ok(()) };
    let change = format!("{name:?} has meant the encrypted group {known} so far, and now names another group");
    if found.is_encrypted() {
        note!("rove: Warning: {change}");
        return Ok(());
    }
    Err(Failure::usage(format!("{change}, which is not encrypted; if you mean that one, send once to its id {id}")))
}

/// Returns the group that `target` names, after the search for the account `name` has failed.
fn group_instead(
    target: &str,
    name: &str,
    error: Error,
    list: &[ConversationSummary],
) -> Result<ConversationId, Failure> {
    let joined = if bare_name(target).is_some() { joined_groups(name, list) } else { Vec::new() };
    let is_title = !listed(&Meaning::Title(name.to_owned()), list).is_empty();
    match (error, joined.as_slice()) {
        (Error::NotFound(_), [one]) => Ok(*one),
        (Error::NotFound(_), []) if is_title => {
            Err(Failure::usage(format!("there is no account {name:?}: for the group, write '#{name}'")))
        }
        (error, []) => Err(error.into()),
        (Error::NotFound(_), several) => Err(ambiguous(target, several)),
        // Without an answer of the server, the name may still be a handle.
        (error, _) => {
            Err(Failure::from(error).prefixed(&format!("{name:?} may be an account ('#{name}' is the group)")))
        }
    }
}

/// Returns the open or declined request that `target` names. Creates no conversation.
pub async fn find_request(client: &Client, target: &str) -> Result<ConversationId, Failure> {
    synced(client, TIMEOUT).await?;
    let meaning = match meaning(target) {
        // The list may not have the handle of a stranger yet.
        Meaning::Handle(handle) => {
            let other = crate::consent::account(client, &handle).await?;
            Meaning::Id(ConversationId::direct(client.account(), other.account))
        }
        meaning => meaning,
    };
    let mut requests = [Filter::Requests, Filter::Declined].map(|filter| client.conversation_list_of(filter)).concat();
    // Declining ends the user's own request to join.
    requests.extend(client.conversation_list().into_iter().filter(|summary| summary.standing == Standing::Asked));
    if let Some(name) = bare_name(target).filter(|name| requests.iter().any(|it| has_title(it, name))) {
        return Err(fits_both(&name));
    }
    match listed(&meaning, &requests).as_slice() {
        [] => Err(Failure::usage(format!("there is no request from {target}: see `rove requests`"))),
        [one] => Ok(*one),
        _ => Err(Failure::usage("several groups have this title: use an id from `rove requests --json`")),
    }
}

fn ambiguous(target: &str, several: &[ConversationId]) -> Failure {
    let ids: Vec<String> = several.iter().map(ToString::to_string).collect();
    Failure::usage(format!(
        "{} groups have the title {target}: use an id instead ({}); `rove list` shows them",
        several.len(),
        ids.join(", ")
    ))
}

/// Returns whether the device has a conversation that the server does not have for this account,
/// for example after a restore from a backup.
pub fn is_absent(client: &Client, id: ConversationId) -> bool {
    client.summary(id).is_some_and(|it| it.standing == Standing::Normal && it.role == Role::None && it.head == Seq(0))
}

/// Fails for a group that the server no longer has. A direct conversation may be created again.
pub fn check_present(client: &Client, id: ConversationId) -> Result<(), Failure> {
    if is_absent(client, id) && client.summary(id).is_some_and(|it| it.kind != ConversationKind::Direct) {
        return Err(Failure::rejected("this group was deleted, or the server does not have it"));
    }
    Ok(())
}

/// Returns whether the client is closed permanently, for example because its device was logged out.
pub fn is_closed(client: &Client) -> bool {
    matches!(*client.state().borrow(), ConnectionState::Closed { .. })
}

/// Waits for the next change of a conversation.
///
/// # Errors
/// The client is closed. Without this error, the caller would wait forever.
pub async fn changed(client: &Client, updates: &mut watch::Receiver<Version>) -> Result<(), Failure> {
    let mut state = client.state();
    let closed = async {
        match state.wait_for(|state| matches!(state, ConnectionState::Closed { .. })).await.as_deref() {
            Ok(ConnectionState::Closed { code }) => *code,
            _ => ErrorCode::None,
        }
    };
    tokio::select! {
        biased;
        changed = updates.changed() => changed.map_err(|_| Error::Closed(ErrorCode::None).into()),
        code = closed => Err(Error::Closed(code).into()),
    }
}

/// Waits until the list of conversations is synchronized with the server.
///
/// # Errors
/// The time limit has passed, or the client is closed.
pub async fn synced(client: &Client, limit: impl Into<Limit>) -> Result<(), Failure> {
    match waiting::connecting(client, limit.into(), client.synced()).await {
        Ok(outcome) => {
            outcome?;
            Box::pin(super::undone_blocks::print(client)).await;
            Ok(())
        }
        Err(_) => Err(Failure::unreachable(connection_problem(client))),
    }
}

/// Waits until a device with keys has opened its new messages. Prints a note if that takes longer
/// than [`TIMEOUT`].
pub async fn decrypted(client: &Client) {
    if client.device_keys() != EncryptionStatus::Off
        && waiting::within(client, TIMEOUT, client.decrypted()).await.is_err()
    {
        note!("rove: some encrypted messages are not opened yet; the next command continues with them");
    }
}

/// Names the outage of the session or of the uploads on standard error, if there is one.
pub fn note_outage(client: &Client) {
    if let Some(outage) = client.outage() {
        note!("rove: {}", crate::explain::outage(&outage));
    } else if let Some(outage) = client.upload_outage() {
        note!("rove: files wait: {outage}");
    }
}

/// Describes why there is no answer from the server.
pub fn connection_problem(client: &Client) -> String {
    if let Some(outage) = client.outage() {
        return crate::explain::outage(&outage);
    }
    match &*client.state().borrow() {
        ConnectionState::Disconnected { code, .. } => format!("not connected: {}", rove_client::describe(*code)),
        ConnectionState::Connecting => "the server does not answer: is it running, and is its port open?".into(),
        ConnectionState::Connected { .. } => "the server is slow to answer".into(),
        ConnectionState::Paused => "the client is paused".to_owned(),
        ConnectionState::Closed { code } => rove_client::describe(*code),
    }
}

/// Waits until the conversation is synchronized up to its head. Prints a note if nothing arrives
/// for [`TIMEOUT`]. An encrypted conversation may take longer: it is read without a gap.
pub async fn synchronize(client: &Client, conversation: &Conversation) -> Result<(), Failure> {
    let mut updates = conversation.updates();
    let mut arrived = std::pin::pin!(async {
        client.synced().await?;
        while conversation.cursor() < conversation.head() {
            if updates.changed().await.is_err() {
                break;
            }
        }
        Ok::<(), Error>(())
    });
    loop {
        let before = conversation.cursor();
        match waiting::within(client, TIMEOUT, &mut arrived).await {
            Ok(Ok(())) => return Ok(()),
            _ if is_closed(client) => return Err(super::profile::logged_out(client)),
            Err(_) if conversation.cursor() > before => {
                note!("rove: read {} of {} events", conversation.cursor(), conversation.head());
            }
            _ => {
                note!("rove: {}; using the data on this device", connection_problem(client));
                return Ok(());
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use rove_client::ids::AccountId;
    use rove_client::{AccountInfo, NotifyPreference};

    fn summary(number: u8, title: &str, peer: &str) -> ConversationSummary {
        let direct = !peer.is_empty();
        ConversationSummary {
            id: ConversationId([number; 16]),
            kind: if direct { ConversationKind::Direct } else { ConversationKind::Group },
            role: Role::Member,
            title: title.into(),
            peer: direct.then(|| AccountInfo {
                account: AccountId(2),
                handle: peer.into(),
                name: String::new(),
                avatar: None,
            }),
            standing: Standing::Normal,
            asked_by: None,
            head: Seq(0),
            read: Seq(0),
            unread: 0,
            mentions: 0,
            unread_mentions: Vec::new(),
            notify: NotifyPreference::default(),
            last: None,
            queued: 0,
            draft: String::new(),
            settings: rove_client::Settings::default(),
            member_count: 2,
            asking: Vec::new(),
            archived: false,
            favourite: false,
            marked_unread: false,
            flags_unsent: false,
            is_notes: false,
        }
    }

    #[test]
    fn a_bare_name_is_first_a_handle() {
        let list = [summary(1, "", "Bob"), summary(2, "bob", ""), summary(3, "tea", ""), summary(4, "tea", "")];
        let found = |target: &str| -> Vec<u8> { listed(&meaning(target), &list).iter().map(|id| id.0[0]).collect() };
        assert_eq!(found("bob"), [1]);
        assert_eq!(found("tea"), [0_u8; 0], "anyone can create a group with this title");
        assert_eq!(found("@bob"), [1]);
        assert_eq!(found("#bob"), [2]);
        assert_eq!(found("#tea"), [3, 4]);
        assert_eq!(found(&"03".repeat(16)), [3]);
        assert_eq!(found("nobody"), [0_u8; 0]);
    }

    #[test]
    fn a_name_that_no_account_has_is_the_title_of_a_joined_group() {
        let outside =
            |number, standing| ConversationSummary { role: Role::None, standing, ..summary(number, "tea", "") };
        let mut list = vec![
            outside(1, Standing::Request(AccountId(9))),
            outside(2, Standing::Declined(AccountId(9))),
            outside(3, Standing::Asked),
            outside(4, Standing::Normal),
        ];
        let found = |target, list: &[ConversationSummary]| {
            group_instead(target, "tea", Error::NotFound("tea".into()), list).map_err(|failure| failure.exit_code())
        };
        assert_eq!(found("tea", &[]), Err(5));
        assert_eq!(found("tea", &list), Err(2));
        list.push(summary(5, "tea", ""));
        assert_eq!(found("tea", &list), Ok(ConversationId([5; 16])));
        assert_eq!(found("@tea", &list), Err(2));
        list.push(summary(6, "tea", ""));
        assert_eq!(found("tea", &list), Err(2));
    }

    #[test]
    fn others_cannot_make_the_name_of_a_contact_ambiguous_for_good() {
        let group = |role, standing| ConversationSummary { role, standing, ..summary(1, "BOB", "") };
        let contact = summary(2, "", "bob");
        let stranger = ConversationSummary { standing: Standing::Request(AccountId(2)), ..contact.clone() };
        for (group, against_stranger, against_contact) in [
            (group(Role::Member, Standing::Normal), true, true),
            (group(Role::None, Standing::Normal), true, false),
            (group(Role::None, Standing::Asked), true, false),
            (group(Role::None, Standing::Request(AccountId(9))), false, false),
            (group(Role::None, Standing::Declined(AccountId(9))), false, false),
        ] {
            assert_eq!(may_mean_group("bob", &[group.clone(), stranger.clone()]), against_stranger, "{group:?}");
            assert_eq!(may_mean_group("bob", &[group.clone(), contact.clone()]), against_contact, "{group:?}");
        }
    }

    #[test]
    fn a_bare_name_is_no_title_while_the_server_does_not_answer() {
        let failure = group_instead("tea", "tea", Error::timeout("a request"), &[summary(1, "tea", "")]).unwrap_err();
        assert_eq!(failure.exit_code(), 4);
        assert!(failure.to_string().contains("'#tea'"), "{failure}");
    }

    #[test]
    fn a_group_that_the_user_left_does_not_make_a_title_ambiguous() {
        let left = ConversationSummary { role: Role::None, ..summary(1, "tea", "") };
        let found = |list: &[ConversationSummary]| listed(&meaning("#tea"), list);
        assert_eq!(found(&[left.clone(), summary(2, "tea", "")]), [ConversationId([2; 16])]);
        assert_eq!(found(&[left]), [ConversationId([1; 16])]);
    }

    #[test]
    fn a_title_or_handle_matches_in_any_spelling_but_the_exact_one_wins() {
        let invited = ConversationSummary {
            role: Role::None,
            standing: Standing::Request(AccountId(9)),
            ..summary(5, "café", "")
        };
        let list =
            [summary(1, "Café", ""), summary(2, "Tea", ""), summary(3, "TEA", ""), summary(4, "", "zoë"), invited];
        let found = |target: &str| -> Vec<u8> { listed(&meaning(target), &list).iter().map(|id| id.0[0]).collect() };
        for target in ["#Cafe\u{301}", "#café", "＃ＣＡＦÉ "] {
            assert_eq!(found(target), [1], "{target}");
        }
        assert_eq!((found("#TEA"), found("#tea"), found("#cafe")), (vec![3], vec![2, 3], vec![]));
        assert_eq!(found("＠ZOE\u{308}"), [4]);
    }

    #[test]
    fn an_ambiguous_title_is_reported_with_the_ids() {
        let ids = [ConversationId([3; 16]), ConversationId([4; 16])];
        let message = ambiguous("#tea", &ids).to_string();
        assert!(ids.iter().all(|id| message.contains(&id.to_string())) && !message.contains("#TITLE"), "{message}");
    }
}
