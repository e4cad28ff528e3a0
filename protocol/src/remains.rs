//! Removes the text of an event after an edit or a deletion, on servers and devices (spec, 6.8).
//!
//! The state machines of the server depend on these rules, so a change needs a new apply version.

use crate::file::{Attachments, FileInfo, FileKind};
use crate::kinds::EventRelation;
use crate::limits;
use crate::message::{Body as _, Event};
use crate::registry::{ContentType, PostExtension};

/// The bytes of an empty extension, and of the type of a frame.
const MARK_BYTES: usize = 3;

/// Returns the link in `text` that a preview stands for. After a redirect, the address of the page
/// is not in the text, and apps preview the first link.
fn link_of<'a>(preview: &'a FileInfo, text: &'a str) -> Option<&'a str> {
    if !preview.url.is_empty() && text.contains(&preview.url) {
        return Some(&preview.url);
    }
    let start = ["http://", "https://", "www."].into_iter().filter_map(|start| text.find(start)).min()?;
    let link = text[start..].split(|letter: char| !letter.is_ascii_graphic()).next()?;
    Some(link.trim_end_matches(|letter: char| letter.is_ascii_punctuation() && letter != '/'))
}

impl Event {
    /// Like [`Event::erased`], but also for a reaction. An empty one stays: it removes others.
    #[must_use]
    pub fn without_text(&self) -> Option<Self> {
        match self.kind.relation() {
            EventRelation::Annotates if self.body.is_empty() => None,
            EventRelation::Annotates => self.stub(),
            EventRelation::Item | EventRelation::Replaces | EventRelation::Erases => self.erased(),
        }
    }

    /// Returns a message without the text and data that an edit has replaced. `None` without text.
    ///
    /// Its files stay, so that clients can apply the edit. The preview of a web page stays if
    /// `keeps` is true for its link. These links are the new caption: later edits need them.
    #[must_use]
    pub fn replaced(&self, keeps: &dyn Fn(&str) -> bool) -> Option<Self> {
        let all = match self.content_type {
            ContentType::Text if std::str::from_utf8(&self.body).is_ok() => Attachments::default(),
            _ => self.attachments()?,
        };
        let link = |file| match link_of(file, &all.caption) {
            Some(link) if file.kind == FileKind::Link => Some(link),
            _ => None,
        };
        let stays: Vec<bool> = all.files.iter().map(|file| link(file).is_none_or(keeps)).collect();
        let mut caption = all.files.iter().filter_map(link).filter(|link| keeps(link)).collect::<Vec<_>>().join(" ");
        if caption.len() > all.caption.len() {
            // The links overlap, and the event must not grow.
            caption.clear();
        }
        let mut rest = self.with_content(caption, &all, &stays);
        rest.extensions = rest.extensions.with_data(None);
        if rest.extensions.iter().count() < limits::EXTENSIONS && rest.encode_body().len() + MARK_BYTES <= limits::FRAME
        {
            rest.extensions = rest.extensions.with_flag(PostExtension::Replaced, true);
        }
        Some(rest)
    }

    /// Returns an edit without the previews of web pages that it repeats. `None` if it has none.
    #[must_use]
    pub fn without_previews(&self) -> Option<Self> {
        let all = self.attachments()?;
        let stays: Vec<bool> = all.files.iter().map(|file| file.kind != FileKind::Link).collect();
        stays.contains(&false).then(|| self.with_content(all.caption.clone(), &all, &stays))
    }

    fn attachments(&self) -> Option<Attachments> {
        if self.content_type == ContentType::Files { Attachments::decode_body(self.body.clone()).ok() } else { None }
    }

    /// Returns the event with this text, and with those of its files that stay.
    fn with_content(&self, caption: String, all: &Attachments, stays: &[bool]) -> Self {
        fn kept<T: Clone>(all: &[T], stays: &[bool]) -> Vec<T> {
            all.iter()
                .enumerate()
                .filter(|(at, _)| stays.get(*at) != Some(&false))
                .map(|(_, one)| one.clone())
                .collect()
        }
        let mut event = self.clone();
        let files = kept(&all.files.clone().into_vec(), stays);
        if stays.contains(&false) {
            event.extensions = event.extensions.with_files(&kept(&self.extensions.files().unwrap_or_default(), stays));
        }
        (event.content_type, event.body) = if files.is_empty() {
            (ContentType::Text, caption.into())
        } else {
            (ContentType::Files, Attachments { caption, files: files.into() }.encode_body().into())
        };
        event
    }
}
