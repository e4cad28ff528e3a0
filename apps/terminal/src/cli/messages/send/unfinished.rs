//! Notes in the profile about the messages that interrupted commands have queued.
//!
//! A note has only hashes of the command, because it can outlive a disappearing message.

use std::fmt::Debug;
use std::fs::{self, File, Metadata};
use std::io::{self, Read as _};
#[cfg(unix)]
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};
use std::time::SystemTime;

use rove_client::ItemId;
use rove_client::ids::ConversationId;
use serde::{Deserialize, Serialize};
use sha2::{Digest as _, Sha256};

use crate::cli::common::error::Failure;
use crate::cli::common::output::hex;
use crate::files::{self, Chosen};

/// Files up to this size are compared by their contents. 16 MiB delay no command noticeably.
const COMPARED_BYTES: u64 = 16 << 20;
/// Limit of notes; the oldest go first. 1,000: an hourly script that fails for six weeks.
const NOTES: usize = 1_000;

fn hash(value: impl Debug) -> String {
    hex(&Sha256::digest(format!("{value:?}")))
}

/// The hashes by which two commands are compared.
#[derive(Clone, Default, Serialize, Deserialize)]
pub(super) struct Sending {
    /// The conversation, the caption and the options.
    message: String,
    /// The name of each file, with the conversation.
    names: Vec<String>,
    paths: Vec<String>,
    versions: Vec<String>,
    /// The message with the metadata of its files. Version 0.1.0 finds its notes only by this name.
    #[serde(skip)]
    note_name: String,
}

/// How a command relates to an interrupted one.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Relation {
    Same,
    /// The same command with the same paths, but the file at this index has changed.
    Corrects(usize),
    /// Another command for this conversation. It also has the name of the file at this index.
    Resembles(usize),
    /// The note is of version 0.1.0, and does not describe its command.
    Unknown,
    Unrelated,
}

impl Sending {
    pub(super) fn new(conversation: ConversationId, message: &str, files: &[Chosen]) -> Result<Self, Failure> {
        let mut note_name = Sha256::new_with_prefix(format!("{conversation} {message}"));
        let as_files: Vec<_> = files.iter().map(|file| file.as_file).collect();
        let mut this = Self { message: hash((conversation.0, message, as_files)), ..Self::default() };
        for file in files {
            let found = files::inspect(&file.path).map_err(Failure::usage)?;
            note_name.update(format!("{:?}", (file.name(), file.as_file, stamp(&found))));
            this.names.push(hash((conversation.0, file.name())));
            this.paths.push(hash(file.path.canonicalize().as_ref().unwrap_or(&file.path)));
            let unreadable = |error| Failure::usage(format!("{} cannot be read: {error}", files::shown(&file.path)));
            this.versions.push(version(&file.path, &found).map_err(unreadable)?);
        }
        Ok(Self { note_name: hex(&note_name.finalize()), ..this })
    }

    pub(super) fn relation(&self, note: &Note) -> Relation {
        let Some(earlier) = &note.sending else {
            return if note.path.ends_with(&self.note_name) { Relation::Same } else { Relation::Unknown };
        };
        if self.message == earlier.message && self.names == earlier.names && self.paths == earlier.paths {
            let changed = self.versions.iter().zip(&earlier.versions).position(|(now, then)| now != then);
            return changed.map_or(Relation::Same, Relation::Corrects);
        }
        // A folder that was renamed still has the same files.
        if self.message == earlier.message && self.note_name == note.name() && self.versions == earlier.versions {
            return Relation::Same;
        }
        self.names.iter().position(|name| earlier.names.contains(name)).map_or(Relation::Unrelated, Relation::Resembles)
    }
}

#[cfg(unix)]
fn stamp(file: &Metadata) -> impl Debug {
    (file.ino(), file.len(), file.mtime(), file.mtime_nsec())
}

#[cfg(not(unix))]
fn stamp(file: &Metadata) -> impl Debug {
    (file.created().ok(), file.len(), file.modified().ok())
}

fn version(path: &Path, found: &Metadata) -> io::Result<String> {
    let file = File::open(path)?;
    if found.len() > COMPARED_BYTES {
        let stamp = stamp(found);
        // A program can restore the mtime, but not the ctime.
        #[cfg(unix)]
        let stamp = (stamp, found.ctime(), found.ctime_nsec());
        return Ok(hash(stamp));
    }
    let mut bytes = Vec::new();
    file.take(COMPARED_BYTES).read_to_end(&mut bytes)?;
    Ok(hex(&Sha256::digest(bytes)))
}

/// A file with the id of a message. Its other lines have the command, and [`REPORTED`].
pub(super) struct Note {
    path: PathBuf,
    pub(super) item: ItemId,
    sending: Option<Sending>,
    /// True if the user was told that the message has left the queue.
    pub(super) is_reported: bool,
}

const REPORTED: &str = "reported";

impl Note {
    pub(super) fn new(profile: &Path, item: ItemId, sending: Sending) -> Self {
        let path = profile.join(files::UNFINISHED).join(&sending.note_name).with_extension(hash(item));
        Self { path, item, sending: Some(sending), is_reported: false }
    }

    fn name(&self) -> &str {
        self.path.file_stem().and_then(|stem| stem.to_str()).unwrap_or_default()
    }

    /// Returns the notes of a profile, oldest first, and deletes those above the limit.
    pub(super) fn all(profile: &Path) -> Vec<Self> {
        let mut entries: Vec<_> =
            fs::read_dir(profile.join(files::UNFINISHED)).into_iter().flatten().flatten().collect();
        entries.sort_by_cached_key(|entry| entry.metadata().and_then(|file| file.modified()).ok());
        let (old, kept) = entries.split_at(entries.len().saturating_sub(NOTES));
        for entry in old {
            _ = fs::remove_file(entry.path());
        }
        kept.iter().filter_map(|entry| Self::read(entry.path())).collect()
    }

    fn read(path: PathBuf) -> Option<Self> {
        let text = fs::read_to_string(&path).ok()?;
        let mut lines = text.lines();
        let item = lines.next()?.parse().ok()?;
        let sending = lines.next().and_then(|line| serde_json::from_str(line).ok());
        Some(Self { path, item, sending, is_reported: lines.next() == Some(REPORTED) })
    }

    pub(super) fn written(&self) -> Option<SystemTime> {
        fs::metadata(&self.path).and_then(|file| file.modified()).ok()
    }

    pub(super) fn write(&self) {
        let reported = if self.is_reported { REPORTED } else { "" };
        let text = format!("{}\n{}\n{reported}", self.item, serde_json::json!(self.sending));
        let folder = self.path.parent().map_or(Ok(()), fs::create_dir_all);
        if let Err(error) = folder.and_then(|()| fs::write(&self.path, text)) {
            note!("rove: could not write {}: {error}; do not repeat the command", files::shown(&self.path));
        }
    }

    pub(super) fn remove(&self) {
        // A note that stays makes the next equal command report its message again.
        _ = fs::remove_file(&self.path);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const ITEM: ItemId = ItemId::Event(rove_client::ids::Seq(7));

    fn sending(folder: &Path, conversation: u8, caption: &str, paths: &str) -> Sending {
        let files: Vec<_> = paths.split(' ').map(|path| Chosen { path: folder.join(path), as_file: false }).collect();
        Sending::new(ConversationId([conversation; 16]), caption, &files).unwrap()
    }

    #[test]
    fn only_the_same_command_with_the_same_paths_corrects_a_message() {
        let folder = tempfile::tempdir().unwrap();
        let dir = folder.path();
        let write = |path: &str, text: &str| {
            let path = dir.join(path);
            fs::create_dir_all(path.parent().unwrap()).unwrap();
            fs::write(&path, text).unwrap();
            File::options().write(true).open(path).unwrap().set_modified(std::time::UNIX_EPOCH).unwrap();
        };
        for path in ["x/a", "x/b", "y/b", "y/c"] {
            write(path, path);
        }
        Note::new(dir, ITEM, sending(dir, 1, "offer", "x/a x/b")).write();
        let note = Note::all(dir).remove(0);
        let relation = |conversation, caption, paths| sending(dir, conversation, caption, paths).relation(&note);
        assert_eq!((note.item, relation(1, "offer", "y/../x/a x/b")), (ITEM, Relation::Same));
        write("x/b", "new");
        assert_eq!(relation(1, "offer", "y/../x/a x/b"), Relation::Corrects(1));
        assert_eq!(relation(1, "other", "x/a x/b"), Relation::Resembles(0));
        assert_eq!(relation(1, "offer", "x/a y/b"), Relation::Resembles(0));
        assert_eq!(relation(1, "offer", "y/c x/b"), Relation::Resembles(1));
        assert_eq!([relation(1, "offer", "y/c"), relation(2, "offer", "x/a x/b")], [Relation::Unrelated; 2]);
        write("x/b", "x/b");
        fs::rename(dir.join("x"), dir.join("z")).unwrap();
        assert_eq!(relation(1, "offer", "z/a z/b"), Relation::Same);
    }

    #[cfg(unix)]
    #[test]
    fn a_note_of_the_first_release_is_still_found() {
        let folder = tempfile::tempdir().unwrap();
        let dir = folder.path();
        let file = File::create(dir.join("a")).unwrap();
        file.set_modified(std::time::UNIX_EPOCH).unwrap();
        let hashed = format!("{} offer(\"a\", false, ({}, 0, 0, 0))", "01".repeat(16), file.metadata().unwrap().ino());
        fs::create_dir(dir.join(files::UNFINISHED)).unwrap();
        fs::write(dir.join(files::UNFINISHED).join(hex(&Sha256::digest(hashed))), ITEM.to_string()).unwrap();
        let relations = ["offer", "other"].map(|caption| sending(dir, 1, caption, "a").relation(&Note::all(dir)[0]));
        assert_eq!(relations, [Relation::Same, Relation::Unknown]);
    }
}
