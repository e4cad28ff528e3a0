//! Gives each person of an export an account.
//!
//! A person never gets an existing account because the names match: anybody could have signed up
//! with that handle. Only the operator's `--same` links them. The directory remembers each link, so
//! later runs find the same accounts.

use std::collections::{BTreeMap, BTreeSet};

use http::Method;
use rove_import::model::Archive;
use rove_import::{ChannelKind, Doubts, PersonId, Skipped};
use rove_protocol::ids::AccountId;
use rove_server_api::admin::import::{Account, Found, PERSON, Person};
use serde::Serialize;

use super::earlier::Earlier;
use super::handles::{Handles, seed};
use super::planner::{group_with, writer_of};
use super::{Admin, ImportError, Options, Progress, title_of};

pub(super) type Accounts = BTreeMap<PersonId, Account>;

const ERASED: &str = "people with the handle of an erased account";

#[derive(Serialize)]
pub(super) struct Planned {
    /// The id in the export.
    pub(super) id: PersonId,
    /// The user name in the export.
    pub(super) user: String,
    pub(super) handle: String,
    #[serde(rename = "new")]
    pub(super) is_new: bool,
    #[serde(skip)]
    pub(super) handles: Handles,
    #[serde(skip)]
    request: Person,
    #[serde(skip)]
    linked: Option<Account>,
}

/// A person whose name is an id only within one chat.
pub(super) struct Namesake {
    /// The id of the link to the account.
    pub(super) link: String,
    /// The account under which an earlier import has stored the person's messages.
    pub(super) account: Option<Account>,
    /// The export has no new messages.
    pub(super) is_repeat: bool,
}

/// The accounts that earlier releases have given to the posters of aliases, and to namesakes.
#[derive(Default)]
pub(super) struct Inherited {
    /// Aliases whose messages were all imported as those of the poster. They need no account.
    pub(super) finished: Accounts,
    /// Aliases after which the poster's account was named. They continue it.
    continued: Accounts,
    /// The ids of the links of namesakes.
    links: BTreeMap<PersonId, String>,
}

impl Inherited {
    /// Lets namesakes continue their accounts. Of several people with one account, only one does.
    pub(super) fn add(
        &mut self,
        earlier: Earlier<'_>,
        archive: &Archive,
        namesakes: BTreeMap<PersonId, Namesake>,
        doubts: &mut Doubts,
    ) -> Result<(), ImportError> {
        const MERGED: &str = "An earlier import has given the messages of these people to the account of a namesake. \
            Only new messages get their own account";
        let mut used = BTreeSet::new();
        if !namesakes.is_empty() {
            for id in archive.people.keys() {
                used.extend(earlier.linked(namesakes.get(id).map_or(id, |one| &one.link))?.map(|one| one.account));
            }
        }
        for (id, Namesake { link, account, is_repeat }) in namesakes {
            match (account, earlier.linked(&link)?) {
                (Some(account), None) if used.insert(account.account) => {
                    self.continued.insert(id.clone(), account);
                }
                (Some(account), None) => {
                    doubts.add(MERGED, format_args!("{id} to {}", account.handle));
                    self.finished.extend(is_repeat.then(|| (id.clone(), account)));
                }
                _ => {}
            }
            self.links.insert(id, link);
        }
        Ok(())
    }
}

/// Returns the mark of an account that an import has created for a [`Namesake`].
fn namesake_mark(account: AccountId) -> String {
    format!("namesake {}", account.0)
}

/// Returns the mark of a person with a neutral handle. It is kept with another account, so that it
/// outlasts the erasure of the person's own, whose handle a different export would not repeat.
fn neutral_mark(link: &str) -> String {
    format!("neutral {link}")
}

/// Returns whether an account is erased that the person had under another handle than today's.
fn was_erased(earlier: Earlier<'_>, link: &str, handles: &Handles) -> Result<bool, ImportError> {
    if handles.is_verbatim() {
        return Ok(false);
    }
    Ok(match earlier.find(link, &handles.verbatim)? {
        Found::Linked(_) => false,
        Found::Erased => true,
        Found::Taken(_) | Found::Free => handles.is_neutral && earlier.marked(&neutral_mark(link))?.is_some(),
    })
}

pub(super) fn inherited(earlier: Earlier<'_>, archive: &Archive) -> Result<Inherited, ImportError> {
    let channels: BTreeMap<_, _> = archive.channels.iter().map(|(number, channel)| (number, channel)).collect();
    let mut inherited = Inherited::default();
    for (id, alias) in &archive.aliases {
        let (Some(poster), None) = (earlier.linked(&alias.poster)?, earlier.linked(id)?) else { continue };
        let mut has_news = false;
        for (number, (time_ms, message)) in &alias.last {
            // An alias cannot post in a direct conversation of two others.
            let group = channels.get(number).filter(|one| one.kind != ChannelKind::Direct || one.members.len() != 2);
            if let Some(group) = group
                && !has_news
            {
                has_news = earlier.admin.is_wanted(
                    group_with(earlier.key(&group.id)),
                    writer_of(message, 0),
                    *time_ms,
                    true,
                )?;
            }
        }
        let handle = archive.people.get(id).map(|person| rove_text::handle_key(&Handles::of(person, "").verbatim));
        if !has_news {
            inherited.finished.insert(id.clone(), poster);
        } else if !archive.people.contains_key(&alias.poster) && handle == Some(rove_text::handle_key(&poster.handle)) {
            inherited.continued.insert(id.clone(), poster);
        }
    }
    Ok(inherited)
}

/// Chooses the accounts. Changes nothing.
pub(super) fn plan(
    earlier: Earlier<'_>,
    identified: &Accounts,
    (archive, inherited): (&Archive, &Inherited),
    options: &Options,
    (skipped, doubts): (&mut Skipped, &mut Doubts),
    progress: &mut Progress,
) -> Result<Vec<Planned>, ImportError> {
    const RENAMED: &str = "A namesake from another chat has the handle of these people, so they get another";
    let Earlier { admin, source } = earlier;
    let mut same = inherited.continued.clone();
    same.extend(identified.clone());
    let people = archive.people.iter().enumerate().filter(|(_, (id, _))| !inherited.finished.contains_key(*id));
    let mut people: Vec<_> = people
        .map(|(position, (id, person))| (id, person, Handles::of(person, &seed(archive, id, position))))
        .collect();
    // A user gets the handle before a bot or a stranger with that name, and `ada` before `_ada`.
    people.sort_by_key(|(id, _, handles)| (is_only_name(archive, id), !handles.is_verbatim()));
    let count = people.len();
    let mut planned = Vec::new();
    let mut taken = Vec::new();
    // The keys of the new handles, and the existing accounts of people of this export.
    let mut keys = BTreeSet::new();
    let mut accounts = BTreeSet::new();
    accounts.extend(inherited.finished.values().map(|poster| poster.account));
    for ((id, person, handles), number) in people.into_iter().zip(1usize..) {
        progress.show(format_args!("checking handles: {number} of {count}"));
        let user = person.username.clone();
        let same = same.remove(id);
        let link = inherited.links.get(id).unwrap_or(id);
        if same.is_none() && was_erased(earlier, link, &handles)? {
            skipped.add(ERASED, 1, &user);
            continue;
        }
        for (attempt, handle) in handles.all().enumerate() {
            let request = Person {
                source: source.to_owned(),
                id: link.clone(),
                handle: handle.to_string(),
                name: title_of(&person.public_name()),
                same: same.as_ref().map(|same| same.account),
            };
            let linked = match (admin.ask(Method::GET, PERSON, &request)?, &same) {
                (Found::Linked(linked), Some(same)) if linked != *same => {
                    return Err(ImportError::Linked { user, handle: linked.handle });
                }
                (Found::Linked(linked), _) => Some(linked),
                (_, Some(_)) => None,
                (Found::Free, None) if keys.insert(handle.key().to_owned()) => None,
                (Found::Free, None) => continue,
                (Found::Taken(owner), None) => {
                    taken.extend((attempt == 0 && handles.is_verbatim()).then_some((owner, id, request.handle)));
                    continue;
                }
                // The erasure has removed the link. A repeat must not bring the texts back.
                (Found::Erased, None) => {
                    skipped.add(ERASED, 1, &user);
                    break;
                }
            };
            let existing = linked.as_ref().or(same.as_ref());
            accounts.extend(existing.map(|existing| existing.account));
            let handle = existing.map_or(&request.handle, |existing| &existing.handle).clone();
            let is_new = existing.is_none();
            planned.push(Planned { id: id.clone(), user, handle, is_new, handles: handles.clone(), request, linked });
            break;
        }
    }
    let mut refused = Vec::new();
    for (owner, id, handle) in taken.into_iter().filter(|(owner, ..)| !accounts.contains(owner)) {
        let contact = archive.namesakes.get(id).map(|contact| earlier.linked(contact)).transpose()?.flatten();
        if contact.is_some_and(|contact| contact.account == owner) || earlier.marked(&namesake_mark(owner))?.is_some() {
            doubts.add(RENAMED, id);
        } else if !options.rename_taken {
            refused.push(handle);
        }
    }
    if refused.is_empty() { Ok(planned) } else { Err(ImportError::Taken(refused)) }
}

/// Tells the operator which namesakes are kept apart, and which have the account of their name.
pub(super) fn name_namesakes(
    earlier: Earlier<'_>,
    archive: &Archive,
    people: &[Planned],
    identified: &Accounts,
    doubts: &mut Doubts,
) -> Result<(), ImportError> {
    const APART: &str = "Anybody can choose a name with ~, so these people are kept apart from contacts and from \
        other chats. --same '~NAME=HANDLE' joins them";
    const SHARED: &str = "These people keep an account from an earlier import, which others with their name may \
        share. It reads the new messages of all its chats. A new --source separates them";
    for one in people.iter().filter(|one| !identified.contains_key(&one.id)) {
        let Some(contact) = archive.namesakes.get(&one.id) else { continue };
        if earlier.linked(contact)?.is_some_and(|contact| contact.handle == one.handle) {
            doubts.add(SHARED, format_args!("{} as {}", one.id, one.handle));
        } else if one.id.starts_with('~') {
            doubts.add(APART, &one.id);
        }
    }
    Ok(())
}

fn is_only_name(archive: &Archive, id: &str) -> bool {
    archive.aliases.contains_key(id) || archive.namesakes.contains_key(id)
}

/// Returns the person with an id or a name that the operator has given in `flag`.
pub(super) fn named(archive: &Archive, flag: &'static str, user: &str) -> Result<PersonId, ImportError> {
    let user = user.trim();
    let key = rove_text::name_key(user.trim_start_matches('@'));
    let stranger = user.strip_prefix('~').map(rove_text::name_key);
    // WhatsApp shows a number with signs and spaces, and its user name has only the digits.
    let digits = user.starts_with('+').then(|| user.replace(|sign: char| !sign.is_alphanumeric(), ""));
    let named = archive.people.iter().filter(|(id, one)| {
        let name = rove_text::name_key(&one.username);
        let is_number = digits.as_ref() == Some(&one.username);
        *id == user
            || name == key
            || is_number
            || (id.starts_with('~') && stranger.as_deref().map(str::trim) == Some(&name))
    });
    let (others, users): (Vec<_>, Vec<_>) = named.map(|(id, _)| id).partition(|id| is_only_name(archive, id));
    match if users.is_empty() { others.as_slice() } else { users.as_slice() } {
        [id] => Ok((*id).clone()),
        _ if archive.namesakes.contains_key(user) => Ok(user.to_owned()),
        named => Err(ImportError::NotOneUser { flag, user: user.to_owned(), count: named.len() }),
    }
}

/// Resolves the values of `--same`.
pub(super) fn identified(admin: &Admin, archive: &Archive, same: &[String]) -> Result<Accounts, ImportError> {
    let mut accounts = Accounts::new();
    let mut values = same.iter();
    while let Some(value) = values.next() {
        // The command line has split a name such as `Lind, Ada` at its comma.
        let mut joined =
            values.as_slice().iter().take(1).flat_map(|next| [", ", ","].map(|comma| format!("{value}{comma}{next}")));
        let whole = joined.find(|it| {
            it.split_once('=').is_some_and(|(user, _)| user.contains(',') && named(archive, "", user).is_ok())
        });
        if whole.is_some() {
            values.next();
        }
        let pair = whole.as_ref().unwrap_or(value);
        let (user, handle) = pair.split_once('=').unwrap_or((pair, pair));
        accounts.insert(named(archive, "--same", user)?, admin.account(handle)?);
    }
    Ok(accounts)
}

/// Returns the accounts for a dry run. New ones get ids that no account has.
pub(super) fn imagine(people: &[Planned]) -> Accounts {
    let imagined = |(one, number): (&Planned, u64)| {
        let existing = one.linked.as_ref().map(|linked| linked.account).or(one.request.same);
        (one.id.clone(), Account { account: existing.unwrap_or(AccountId(number)), handle: one.handle.clone() })
    };
    people.iter().zip(1 << 63..).map(imagined).collect()
}

/// Creates and links the planned accounts.
pub(super) fn create(
    earlier: Earlier<'_>,
    people: &[Planned],
    progress: &mut Progress,
) -> Result<Accounts, ImportError> {
    let mut accounts = BTreeMap::new();
    for Planned { id, request, linked, is_new, .. } in people {
        let found = match linked {
            Some(linked) => Found::Linked(linked.clone()),
            None => earlier.admin.ask(Method::POST, PERSON, request)?,
        };
        let Found::Linked(account) = found else { return Err(ImportError::Overtaken(request.handle.clone())) };
        if *is_new && *id != request.id {
            earlier.mark(&namesake_mark(account.account), account.account)?;
        }
        accounts.insert(id.clone(), account);
        progress.show(format_args!("creating accounts: {} of {}", accounts.len(), people.len()));
    }
    for Planned { id, request, .. } in people.iter().filter(|one| one.handles.is_neutral) {
        let own = accounts.get(id).map(|own| own.account);
        let mark = neutral_mark(&request.id);
        if let Some(other) = accounts.values().find(|other| Some(other.account) != own)
            && earlier.marked(&mark)?.is_none()
        {
            earlier.mark(&mark, other.account)?;
        }
    }
    Ok(accounts)
}
