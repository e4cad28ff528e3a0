//! What an import tells the operator, as text or as JSON.

use std::collections::BTreeSet;
use std::fmt;

use rove_import::Skipped;
use rove_import::limits::UNKNOWN_NOTICES;
use rove_import::model::Counts;
use rove_import::unknown::UnknownNotice;
use rove_server_api::admin::import::Added;
use serde::Serialize;

use super::people::Planned;

/// A conversation, with the handles of its people.
#[derive(Serialize)]
pub(super) struct Chat {
    pub(super) title: String,
    pub(super) members: BTreeSet<String>,
    /// They leave after their last post.
    pub(super) former: BTreeSet<String>,
}

#[derive(Default, Serialize)]
pub(super) struct Summary {
    pub(super) dry_run: bool,
    /// What the export contains.
    pub(super) found: Counts,
    pub(super) people: Vec<Planned>,
    pub(super) chats: Vec<Chat>,
    pub(super) conversations: u64,
    /// Direct conversations that became groups.
    pub(super) separate: u64,
    pub(super) messages: u64,
    pub(super) reactions: u64,
    pub(super) files: u64,
    pub(super) repeated: u64,
    pub(super) skipped: Skipped,
    /// What the import has guessed.
    pub(super) notes: Vec<String>,
    pub(super) unknown_notices: Vec<UnknownNotice>,
    /// The unknown notices whose texts are beyond the limit of that list.
    pub(super) unlisted_notices: u64,
}

impl Summary {
    pub(super) fn add(&mut self, Added { posts: imported, files }: Added, title: &str) {
        self.files += files;
        self.messages += u64::from(imported.messages);
        self.reactions += u64::from(imported.reactions);
        self.repeated += u64::from(imported.repeated);
        for (count, what) in [
            (imported.late, "messages older than the last event of their conversation; see --append-late"),
            (imported.future, "messages with a time in the future"),
            (imported.expired, "messages older than keep_days"),
            (imported.orphaned, "reactions to skipped or invisible messages"),
            (imported.refused, "posts of accounts that are suspended or may not post in the conversation"),
        ] {
            self.skipped.add(what, count.into(), title);
        }
    }

    fn write_unknown_notices(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.unknown_notices.is_empty() {
            return Ok(());
        } else if !self.dry_run {
            return writeln!(f, "Some skipped notices are unknown; --dry-run lists them.");
        }
        writeln!(f, "Unknown notices, which are skipped:")?;
        for UnknownNotice { text, count, first, .. } in &self.unknown_notices {
            writeln!(f, "{count:>9}  {text} (first: {first})")?;
        }
        if self.unlisted_notices > 0 {
            writeln!(f, "{:>9}  more, beyond the limit of {UNKNOWN_NOTICES} different texts", self.unlisted_notices)?;
        }
        Ok(())
    }
}

impl fmt::Display for Summary {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for Planned { id, user, handle, is_new, .. } in &self.people {
            let name = if id.starts_with('~') { id } else { user };
            if self.dry_run {
                let state = if *is_new { "new" } else { "existing" };
                writeln!(f, "{name:?} has the handle {handle} ({state} account, id {id:?})")?;
            } else if *handle != user.to_lowercase() {
                writeln!(f, "{name:?} has the handle {handle}")?;
            }
        }
        let listed = |handles: &BTreeSet<String>| handles.iter().map(String::as_str).collect::<Vec<_>>().join(", ");
        if self.dry_run {
            for Chat { title, members, former } in &self.chats {
                writeln!(f, "Members of {title:?}: {}", listed(members))?;
                if !former.is_empty() {
                    writeln!(f, "Former members of {title:?}: {}", listed(former))?;
                }
            }
        }
        for note in &self.notes {
            writeln!(f, "{}", note.replace(char::is_control, " "))?;
        }
        self.write_unknown_notices(f)?;
        let new = self.people.iter().filter(|person| person.is_new).count();
        writeln!(f, "{:>9}  accounts, {new} of them new", self.people.len())?;
        if self.dry_run {
            let Counts { messages, reactions, files } = self.found;
            writeln!(f, "{messages:>9}  messages\n{reactions:>9}  reactions\n{files:>9}  attached files")?;
            return write!(f, "{}\nThis was a dry run: nothing was changed.", self.skipped);
        }
        writeln!(f, "{:>9}  conversations", self.conversations)?;
        if self.separate > 0 {
            writeln!(f, "{:>9}  of them are groups of two, because the direct conversation existed", self.separate)?;
        }
        writeln!(f, "{:>9}  messages added\n{:>9}  reactions added", self.messages, self.reactions)?;
        if self.found.files > 0 {
            writeln!(f, "{:>9}  files added", self.files)?;
        }
        write!(f, "{:>9}  messages and reactions were imported before\n{}", self.repeated, self.skipped)?;
        if new > 0 {
            write!(f, "\nHand over each new account with `rove-server admin account reset-password HANDLE`.")?;
        }
        Ok(())
    }
}
