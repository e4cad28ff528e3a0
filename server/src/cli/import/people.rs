//! Gives each person of an export an account.
//!
//! A person never gets an existing account because the names match: anybody could have signed up
//! with that handle. Only the operator's `--same` links them. The directory remembers each link, so
//! later runs find the same accounts.

use std::collections::{BTreeMap, BTreeSet};

use http::Method;
use rove_core::directory::{Handle, HandleError};
use rove_import::{PersonId, Skipped};
use rove_protocol::limits;
use serde::Serialize;

use super::{Admin, ImportError, Options, Progress, beginning, title_of};
use crate::admin::import::{Account, Found, PERSON, Person};

type People = BTreeMap<PersonId, rove_import::Person>;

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

/// Chooses the accounts. Changes nothing.
pub(super) fn plan(
    admin: &Admin,
    source: &str,
    people: &People,
    options: &Options,
    skipped: &mut Skipped,
    progress: &mut Progress,
) -> Result<Vec<Planned>, ImportError> {
    let mut same = identified(admin, people, &options.same)?;
    let (mut planned, mut taken) = (Vec::new(), Vec::new());
    // The keys of the new handles, and the existing accounts of people of this export.
    let (mut keys, mut accounts) = (BTreeSet::new(), BTreeSet::new());
    for ((id, person), number) in people.iter().zip(1usize..) {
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
fn identified(admin: &Admin, people: &People, same: &[String]) -> Result<BTreeMap<PersonId, Account>, ImportError> {
    let resolve = |pair: &String| {
        let (user, handle) = pair.split_once('=').unwrap_or((pair, pair));
        let named = people.iter().filter(|(id, person)| *id == user || person.username.eq_ignore_ascii_case(user));
        match named.collect::<Vec<_>>().as_slice() {
            [(id, _)] => Ok(((*id).clone(), admin.account(handle)?)),
            named => Err(ImportError::NotOneUser { user: user.to_owned(), count: named.len() }),
        }
    };
    same.iter().map(resolve).collect()
}

/// Creates and links the planned accounts.
pub(super) fn create(
    admin: &Admin,
    people: &[Planned],
    progress: &mut Progress,
) -> Result<BTreeMap<PersonId, Account>, ImportError> {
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
    let mut stem = beginning(username, limits::HANDLE - SUFFIX).to_owned();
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
