//! Gives each person of an export an account.
//!
//! A person never gets an existing account because the names match: anybody could have signed up
//! with that handle. Only the operator's `--same` links them. The directory remembers each link, so
//! later runs find the same accounts.

use std::collections::{BTreeMap, BTreeSet};

use http::Method;
use rove_core::directory::{Handle, HandleError};
use rove_import::model::Archive;
use rove_import::{ChannelKind, PersonId, Skipped};
use rove_protocol::limits;
use serde::Serialize;

use super::planner::{group_of, writer_of};
use super::{Admin, ImportError, Options, Progress, title_of};
use crate::admin::import::{Account, Found, PERSON, Person};

pub(super) type Accounts = BTreeMap<PersonId, Account>;

/// The bytes of a handle that are kept free for a suffix such as `-2`.
const SUFFIX: usize = 8;

#[derive(Serialize)]
pub(super) struct Planned {
    /// The user name in the export.
    pub(super) user: String,
    pub(super) handle: String,
    #[serde(rename = "new")]
    pub(super) is_new: bool,
    #[serde(skip)]
    request: Person,
    #[serde(skip)]
    linked: Option<Account>,
}

/// The accounts that the first release has given to the posters of aliases.
#[derive(Default)]
pub(super) struct Inherited {
    /// Aliases whose messages were all imported as those of the poster. They need no account.
    pub(super) finished: Accounts,
    /// Aliases after which the poster's account was named. They continue it.
    continued: Accounts,
}

pub(super) fn inherited(admin: &Admin, source: &str, archive: &Archive) -> Result<Inherited, ImportError> {
    let linked = |id: &str| -> Result<_, ImportError> {
        let (source, id, handle) = (source.to_owned(), id.to_owned(), "user".to_owned());
        let found = admin.ask(Method::GET, PERSON, &Person { source, id, handle, name: String::new(), same: None })?;
        Ok(if let Found::Linked(account) = found { Some(account) } else { None })
    };
    let channels: BTreeMap<_, _> = archive.channels.iter().map(|(number, channel)| (number, channel)).collect();
    let mut inherited = Inherited::default();
    for (id, alias) in &archive.aliases {
        let (Some(poster), None) = (linked(&alias.poster)?, linked(id)?) else { continue };
        let mut has_news = false;
        for (number, (time_ms, message)) in &alias.last {
            // An alias cannot post in a direct conversation of two others.
            let group = channels.get(number).filter(|one| one.kind != ChannelKind::Direct || one.members.len() != 2);
            if let Some(group) = group.filter(|_| !has_news) {
                has_news = admin.is_wanted(group_of(source, group), writer_of(message, 0), *time_ms, true)?;
            }
        }
        let handle = archive.people.get(id).and_then(|person| handles_for(&person.username).next());
        if !has_news {
            inherited.finished.insert(id.clone(), poster);
        } else if !archive.people.contains_key(&alias.poster) && handle.is_some_and(|it| it.as_str() == poster.handle) {
            inherited.continued.insert(id.clone(), poster);
        }
    }
    Ok(inherited)
}

/// Chooses the accounts. Changes nothing.
pub(super) fn plan(
    admin: &Admin,
    source: &str,
    (archive, inherited): (&Archive, &Inherited),
    options: &Options,
    skipped: &mut Skipped,
    progress: &mut Progress,
) -> Result<Vec<Planned>, ImportError> {
    let mut same = inherited.continued.clone();
    same.extend(identified(admin, archive, &options.same)?);
    let mut people: Vec<_> = archive.people.iter().filter(|(id, _)| !inherited.finished.contains_key(*id)).collect();
    // A user gets the handle before a bot that posts under the same name.
    people.sort_by_key(|(id, _)| archive.aliases.contains_key(*id));
    let (mut planned, mut taken) = (Vec::new(), Vec::new());
    // The keys of the new handles, and the existing accounts of people of this export.
    let (mut keys, mut accounts) = (BTreeSet::new(), BTreeSet::new());
    accounts.extend(inherited.finished.values().map(|poster| poster.account));
    for ((id, person), number) in people.iter().copied().zip(1usize..) {
        progress.show(format_args!("checking handles: {number} of {}", people.len()));
        let (user, same) = (person.username.clone(), same.remove(id));
        for (attempt, handle) in handles_for(&person.username).enumerate() {
            let request = Person {
                source: source.to_owned(),
                id: id.clone(),
                handle: handle.to_string(),
                name: title_of(&person.name),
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
                    taken.extend((attempt == 0).then_some((owner, request.handle)));
                    continue;
                }
                // The erasure has removed the link. A repeat must not bring the texts back.
                (Found::Erased, None) => {
                    skipped.add("people with the handle of an erased account", 1, &user);
                    break;
                }
            };
            let existing = linked.as_ref().or(same.as_ref());
            accounts.extend(existing.map(|existing| existing.account));
            let handle = existing.map_or(&request.handle, |existing| &existing.handle).clone();
            planned.push(Planned { user, handle, is_new: existing.is_none(), request, linked });
            break;
        }
    }
    taken.retain(|(owner, _)| !accounts.contains(owner));
    if taken.is_empty() || options.rename_taken {
        return Ok(planned);
    }
    Err(ImportError::Taken(taken.into_iter().map(|(_, handle)| handle).collect()))
}

/// Resolves the values of `--same`.
fn identified(admin: &Admin, archive: &Archive, same: &[String]) -> Result<Accounts, ImportError> {
    let resolve = |pair: &String| {
        let (user, handle) = pair.split_once('=').unwrap_or((pair, pair));
        let (user, key) = (user.trim(), rove_text::name_key(user.trim().trim_start_matches('@')));
        let named = archive.people.iter().filter(|(id, one)| *id == user || rove_text::name_key(&one.username) == key);
        let (aliases, users): (Vec<_>, Vec<_>) = named.partition(|(id, _)| archive.aliases.contains_key(*id));
        match if users.is_empty() { aliases.as_slice() } else { users.as_slice() } {
            [(id, _)] => Ok(((*id).clone(), admin.account(handle)?)),
            named => Err(ImportError::NotOneUser { user: user.to_owned(), count: named.len() }),
        }
    };
    same.iter().map(resolve).collect()
}

/// Creates and links the planned accounts.
pub(super) fn create(admin: &Admin, people: &[Planned], progress: &mut Progress) -> Result<Accounts, ImportError> {
    let mut accounts = BTreeMap::new();
    for Planned { request, linked, .. } in people {
        let found = match linked {
            Some(linked) => Found::Linked(linked.clone()),
            None => admin.ask(Method::POST, PERSON, request)?,
        };
        let Found::Linked(account) = found else { return Err(ImportError::Overtaken(request.handle.clone())) };
        accounts.insert(request.id.clone(), account);
        progress.show(format_args!("creating accounts: {} of {}", accounts.len(), people.len()));
    }
    Ok(accounts)
}

/// Returns the handles to try for a user name: `alice`, `alice-2`, `alice-3` and so on.
fn handles_for(username: &str) -> impl Iterator<Item = Handle> {
    let mut stem = rove_text::cut(username, limits::HANDLE - SUFFIX).to_owned();
    loop {
        stem = match Handle::parse(&stem) {
            Ok(handle) if handle.as_str().len() <= limits::HANDLE - SUFFIX => break,
            Err(HandleError::Character(bad)) if stem.contains(bad) => stem.replace(bad, "_"),
            _ => "user".to_owned(),
        };
    }
    let numbered = move |number| if number == 1 { stem.clone() } else { format!("{stem}-{number}") };
    (1..u32::MAX).map(numbered).map_while(|handle| Handle::parse(&handle).ok())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_user_name_gives_valid_handles() {
        let (long, cut) = ("é".repeat(99), "é".repeat(28));
        for (name, stem) in [("Zoë", "zoë"), ("Tide Bot:\u{1b}", "tide_bot__"), ("", "user"), (&long, &cut)] {
            let handles: Vec<String> = handles_for(name).take(2).map(|handle| handle.to_string()).collect();
            assert_eq!(handles, [stem.to_owned(), format!("{stem}-2")]);
        }
    }
}
