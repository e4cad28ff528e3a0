//! Decides which messages match a search, and keeps the newest of them.

use std::collections::BTreeMap;

use bytes::Bytes;
use rove_protocol::extension::Extensions;
use rove_protocol::file::{self, Attachments, FileInfo, FileKind};
use rove_protocol::ids::{AccountId, ConversationId};
use rove_protocol::message::{Body as _, Event, Search, SearchHit};
use rove_protocol::registry::{ContentType, EventKind, PostExtension};
use rove_text::{Matcher, Query};

use super::raw::RawEvent;
use super::{HIT_BYTES, PAGE_BYTES, Position, Searcher};
use crate::conversation::content;
use crate::conversation::rows::BlockRow;
use crate::conversation::{ReadError, keys, read};
use crate::store::StateRead;

/// An event counts once more for each part of its body of this size.
const COSTED_BYTES: usize = 128;
/// An event counts once more for each group of this many words in the search.
const COSTED_TERMS: usize = 4;

pub(super) struct Sieve<'a> {
    searcher: Searcher<'a>,
    request: &'a Search,
    /// `None` for a search without a text.
    matcher: Option<Matcher>,
    terms: usize,
    /// Whether the account blocks the authors that have had a match.
    blocks: BTreeMap<AccountId, bool>,
    /// The newest matches, at most as many as the request wants.
    hits: BTreeMap<Position, SearchHit>,
}

fn has_blocked(store: &impl StateRead, searcher: Searcher<'_>, other: AccountId) -> Result<bool, ReadError> {
    let partition = searcher.shards.of_conversation(ConversationId::direct(searcher.account, other));
    let row: Option<BlockRow> = read::row(store, &keys::block(partition, searcher.account, other))?;
    Ok(row.is_some_and(|row| row.blocked))
}

impl<'a> Sieve<'a> {
    pub(super) fn new(searcher: Searcher<'a>, request: &'a Search) -> Self {
        let query = Query::new(&request.text);
        let terms = query.terms().len();
        let matcher = (!request.text.is_empty()).then(|| Matcher::new(query));
        Self { searcher, request, matcher, terms, blocks: BTreeMap::new(), hits: BTreeMap::new() }
    }

    /// Returns whether the search has a text without a word.
    pub(super) fn finds_nothing(&self) -> bool {
        self.matcher.is_some() && self.terms == 0
    }

    pub(super) fn limit(&self) -> usize {
        self.request.limit as usize
    }

    pub(super) fn oldest_ms(&self) -> u64 {
        self.request.from_ms
    }

    /// Returns the work for an event, in short events.
    pub(super) fn cost(&self, event: &RawEvent<'_>) -> u64 {
        ((1 + event.body.len() / COSTED_BYTES) * (1 + self.terms / COSTED_TERMS)) as u64
    }

    /// Returns whether the response has no room for messages before this position.
    pub(super) fn is_full_before(&self, position: Position) -> bool {
        self.hits.len() >= self.limit() && self.hits.first_key_value().is_some_and(|(oldest, _)| *oldest >= position)
    }

    /// Returns whether an event is a message that passes the filters, as far as no edit changes it.
    pub(super) fn admits(&self, event: &RawEvent<'_>) -> bool {
        let request = self.request;
        event.kind == EventKind::Message
            && (event.content_type == ContentType::Files || (event.content_type == ContentType::Text && !request.files))
            && request.author.is_none_or(|author| author == event.author)
            && event.position.0 >= request.from_ms
            && event.position < (request.before_ms, request.before_id)
    }

    /// Returns false if a message without an edit cannot match.
    pub(super) fn may_match(&mut self, event: &RawEvent<'_>) -> bool {
        event.content_type != ContentType::Text || std::str::from_utf8(event.body).is_ok_and(|text| self.matches(text))
    }

    fn matches(&mut self, text: &str) -> bool {
        self.matcher.as_mut().is_none_or(|matcher| matcher.matches(text))
    }

    /// Keeps an admitted message if its newest version matches, and the account wants to see it.
    pub(super) fn offer(
        &mut self,
        store: &impl StateRead,
        (id, is_group): (ConversationId, bool),
        message: Event,
        edit: Option<Event>,
    ) -> Result<(), ReadError> {
        let position = (message.time_ms, message.message_id);
        let author = message.author;
        if message.expires_ms().is_some_and(|at_ms| at_ms <= self.searcher.now_ms) {
            return Ok(());
        }
        let Some(version) = Version::newest(message, edit) else { return Ok(()) };
        let has_files = version.files.iter().any(|file| file.kind != FileKind::Link);
        if (self.request.files && !has_files) || !self.matches(&version.searchable()) {
            return Ok(());
        }
        if is_group && !self.blocks.contains_key(&author) {
            self.blocks.insert(author, has_blocked(store, self.searcher, author)?);
        }
        if !is_group || self.blocks.get(&author) == Some(&false) {
            self.hits.insert(position, version.into_hit(id));
            if self.hits.len() > self.limit() {
                self.hits.pop_first();
            }
        }
        Ok(())
    }

    /// Returns the hits, newest first.
    pub(super) fn into_hits(self) -> impl Iterator<Item = (Position, SearchHit)> {
        self.hits.into_iter().rev()
    }
}

/// A message as its readers see it.
struct Version {
    message: Event,
    text: String,
    files: Vec<FileInfo>,
    edited: bool,
}

impl Version {
    /// Returns `None` if the message has no valid text.
    fn newest(message: Event, edit: Option<Event>) -> Option<Self> {
        let (text, files) = if message.content_type == ContentType::Files {
            let Attachments { caption, files } = Attachments::decode_body(message.body.clone()).ok()?;
            (caption, files.into_vec())
        } else {
            (file::text_of(message.content_type, &message.body)?, Vec::new())
        };
        // A direct conversation was encrypted since. The old text would be a wrong match.
        if edit.as_ref().is_some_and(content::is_ciphertext) {
            return None;
        }
        let mut version = Self { message, text, files, edited: false };
        if let Some(edit) = edit.filter(|edit| edit.content_type != ContentType::Erased) {
            version.edit(edit);
        }
        Some(version)
    }

    fn edit(&mut self, edit: Event) {
        let Some(text) = content::text(&edit) else { return };
        let before = std::mem::replace(&mut self.text, text);
        self.edited = true;
        let mut extensions = std::mem::take(&mut self.message.extensions);
        if edit.extensions.has(PostExtension::Mentions) {
            extensions = extensions.with_flag(PostExtension::Everyone, edit.extensions.has(PostExtension::Everyone));
            self.message.mentions = edit.mentions;
        }
        // Readers hide the preview of a page whose link has left the text. After a redirect, the
        // address of the page was never in the text, and the first link stands for it.
        let first_link = before.split_whitespace().find(|word| word.contains("://"));
        let is_shown = |file: &FileInfo| {
            let link = Some(file.url.as_str()).filter(|url| before.contains(url)).or(first_link);
            file.kind != FileKind::Link || self.text.is_empty() || link.is_none_or(|link| self.text.contains(link))
        };
        let all = extensions.files().unwrap_or_default().into_iter().zip(std::mem::take(&mut self.files));
        let (references, files): (Vec<_>, Vec<_>) = all.filter(|(_, file)| is_shown(file)).unzip();
        (self.message.extensions, self.files) = (extensions.with_files(&references), files);
    }

    fn searchable(&self) -> String {
        self.files.iter().fold(self.text.clone(), |text, file| text + "\n" + &file.name)
    }

    fn encode(&mut self) -> Bytes {
        (self.message.content_type, self.message.body) = if self.files.is_empty() {
            (ContentType::Text, self.text.clone().into())
        } else {
            let body = Attachments { caption: self.text.clone(), files: self.files.clone().into() };
            (ContentType::Files, body.encode_body().into())
        };
        self.message.encode_body().into()
    }

    fn into_hit(mut self, id: ConversationId) -> SearchHit {
        let mut event = self.encode();
        // A message and its edit each fit into a frame, but together they may not.
        if event.len() + HIT_BYTES > PAGE_BYTES {
            for file in &mut self.files {
                (file.sketch, file.url, file.description) = Default::default();
            }
            let all = std::mem::take(&mut self.message.extensions);
            self.message.extensions = Extensions::with_tag(all.tag())
                .with_thread(all.thread())
                .with_expiry(all.expires_s())
                .with_format(all.is_formatted())
                .with_files(&all.files().unwrap_or_default());
            event = self.encode();
        }
        SearchHit::new(id, event, self.edited)
    }
}
