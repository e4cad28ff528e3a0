//! What users write: messages, replies, files, edits, reactions and deletions.

use rove_client_core::client::{Command, ItemChange};
use rove_client_core::compose::{Message, PostOptions};
use rove_client_core::files::Attachment;
use rove_client_core::messages::timeline::TimelineItem;
use rove_protocol::file::{FileHash, FileInfo, FileKey, FileKind, FileRef, segments};
use rove_protocol::ids::{AccountId, ConversationId, PostTag, Seq};
use rove_protocol::registry::EventKind;

use super::judge::SECRET;
use super::progress::TIMER_S;
use super::world::World;
use super::{Checked, name};

/// A text that a user has written.
#[derive(Clone)]
pub(super) struct Text {
    pub(super) device: usize,
    pub(super) author: AccountId,
    pub(super) conversation: ConversationId,
    pub(super) written_ms: u64,
    /// Whether all earlier posts of its device had their answers. Others may still be refused.
    pub(super) follows_answers: bool,
    pub(super) kind: EventKind,
    /// The tag of the message that has this text or this reaction.
    pub(super) message: PostTag,
    /// The message that it answers; 0 if none.
    pub(super) reply_to: Seq,
    pub(super) files: Vec<Attachment>,
    pub(super) disappears: bool,
    /// Whether a user has replaced the text by an edit.
    pub(super) is_replaced: bool,
    /// The devices that an honest server would let open it.
    pub(super) readers: Vec<usize>,
}

impl World {
    /// Returns new words. They are secret if the user meant an encrypted conversation, or if the
    /// app has put another account in the place of a known person.
    fn words(&mut self, at: usize, id: ConversationId) -> String {
        let view = self.devices[at].screen.view(id);
        format!("{}{:04}", if view.is_encrypted || view.is_mistaken { SECRET } else { "plain-" }, self.texts.len())
    }

    fn file(&mut self, name: &str) -> Attachment {
        let size = self.rng.between(1, 1_000);
        let key = FileKey(self.rng.bytes());
        let info = FileInfo { kind: FileKind::File, key, name: format!("{name}.txt"), size, ..FileInfo::default() };
        Attachment { file: FileRef { sha256: FileHash(self.rng.bytes()), size: segments::sealed_size(size) }, info }
    }

    /// Posts a message. Returns its text.
    pub(super) fn say(&mut self, at: usize, id: ConversationId) -> Checked<Option<String>> {
        self.post(at, id, None)
    }

    fn post(&mut self, at: usize, id: ConversationId, answered: Option<&TimelineItem>) -> Checked<Option<String>> {
        if self.look(at, |core| core.conversation(id).is_some()) != Some(true) {
            return Ok(None);
        }
        let expires_s = self.rng.chance(60).then_some(TIMER_S);
        let options = PostOptions { expires_s, reply_to: answered.map(|item| item.id), ..PostOptions::default() };
        let words = self.words(at, id);
        let is_secret = words.starts_with(SECRET);
        let files =
            if self.rng.chance(150) { vec![self.file(if is_secret { SECRET } else { "plain" })] } else { Vec::new() };
        let message = if files.is_empty() {
            Message::new(&words, options)
        } else {
            Message::with_files(&words, files.clone(), options)
        };
        let tag = PostTag(self.rng.bytes());
        let text = Text {
            device: at,
            author: self.devices[at].screen.me,
            conversation: id,
            written_ms: self.now_ms(),
            follows_answers: self.look(at, |core| core.conversation(id).map(|conv| conv.outbox.queued()))
                == Some(Some(0)),
            kind: EventKind::Message,
            message: tag,
            reply_to: answered.and_then(|item| item.seq).unwrap_or_default(),
            files,
            disappears: is_secret && (self.devices[at].screen.view(id).has_timer || expires_s.is_some()),
            is_replaced: false,
            readers: if is_secret { self.members(id) } else { Vec::new() },
        };
        self.texts.insert(words.clone(), text);
        self.note(at, format_args!("writes {words} in {}", name(id)));
        let Some(post) = self.call(at, async |api| Ok(api.compose(id, message?).await))? else { return Ok(None) };
        self.command(at, Command::Tagged(tag, Box::new(post))).map(|()| Some(words))
    }

    /// Lets a user answer, edit, delete or react to one of the newest true messages.
    pub(super) fn respond(&mut self, at: usize, id: ConversationId) -> Checked {
        if self.look(at, |core| core.conversation(id).is_some()) != Some(true) {
            return Ok(());
        }
        let items = self.timeline(at, id)?;
        let posted = items.iter().rev().filter(|item| item.local.is_none());
        let known = posted.filter_map(|item| Some((item, self.texts.get(item.text()?)?)));
        let recent: Vec<_> = known.filter(|(_, text)| !self.deleted.contains(&text.message)).take(3).collect();
        let Some((item, text)) = self.rng.pick(&recent) else { return Ok(()) };
        let text = text.clone();
        match self.rng.below(10) {
            0..5 if text.device == at => self.change(at, item, Text { kind: EventKind::Edit, ..text }),
            5..8 if item.mine => {
                self.note(at, format_args!("deletes {:?}", item.content));
                self.deleted.insert(text.message);
                self.command(at, Command::Change(id, item.id, ItemChange::Delete))
            }
            0..5 | 8 => self.change(at, item, Text { kind: EventKind::Reaction, disappears: false, ..text }),
            _ => self.post(at, id, Some(item)).map(drop),
        }
    }

    /// Posts an edit or a reaction. `text` has the facts of its message.
    fn change(&mut self, at: usize, item: &TimelineItem, text: Text) -> Checked {
        let id = text.conversation;
        let words = self.words(at, id);
        self.note(at, format_args!("writes {words} as {:?} of {:?}", text.kind, item.content));
        let command = if text.kind == EventKind::Edit {
            for old in self.texts.values_mut().filter(|old| old.message == text.message) {
                old.is_replaced |= old.kind != EventKind::Reaction;
            }
            self.call(at, async |api| Ok(api.compose(id, api.edited(id, item.id, &words)?).await))?
        } else {
            Some(Command::Change(id, item.id, ItemChange::React(words.clone())))
        };
        let readers = if item.expires_ms.is_some() { Vec::new() } else { text.readers };
        self.texts.insert(
            words,
            Text { device: at, author: self.devices[at].screen.me, is_replaced: false, readers, ..text },
        );
        command.map_or(Ok(()), |command| self.command(at, command))
    }
}
