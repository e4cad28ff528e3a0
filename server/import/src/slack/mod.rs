//! Reads an export of Slack: lists of users and channels, and a folder for each channel with a file
//! for each day. Enterprise Grid has one more such export for each workspace, in `teams/`.

mod blocks;
mod markup;
mod messages;
#[cfg(test)]
mod tests;

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::io;
use std::path::Path;

use serde_json::Value;

use self::messages::History;
use crate::export::Export;
use crate::fields::Fields as _;
use crate::model::{ChannelNo, Collector};
use crate::records::{Items, decoded, json};
use crate::{ChannelKind, MALFORMED, PINS, PUBLIC_AND_PRIVATE, Person, REPAIRED, ReadError, TOPICS};

const USERS: [&str; 2] = ["users.json", "org_users.json"];
const USER_GROUPS: &str = "usergroups.json";
/// Private lists come first: a folder that two channels claim must not become public.
const LISTS: [(&str, ChannelKind); 4] = [
    ("groups.json", ChannelKind::Private),
    ("mpims.json", ChannelKind::Direct),
    ("dms.json", ChannelKind::Direct),
    ("channels.json", ChannelKind::Public),
];
const TEAMS: &str = "teams";
const UPLOADS: &str = "__uploads";
const UNLISTED: &str = "folders that no list of channels names";
const OTHER_FILES: &str = "files that are not messages, such as canvases and logs of apps";
const UNUSABLE: &str = "symbolic links and other unusable entries";

/// The names that messages refer to by id.
#[derive(Default)]
struct Names {
    channels: HashMap<String, String>,
    /// The channels that are not public. Slack hides their names from people outside of them.
    private: HashMap<String, ChannelNo>,
    groups: HashMap<String, String>,
    /// The names of bots that have a user.
    bots: HashMap<String, String>,
    /// In Enterprise Grid, the id in the organisation for each id in a workspace.
    global: HashMap<String, String>,
}

impl Names {
    fn person<'a>(&'a self, id: &'a str) -> &'a str {
        self.global.get(id).map_or(id, String::as_str)
    }
}

struct Listed {
    number: ChannelNo,
    name: String,
    /// The workspace and the folder of the history.
    folder: Option<(usize, String)>,
}

pub fn read(path: &Path, into: &mut Collector) -> Result<(), ReadError> {
    let mut top = Export::open(path)?;
    let found = top.find(|name| USERS.contains(&name))?;
    if !found.iter().any(|name| USERS.contains(&name.as_str())) {
        let advice = "not a Slack export; name its ZIP, or the folder with users.json or org_users.json";
        return Err(ReadError::new(path, advice));
    }
    into.files_from(&top);
    into.count_idle_people();
    let mut workspaces = vec![(String::new(), top.clone())];
    for team in top.list(TEAMS)?.folders {
        let export = top.folder(&format!("{TEAMS}/{team}"));
        if LISTS.iter().any(|(list, _)| export.size(list).is_some()) {
            workspaces.push((team, export));
        } else if top.list(TEAMS)?.files.is_empty() {
            into.skipped.add_named(UNLISTED, format_args!("{TEAMS}/{team}"));
        }
    }
    let mut names = Names::default();
    for (_, export) in &workspaces {
        read_people(export, top.size(USERS[0]).is_none(), &mut names, into)?;
    }
    let mut channels = Vec::new();
    for (index, (team, export)) in workspaces.iter().enumerate() {
        channels.extend(read_lists(export, (index, team), &mut names, into)?);
    }
    name_teams(&channels, &workspaces, into);
    for Listed { number, .. } in &channels {
        let channel = into.channel_mut(*number);
        if channel.kind != ChannelKind::Public {
            names.private.insert(channel.id.clone(), *number);
        }
    }
    let mut found: BTreeSet<_> = channels.iter().filter(|one| one.folder.is_some()).map(|one| one.number).collect();
    for Listed { number, name, folder } in channels {
        if let Some((index, folder)) = folder {
            let workspace = if index == 0 { String::new() } else { format!("{TEAMS}/{}/", workspaces[index].0) };
            History::new(&top, workspace, &folder, number, &mut names, into).read()?;
        } else if found.insert(number) {
            into.skipped.add_named("histories of channels without a folder", name);
        }
    }
    Ok(())
}

/// Visits each object of a file with a JSON list.
fn each(
    export: &Export,
    name: &str,
    mut visit: impl FnMut(Result<(Value, bool), ()>) -> Result<(), ReadError>,
) -> Result<io::Result<()>, ReadError> {
    let mut items = match decoded(export.bytes(name)?) {
        Ok(text) => Items::new(text),
        Err(error) => return Ok(Err(error)),
    };
    loop {
        match items.next_item() {
            Ok(Some(item)) => visit(json(item).map_err(drop))?,
            Ok(None) => return Ok(Ok(())),
            Err(error) => return Ok(Err(error)),
        }
    }
}

/// Visits each object with an id in a list of users or channels, if the export has this list.
fn each_listed(
    export: &Export,
    name: &str,
    into: &mut Collector,
    mut visit: impl FnMut(&str, &Value, &mut Collector),
) -> Result<(), ReadError> {
    if export.size(name).is_none() {
        return Ok(());
    }
    let location = export.location(name);
    let listed = each(export, name, |item| {
        let (item, is_repaired) = item.unwrap_or_default();
        into.skipped.add(REPAIRED, is_repaired.into(), location.display());
        match item.text("id") {
            Some(id) => visit(id, &item, into),
            None => into.skipped.add(MALFORMED, 1, location.display()),
        }
        Ok(())
    });
    listed?.map_err(|error| export.error(name, error))
}

fn person(username: &str, profile: &Value) -> Person {
    let name = profile.first(&["real_name", "display_name"]).unwrap_or_default();
    Person { username: username.to_owned(), name: name.to_owned() }
}

fn read_people(export: &Export, is_grid: bool, names: &mut Names, into: &mut Collector) -> Result<(), ReadError> {
    for list in USERS {
        each_listed(export, list, into, |id, user, into| {
            if is_grid && let Some(global) = user["enterprise_user"].text("id") {
                names.global.insert(id.to_owned(), global.to_owned());
            }
            let mut person = person(user.text("name").unwrap_or(id), &user["profile"]);
            if person.name.is_empty() {
                user.text("real_name").unwrap_or_default().clone_into(&mut person.name);
            }
            if let Some(bot) = user["profile"].text("bot_id") {
                names.bots.insert(bot.to_owned(), person.username.clone());
            }
            into.people.entry(names.person(id).to_owned()).or_insert(person);
        })?;
    }
    each_listed(export, USER_GROUPS, into, |id, group, _| {
        names.groups.extend(group.first(&["handle", "name"]).map(|name| (id.to_owned(), name.to_owned())));
    })
}

/// Reads the channels of a workspace, finds their folders, and counts all other entries.
fn read_lists(
    export: &Export,
    (index, team): (usize, &str),
    names: &mut Names,
    into: &mut Collector,
) -> Result<Vec<Listed>, ReadError> {
    let listing = export.list("")?;
    let mut folders: BTreeMap<_, _> = listing.folders.into_iter().map(|name| (rove_text::nfc(&name), name)).collect();
    let mut channels = Vec::new();
    for (list, kind) in LISTS {
        each_listed(export, list, into, |id, listed, into| {
            let name = rove_text::nfc(listed.text("name").unwrap_or(id));
            let number = into.channel(id);
            let folder = folders.remove(id).or_else(|| folders.remove(&name)).map(|folder| (index, folder));
            // Other programs that write this format list private channels in `channels.json`.
            let is_private = ["is_private", "is_im", "is_mpim"].iter().any(|flag| listed.flag(flag));
            let kind = if is_private && kind == ChannelKind::Public { ChannelKind::Private } else { kind };
            if names.channels.insert(id.to_owned(), name.clone()).is_none() {
                let topics = ["topic", "purpose"].iter().filter(|field| listed[**field].text("value").is_some());
                if kind != ChannelKind::Direct {
                    into.skipped.add(TOPICS, topics.count() as u64, &name);
                }
                into.skipped.add(PINS, listed.list("pins").len() as u64, &name);
                let channel = into.channel_mut(number);
                channel.kind = kind;
                channel.title.clone_from(&name);
            } else if (kind == ChannelKind::Public) != (into.channel_mut(number).kind == ChannelKind::Public) {
                if kind != ChannelKind::Public {
                    into.channel_mut(number).kind = ChannelKind::Private;
                }
                into.doubts.add(PUBLIC_AND_PRIVATE, &name);
            }
            let channel = into.channel_mut(number);
            let person = |id| names.person(id).to_owned();
            channel.members.extend(listed.texts("members").map(person));
            channel.admins.extend(listed.text("creator").map(person));
            channels.push(Listed { number, name, folder });
        })?;
    }
    settle_claims(&mut channels, into);
    let location = |name: &str| if index == 0 { name.to_owned() } else { format!("{TEAMS}/{team}/{name}") };
    let has_teams = index == 0 && export.list(TEAMS)?.files.is_empty();
    for folder in folders.keys().filter(|name| *name != UPLOADS && !(has_teams && *name == TEAMS)) {
        into.skipped.add_named(UNLISTED, location(folder));
    }
    let is_read = |name: &str| USERS.contains(&name) || name == USER_GROUPS || LISTS.iter().any(|list| list.0 == name);
    // Slack writes these files also if it has only `[]` for them.
    for file in listing.files.iter().filter(|name| !is_read(name) && export.size(name) > Some(4)) {
        into.skipped.add_named(OTHER_FILES, location(file));
    }
    for entry in &listing.unusable {
        into.skipped.add_named(UNUSABLE, location(entry));
    }
    Ok(channels)
}

/// Takes a folder from its channel if it may have the messages of a private one with that name.
fn settle_claims(channels: &mut [Listed], into: &mut Collector) {
    const SKIPPED: &str = "Several channels have the name of these folders, which are skipped. Rename each \
        folder to the id of its channel";
    const GIVEN: &str = "A public channel also has the name of these folders, and gets none of their messages";
    let mut rivals = BTreeMap::<_, Vec<_>>::new();
    for channel in channels.iter().filter(|channel| channel.folder.is_none()) {
        rivals.entry(channel.name.clone()).or_default().push(channel.number);
    }
    for Listed { number, name, folder } in channels {
        if folder.as_ref().is_none_or(|(_, folder)| rove_text::nfc(folder) != *name) {
            continue;
        }
        for rival in rivals.get(name).into_iter().flatten().filter(|rival| **rival != *number) {
            let is_private = into.channel_mut(*rival).kind != ChannelKind::Public;
            into.doubts.add(if is_private { SKIPPED } else { GIVEN }, &name);
            folder.take_if(|_| is_private);
        }
    }
}

/// Adds the workspace to titles that several workspaces have, such as "general".
fn name_teams(channels: &[Listed], workspaces: &[(String, Export)], into: &mut Collector) {
    let mut named = BTreeMap::<_, BTreeSet<_>>::new();
    for channel in channels {
        named.entry(&channel.name).or_default().insert(channel.number);
    }
    for Listed { number, name, folder } in channels.iter().filter(|channel| named[&channel.name].len() > 1) {
        if let Some((index @ 1.., _)) = folder {
            into.channel_mut(*number).title = format!("{name} ({})", workspaces[*index].0);
        }
    }
}
