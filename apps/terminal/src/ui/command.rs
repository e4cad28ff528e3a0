//! Commands in the chat: lines that begin with `/`.

use clap::ValueEnum as _;
use jiff::tz::TimeZone;
use rove_client::{Flag, SettingChange};

use super::paths;
use super::state::{Action, Completion, EncryptionAction, FileAction, GroupAction, LostAction, Page, Use};
use crate::about::About;
use crate::consent::{Decision, Reason};
use crate::files::Chosen;
use crate::group::{MemberAction, NewRole};
use crate::mute::{Mute, parse_time};
use crate::search::TypedSearch;

/// The name of a command, its arguments, its description, and other words by which the menu finds
/// it. Name and arguments have at most 23 columns, and the description has at most 33.
type Entry = (&'static str, &'static str, &'static str, &'static str);

/// All commands, in the sections of the help.
pub const SECTIONS: &[(&str, &[Entry])] = &[
    (
        "Chats",
        &[
            ("open", "@HANDLE|#TITLE", "chat with a person or group", "dm msg new direct switch"),
            ("group", "TITLE @HANDLE...", "create a group", "new channel"),
            ("join", "LINK", "open a join link", ""),
            ("threads", "", "the threads that you follow", "replies"),
            ("search", "WORDS [from:WHO]", "find messages in all chats", "filter"),
            ("notes", "", "your notes and saved messages", "starred bookmarks self"),
            ("stop", "", "stop an answer as it is written", "assistant"),
        ],
    ),
    (
        "Messages",
        &[
            ("select", "", "reply, thread, pin, save, seen by", "react edit delete forward quote unpin read receipts"),
            ("mentions", "", "next unread mention or thread", "threads activity"),
            ("pins", "", "list the pinned messages", ""),
            ("date", "DATE", "jump to 2026-11-24, yesterday, 3d", "goto history"),
            ("first", "", "jump to the first unread message", ""),
            ("newest", "", "jump back to the newest message", "latest bottom"),
            ("follow", "", "be notified of the open thread", ""),
            ("unfollow", "", "stop following the open thread", ""),
            ("read", "", "mark this chat as read", ""),
        ],
    ),
    (
        "Files",
        &[
            ("attach", "PATH", "add a picture or file to send", "upload photo image video"),
            ("file", "PATH", "attach a picture unchanged", "original"),
            ("view", "", "open the last file on the screen", "play"),
            ("save", "[FOLDER]", "save the last file on the screen", "download"),
            ("cancel", "", "stop a download or unsent message", "upload"),
            ("retry", "", "send a rejected message again", ""),
            ("previews", "on|off", "previews of the links you send", "web pages"),
            ("picture", "[PATH|off]", "show or set the group's picture", "photo icon"),
        ],
    ),
    (
        "This chat",
        &[
            ("settings", "", "topic, rights, link and more", "info permissions admins newcomers"),
            ("favourite", "", "keep this chat on top, or undo it", "favorite star unfavourite"),
            ("archive", "", "archive this chat, or undo it", "unarchive hide"),
            ("archived", "", "show the archive", ""),
            ("unread", "", "mark this chat as unread", ""),
            ("mute", "[8h|mentions|off]", "no notifications", "unmute"),
            ("disappear", "", "let new messages disappear", "disappearing timer expire keep"),
        ],
    ),
    (
        "Group",
        &[
            ("title", "TEXT", "rename the group", ""),
            ("topic", "TEXT|off", "set the topic of the group", "description"),
            ("link", "", "the join link of the group", "invite share revoke"),
            ("approve", "", "answer requests to join", ""),
            ("members", "", "list the members", "who"),
            ("add", "@HANDLE...", "add members", "invite"),
            ("remove", "@HANDLE...", "remove members", "kick"),
            ("role", "@HANDLE ROLE", "owner, admin, member or read-only", ""),
            ("leave", "[@NEW-OWNER]", "leave the group", ""),
        ],
    ),
    (
        "Encryption",
        &[
            ("encrypt", "", "encrypt this chat end to end", "e2e secret private"),
            ("encryption", "[on|reset]", "the keys of your account", "e2e"),
            ("verify", "[@HANDLE]", "compare a safety number", "identity fingerprint"),
            ("lost", "", "messages that the server has lost", "restore"),
        ],
    ),
    (
        "Strangers",
        &[
            ("accept", "", "accept a request or invitation", ""),
            ("decline", "", "decline a request or invitation", ""),
            ("block", "[@HANDLE]", "block an account", ""),
            ("unblock", "[@HANDLE]", "end a block", ""),
            ("report", "[@WHO] REASON", "report abuse to the operators", "spam"),
        ],
    ),
    (
        "You",
        &[
            ("name", "NAME|off", "set your name", "nick profile"),
            ("status", "[2h] TEXT|off", "set your status", "away"),
            ("avatar", "[PATH|off|@WHO]", "set your avatar, or show one", "photo picture profile"),
            ("help", "", "keys and formatting", "bold italic code"),
            ("quit", "", "end the program", "exit"),
        ],
    ),
];

fn entries() -> impl Iterator<Item = &'static Entry> {
    SECTIONS.iter().flat_map(|(_, entries)| *entries)
}

/// Returns the commands whose name begins with `start`, and then those with another such word.
pub fn find(start: &str) -> Vec<Completion> {
    let has_word = |text: &&str| text.split(' ').any(|word| word.starts_with(start));
    let mut found: Vec<_> =
        entries().filter(|(name, _, about, more)| [*name, *about, *more].iter().any(has_word)).collect();
    found.sort_by_key(|(name, ..)| !name.starts_with(start));
    found
        .into_iter()
        .map(|(name, arguments, about, _)| Completion {
            word: format!("/{name}"),
            arguments,
            about: (*about).to_owned(),
        })
        .collect()
}

/// Explains the command at the beginning of a line, which has no `/`.
pub fn usage(line: &str) -> Option<String> {
    let (name, arguments, about, _) = entries().find(|(name, ..)| line.split_whitespace().next() == Some(name))?;
    // The menu has no room for all arguments, or runs the command without them.
    let arguments = match *name {
        "search" => "WORDS from:WHO in:here since:DATE before:DATE has:file",
        "link" => "[TIME] [USES] [approval] | off",
        "disappear" => "[30m|8h|7d|off]",
        _ => arguments,
    };
    Some(format!("/{name} {arguments}  {about}"))
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Command {
    Help,
    Page(Page),
    /// Put this command into the input, where the user completes it.
    Write(String),
    /// List the conversations whose names have these words.
    Find(String),
    Select,
    NextMention,
    Newest,
    /// Open or save the last file on the screen.
    Use(Use),
    Retry,
    Cancel,
    Do(Action),
}

/// The limits of a new join link.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct NewLink {
    /// `None` for the usual life, and 0 for no end.
    pub for_ms: Option<u64>,
    pub max_uses: Option<u32>,
    pub approval: bool,
}

/// Parses a command without its `/`. An error is a message for the user.
pub fn parse(line: &str, zone: &TimeZone, now_ms: u64) -> Result<Command, String> {
    let words: Vec<&str> = line.split_whitespace().collect();
    let account = |handle: &&str| handle.trim_start_matches('@').to_owned();
    let (name, rest) = words.split_first().unwrap_or((&"", &[]));
    let arguments = &line.trim_start()[name.len()..];
    let name = &name.to_ascii_lowercase();
    let is_off = arguments.trim().eq_ignore_ascii_case("off");
    let accounts = || rest.iter().map(account);
    if let Some(command) = files(name, arguments) {
        return Ok(command);
    }
    Ok(Command::Do(match (name.as_str(), rest) {
        ("help", []) => return Ok(Command::Help),
        ("select", []) => return Ok(Command::Select),
        ("mentions", []) => return Ok(Command::NextMention),
        ("newest", []) => return Ok(Command::Newest),
        ("settings", []) => return Ok(Command::Page(Page::Settings)),
        ("disappear", []) => return Ok(Command::Page(Page::Disappear)),
        ("link", []) => return Ok(Command::Page(Page::Link)),
        ("approve", []) => return Ok(Command::Page(Page::Asking)),
        ("quit", []) => Action::Quit,
        ("open" | "o", [title, ..]) if title.starts_with(['#', '＃']) => {
            return Ok(Command::Find(rest.join(" ").chars().skip(1).collect()));
        }
        ("open" | "o", [handle]) => Action::OpenHandle(account(handle)),
        ("group" | "g", [title, ..]) => Action::NewGroup((*title).to_owned(), accounts().skip(1).collect()),
        // A link that was copied from two rows of a terminal has a line break.
        ("join", [_, ..]) => Action::Join(rest.concat()),
        ("threads", []) => Action::Group(GroupAction::ShowThreads),
        ("notes", []) => Action::OpenNotes,
        ("archived", []) => Action::ShowArchive(true),
        ("search", _) => Action::Search(Box::new(TypedSearch::parse(rest, zone, now_ms)?)),
        ("pins", []) => Action::ShowPins,
        ("date", [_, ..]) => Action::JumpToTime(crate::date::parse(&rest.join(" "), zone, now_ms)?),
        ("follow" | "unfollow", []) => Action::Follow(name == "follow"),
        ("read", []) => Action::ReadAll,
        ("stop", []) => Action::StopStreamed,
        ("first", []) => Action::FirstUnread,
        ("favourite", []) => Action::Toggle(None, Flag::Favourite),
        ("archive", []) => Action::Toggle(None, Flag::Archived),
        ("unread", []) => Action::Toggle(None, Flag::MarkedUnread),
        ("mute" | "m", _) => Action::Mute(Mute::parse(rest.iter().copied())?),
        ("disappear", _) if is_off => Action::Set(SettingChange::Keep(None)),
        ("disappear", _) => Action::Set(SettingChange::Keep(Some(parse_time(&rest.join(" "))?.div_ceil(1_000)))),
        ("title", [_, ..]) => Action::Set(SettingChange::Title(rest.join(" "))),
        ("topic", ["off"]) => Action::Set(SettingChange::Topic(String::new())),
        ("topic", [_, ..]) => Action::Set(SettingChange::Topic(rest.join(" "))),
        ("link", _) if is_off => Action::Set(SettingChange::Link(None)),
        ("link", _) => Action::Link(link(rest)?),
        ("approve", _) => Action::Members(MemberAction::Approve { handles: accounts().collect() }),
        ("members", []) => Action::ShowMembers,
        ("add" | "remove" | "role" | "leave", _) => Action::Members(members(name, accounts().collect())?),
        ("accept", []) => Action::Decide(Decision::Accept),
        ("decline", []) => Action::Decide(Decision::Decline),
        ("decline", _) => Action::Members(MemberAction::Decline { handles: accounts().collect() }),
        ("block", _) => Action::Decide(Decision::Block(accounts().next())),
        ("unblock", _) => Action::Decide(Decision::Unblock(accounts().next())),
        ("report", _) => Action::Decide(report(rest.iter().copied())?),
        ("lost", []) => Action::Lost(LostAction::List),
        ("encrypt", []) => Action::Encryption(EncryptionAction::AskToEncrypt),
        ("encryption", [] | ["status"]) => Action::Encryption(EncryptionAction::ShowStatus),
        ("encryption", ["on"]) => Action::Encryption(EncryptionAction::Enable),
        ("encryption", ["reset"]) => Action::Encryption(EncryptionAction::AskToReset),
        ("verify" | "safety-number", [] | [_]) => Action::Encryption(EncryptionAction::ShowNumber(accounts().next())),
        ("name" | "status", _) => Action::About(About::parse(name, rest)?),
        _ => {
            let unknown = || format!("unknown command: /{name}; see /help, or begin with // to send it as text");
            return Err(usage(line).unwrap_or_else(unknown));
        }
    }))
}

/// Parses a command about files. `rest` keeps its spaces, because a path may have some.
fn files(name: &str, rest: &str) -> Option<Command> {
    let paths = paths::parse(rest);
    let action = match (name, rest.trim(), paths.as_slice()) {
        ("view", "", _) => return Some(Command::Use(Use::Open)),
        ("save", _, [] | [_]) => return Some(Command::Use(Use::Save(paths.into_iter().next()))),
        ("retry", "", _) => return Some(Command::Retry),
        ("cancel", "", _) => return Some(Command::Cancel),
        ("attach" | "file", _, [_, ..]) => {
            FileAction::Attach(paths.into_iter().map(|path| Chosen { path, as_file: name == "file" }).collect())
        }
        ("previews", switch, _) => FileAction::Previews(rove_input::switch(switch)?),
        ("avatar", "", _) => FileAction::ShowAvatar(None),
        ("avatar", "off", _) => FileAction::SetAvatar(None),
        ("avatar", handle, _) if handle.starts_with('@') => FileAction::ShowAvatar(Some(handle[1..].to_owned())),
        ("avatar", _, [path]) => FileAction::SetAvatar(Some(path.clone())),
        ("picture", "", _) => FileAction::ShowGroupPicture,
        ("picture", "off", _) => FileAction::SetGroupPicture(None),
        ("picture", _, [path]) => FileAction::SetGroupPicture(Some(path.clone())),
        _ => return None,
    };
    Some(Command::Do(action.into()))
}

/// Parses `[TIME] [USES] [approval]`, in any order.
fn link(words: &[&str]) -> Result<NewLink, String> {
    let mut link = NewLink::default();
    let is_approval = |word: &str| word.eq_ignore_ascii_case("approval");
    let mut words = words.iter().peekable();
    while let Some(word) = words.next() {
        if is_approval(word) {
            link.approval = true;
            continue;
        }
        let unit = words.next_if(|next| next.chars().all(char::is_alphabetic) && !is_approval(next));
        match (word.parse(), unit) {
            (_, Some(unit)) => link.for_ms = Some(parse_time(&format!("{word} {unit}"))?),
            (Ok(uses @ 1..), None) => link.max_uses = Some(uses),
            (_, None) => link.for_ms = Some(parse_time(word)?),
        }
    }
    Ok(link)
}

fn members(command: &str, mut words: Vec<String>) -> Result<MemberAction, String> {
    const ROLE: &str = "/role @HANDLE owner|admin|member|read-only";
    match (command, words.as_slice()) {
        ("add", [_, ..]) => Ok(MemberAction::Add { handles: words }),
        ("remove", [_, ..]) => Ok(MemberAction::Remove { handles: words }),
        ("role", [handle, role]) => {
            Ok(MemberAction::Role { handle: handle.clone(), role: NewRole::from_str(role, true).map_err(|_| ROLE)? })
        }
        ("role", _) => Err(ROLE.to_owned()),
        ("leave", [] | [_]) => Ok(MemberAction::Leave { owner: words.pop() }),
        ("leave", _) => Err("/leave [@NEW-OWNER]".to_owned()),
        _ => Err(format!("/{command} @HANDLE...")),
    }
}

/// Parses `[@HANDLE] REASON [COMMENT]`.
fn report<'a>(words: impl Iterator<Item = &'a str>) -> Result<Decision, String> {
    const USAGE: &str = "/report [@HANDLE] spam|harassment|illegal|impersonation|other [COMMENT]";
    let mut words = words.peekable();
    let handle = words.next_if(|word| word.starts_with('@')).map(str::to_owned);
    let reason = words.next().and_then(|word| Reason::from_str(word, true).ok()).ok_or(USAGE)?;
    Ok(Decision::Report { handle, reason, comment: words.collect::<Vec<_>>().join(" "), seqs: Vec::new() })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_command_gives_the_result_of_its_clean_spelling() {
        let parse = |line| parse(line, &TimeZone::UTC, 1_750_000_000_000).unwrap();
        for (typed, clean) in [
            ("Mute 2 Hours", "mute 2h"),
            ("link 5 2 weeks Approval", "link 14d 5 approval"),
            ("DISAPPEAR Off", "disappear off"),
            ("previews Off", "previews off"),
            ("date 31.5.2024", "date 2024-05-31"),
        ] {
            assert_eq!(parse(typed), parse(clean));
        }
    }
}
