//! Turns a text into a post, with the accounts that it mentions and the message that it answers.
//!
//! A [`Message`] has checked content, and [`Client::composed`] returns its draft. The client looks
//! up unknown handles later, while the draft is in the outbox.

use rove_protocol::extension::Extensions;
use rove_protocol::file::FileRef;
use rove_protocol::ids::{AccountId, ConversationId, Seq};
use rove_protocol::limits;
use rove_protocol::message::{Body as _, CustomData};
use rove_protocol::registry::{ContentType, ConversationKind, EventKind, PostExtension};

use crate::client::{Client, Command, ItemChange};
use crate::error::{Error, not_empty};
use crate::files::{self, Attachment};
use crate::messages::mention;
use crate::messages::timeline::{ItemId, TimelineItem};
use crate::outbox::{Draft, Unresolved};

/// The options of a new message.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct PostOptions {
    /// The message to answer. In a group, the reply mentions its author. If that message is a reply
    /// in a thread, the new one goes into the same thread.
    pub reply_to: Option<ItemId>,
    /// If true, a reply does not mention the author that it answers.
    pub quiet_reply: bool,
    /// The root of the thread that gets the message.
    pub thread: Option<Seq>,
    /// If true, marks such as `**bold**` count. Set it for typed text, and not for pasted text.
    pub formatted: bool,
    /// Marks the message as written by a program, so that bots do not answer it.
    pub automatic: bool,
    /// The message disappears after this many seconds, or earlier by a setting of the conversation.
    pub expires_s: Option<u32>,
}

impl PostOptions {
    /// Returns the command that queues a message with these options.
    pub fn command(self, id: ConversationId, draft: Draft) -> Command {
        match self.reply_to {
            None => Command::Post(id, draft),
            Some(to) => Command::Change(id, to, ItemChange::Reply(draft)),
        }
    }
}

/// A message whose mentions are still handles.
#[derive(Debug)]
pub struct Message {
    pub(crate) draft: Draft,
    pub(crate) options: PostOptions,
    /// The own message whose text this one replaces.
    pub(crate) replaces: Option<ItemId>,
}

impl Message {
    pub fn new(text: &str, options: PostOptions) -> Result<Self, Error> {
        Self::edit(not_empty(text)?, options)
    }

    /// Creates a message with sealed files. The caption may be empty.
    pub fn with_files(caption: &str, files: Vec<Attachment>, options: PostOptions) -> Result<Self, Error> {
        let message = Self::edit(caption, options)?;
        Ok(Self { draft: attach(message.draft, caption, files)?, ..message })
    }

    /// Sets the data of the app. `None` makes an edit remove the data.
    pub fn with_data(mut self, data: Option<&CustomData>) -> Result<Self, Error> {
        let data = data.cloned().map(CustomData::checked).transpose()?;
        self.draft.extensions = self.draft.extensions.with_data(data.as_ref());
        self.draft.state.keeps_data = false;
        Ok(self)
    }

    /// Makes an edit keep the data that its message has.
    #[must_use]
    pub fn keeping_data(mut self) -> Self {
        self.draft.state.keeps_data = true;
        self
    }

    /// Creates the new text of a message. An empty text removes the caption of files.
    pub fn edit(text: &str, options: PostOptions) -> Result<Self, Error> {
        if options.expires_s == Some(0) {
            return Err(Error::InvalidArgument("a disappearing message must stay for at least 1 s".to_owned()));
        }
        let extensions = Extensions::default()
            .with_thread(options.thread)
            .with_format(options.formatted)
            .with_flag(PostExtension::Automatic, options.automatic)
            .with_expiry(options.expires_s.map(u64::from));
        // Clients that do not know threads show a reply to the root.
        let refers_to = options.thread.unwrap_or_default();
        let draft = Draft { extensions, ..Draft::text(EventKind::Message, refers_to, text) };
        Ok(Self { draft, options, replaces: None })
    }
}

/// Returns the draft of a forwarded text. It mentions nobody.
pub(crate) fn forwarded(text: &str, formatted: bool) -> Result<Draft, Error> {
    let extensions = Extensions::default().with_format(formatted);
    Ok(Draft { forwarded: true, extensions, ..Draft::text(EventKind::Message, Seq(0), not_empty(text)?) })
}

/// Returns the draft that forwards an item of the conversation `from`. The server copies its files.
pub fn forwarded_item(from: ConversationId, item: &TimelineItem) -> Result<Draft, Error> {
    let invalid = |why: &str| Error::InvalidArgument(why.to_owned());
    let text = item.text().ok_or_else(|| invalid("only messages can be forwarded"))?;
    if item.files.is_empty() {
        return forwarded(text, item.formatted);
    }
    let seq = item.seq.ok_or_else(|| invalid("the message is being sent: wait until it is posted"))?;
    let extensions = Extensions::default().with_format(item.formatted);
    let draft = Draft { forwarded: true, extensions, ..Draft::text(EventKind::Message, Seq(0), text) };
    Ok(attach(draft, text, item.files.clone())?.with_source(from, seq))
}

fn attach(draft: Draft, caption: &str, files: Vec<Attachment>) -> Result<Draft, Error> {
    let named: Vec<FileRef> = files.iter().map(|one| one.file).collect();
    let has_repeats = (0..named.len()).any(|index| named[..index].contains(&named[index]));
    if !(1..=limits::FILES_PER_POST).contains(&named.len()) || has_repeats {
        return Err(Error::InvalidArgument(format!("a message has 1 to {} different files", limits::FILES_PER_POST)));
    }
    let Some(files) = files.into_iter().map(Attachment::checked).collect::<Option<Vec<_>>>() else {
        return Err(Error::InvalidArgument("the description of a file is wrong or too long".to_owned()));
    };
    let body = files::body(caption, &files).encode_body().into();
    let extensions = draft.extensions.with_files(&named);
    Ok(Draft { content_type: ContentType::Files, body, extensions, ..draft })
}

impl Client {
    /// Returns the draft of a message. `answered` is the author and the thread of the message that
    /// a reply answers.
    pub fn composed(&self, id: ConversationId, message: Message, answered: Option<(AccountId, Option<Seq>)>) -> Draft {
        let Message { mut draft, options, .. } = message;
        let is_group = self.conversation(id).is_some_and(|conv| conv.row.kind != ConversationKind::Direct);
        let mut open = Unresolved {
            lacks_target: options.reply_to.is_some(),
            mentions_author: is_group && !options.quiet_reply,
            formatted: options.formatted,
            kept: Vec::new(),
        };
        if let Some(answered) = answered {
            open.answers(&mut draft, answered, self.account().account);
        }
        let handles = self.handles_for(&draft.caption());
        mention::apply(&mut draft, open, &handles);
        draft
    }
}
