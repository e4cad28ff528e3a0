//! Carries out actions on files: sends, opens and saves them, and loads their previews.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::process::Stdio;
use std::time::{Duration, Instant};

use rove_client::ids::Seq;
use rove_client::{Attachment, Conversation, Error, Format, Pixels, Preview};
use tokio::sync::watch;
use tokio::task::AbortHandle;

use super::copies::MessageKey;
use super::{App, Done, UiError};
use crate::files::OPENED;
use crate::ui::paths;
use crate::ui::picture::{Picture, PictureId};
use crate::ui::state::{FileAction, NOT_OPEN, Outgoing, Overlay};
use crate::{explain, files};

/// While this file is in the profile, the chat loads no web pages.
const NO_PAGE_PREVIEWS: &str = "no-page-previews";
const OPENER: &str = if cfg!(target_os = "macos") {
    "open"
} else if cfg!(windows) {
    "explorer"
} else {
    "xdg-open"
};
/// Decoded previews in memory: ten screens full, in at most 12 MiB.
const PICTURES: usize = 256;
/// Decrypted copies for other programs: more than a user has open at once.
const OPENED_FILES: usize = 64;
/// Previews that are loaded at the same time: half of the downloads that a server allows.
const LOADS: usize = 4;
/// The pause before a preview is requested again: short for a user, rare for a server.
const RETRY: Duration = Duration::from_secs(5);

/// The result of a background task.
pub(super) enum FileDone {
    /// With the root of the thread in which the message was written.
    Queued(Conversation, Option<Seq>, Outgoing, Result<(), Error>),
    Preview(PictureId, Result<Option<Picture>, Error>),
    Page(String, Attachment),
    Saved(Result<Vec<PathBuf>, Error>),
    /// With the message of the file, and the time of its expiry.
    ReadyToOpen(MessageKey, Option<u64>, Result<PathBuf, Error>),
    Avatar(String, Result<Option<Picture>, Error>),
}

/// The state of the request for a preview.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Load {
    Running,
    FailedAt(Instant),
    Ended,
}

/// A decrypted copy for another program. Dropping it deletes the file.
pub(super) struct OpenedFile {
    pub(super) message: MessageKey,
    pub(super) expires_ms: Option<u64>,
    path: PathBuf,
}

impl Drop for OpenedFile {
    fn drop(&mut self) {
        // If this fails, the file goes with its folder when the chat ends.
        _ = std::fs::remove_file(&self.path);
    }
}

/// The transfers of the chat.
pub(super) struct Transfers {
    profile: PathBuf,
    /// The number of messages whose files are being encrypted. They are not in the outbox yet.
    pub(super) preparing: usize,
    download: Option<(AbortHandle, watch::Receiver<(u64, u64)>)>,
    previews: BTreeMap<PictureId, Load>,
    /// The link in the input at the last tick, and the task that loads its page.
    link: Option<(String, Option<AbortHandle>)>,
    page: Option<Attachment>,
    /// Newest first.
    pub(super) opened: Vec<OpenedFile>,
}

impl Transfers {
    pub(super) fn new(profile: &Path) -> Self {
        // A chat that was killed has left its decrypted copies.
        _ = std::fs::remove_dir_all(profile.join(OPENED));
        let profile = profile.to_owned();
        Self {
            profile,
            preparing: 0,
            download: None,
            previews: BTreeMap::new(),
            link: None,
            page: None,
            opened: Vec::new(),
        }
    }

    pub(super) fn previews_pages(&self) -> bool {
        !self.profile.join(NO_PAGE_PREVIEWS).exists()
    }
}

impl Drop for Transfers {
    fn drop(&mut self) {
        // Usually there is no such folder.
        _ = std::fs::remove_dir_all(self.profile.join(OPENED));
    }
}

impl App {
    pub(super) fn act_on_files(&mut self, action: FileAction) {
        match action {
            FileAction::Attach(mut chosen) => {
                for file in &mut chosen {
                    file.path = paths::expand(&file.path);
                }
                match chosen.iter().find_map(|file| files::inspect(&file.path).err()) {
                    None => {
                        let warn = |file: &files::Chosen| Some((file.clone(), file.location_warning()?));
                        let warnings = chosen.iter().filter_map(warn).collect();
                        self.state.attach(chosen);
                        self.state.warn_of_locations(warnings);
                    }
                    problem => self.state.notice = problem,
                }
            }
            FileAction::Complete(start) => {
                let (more, names) = paths::complete(&start);
                self.state.input.insert(&more);
                self.state.notice = match names.len() {
                    0 => Some("no file begins like this".to_owned()),
                    1 => None,
                    _ => Some(names.join("  ")),
                };
            }
            FileAction::Send(message) => self.send_files(message),
            FileAction::Open(seq, index) => {
                let folder = self.transfers.profile.join(OPENED);
                let item = self.open.iter().flat_map(|open| &open.shown.items).find(|item| item.seq == Some(seq));
                let expires_ms = item.and_then(|item| item.expires_ms);
                self.download(|open, progress| async move {
                    FileDone::ReadyToOpen(
                        (open.id(), seq),
                        expires_ms,
                        copy_to_open(&open, seq, index, &folder, &progress).await,
                    )
                });
            }
            FileAction::Save(seq, indices, folder) => {
                let folder = folder.map_or_else(paths::downloads, |folder| paths::expand(&folder));
                self.download(|open, progress| async move {
                    FileDone::Saved(save(&open, seq, indices, &folder, &progress).await)
                });
            }
            FileAction::CancelDownload => {
                self.end_download();
                self.state.notice = Some("the download is cancelled".to_owned());
            }
            FileAction::Previews(on) => self.switch_previews(on),
            FileAction::ShowAvatar(handle) => self.show_avatar(handle),
            FileAction::SetAvatar(path) => {
                let client = self.client.clone();
                self.state.notice = Some("waiting for the server".to_owned());
                self.jobs.spawn(async move {
                    let notice = if path.is_some() { "your avatar is set" } else { "your avatar is removed" };
                    let set = async { client.set_avatar(read_picture(path).await?).await };
                    Done::Decided(set.await.map(|()| notice.to_owned()))
                });
            }
            FileAction::ShowGroupPicture | FileAction::SetGroupPicture(_)
                if self.state.pane.as_ref().is_some_and(|pane| !pane.group) =>
            {
                self.state.notice = Some("only a group has a picture; see /avatar".to_owned());
            }
            FileAction::ShowGroupPicture => self.request(|open| async move {
                Done::File(FileDone::Avatar("picture of this group".to_owned(), decode(open.picture().await).await))
            }),
            FileAction::SetGroupPicture(path) => {
                let notice = if path.is_some() { "the picture is set" } else { "the picture is removed" };
                self.confirm(notice, |open| async move { open.set_picture(read_picture(path).await?).await });
            }
        }
    }

    pub(super) async fn file_done(&mut self, done: FileDone) -> Result<(), UiError> {
        match done {
            FileDone::Queued(conversation, root, message, result) => {
                self.transfers.preparing -= 1;
                match result {
                    Ok(()) => return self.queued(&conversation, &message).await,
                    Err(why @ Error::UnusablePicture { .. }) => {
                        let error = Error::InvalidArgument(format!("{why}; attach it with /file"));
                        self.give_back((conversation.id(), root), message, &error).await;
                    }
                    Err(error) => self.give_back((conversation.id(), root), message, &error).await,
                }
            }
            FileDone::Preview(id, result) => {
                let load = if result.is_ok() { Load::Ended } else { Load::FailedAt(Instant::now()) };
                self.transfers.previews.insert(id, load);
                self.state.files.pictures.extend(result.ok().flatten().map(|picture| (id, picture)));
            }
            FileDone::Page(url, page) => {
                self.state.files.page = Some((url, page.name().to_owned()));
                self.transfers.page = Some(page);
            }
            FileDone::Saved(result) => {
                self.end_download();
                self.state.notice = Some(match result.as_deref() {
                    Ok([one]) => format!("saved as {}", files::shown(one)),
                    Ok(all) => {
                        let folder = all.first().and_then(|first| first.parent()).map(files::shown);
                        format!("saved {} files in {}", all.len(), folder.unwrap_or_default())
                    }
                    Err(error) => explain::error(error),
                });
            }
            FileDone::ReadyToOpen(message, expires_ms, result) => {
                self.end_download();
                self.state.notice = result.as_ref().err().map(explain::error);
                if let Ok(path) = result {
                    let opened = &mut self.transfers.opened;
                    if opened.iter().all(|file| file.path != path) {
                        opened.insert(0, OpenedFile { message, expires_ms, path: path.clone() });
                        opened.truncate(OPENED_FILES);
                    }
                    self.jobs.spawn(run_opener(path));
                }
            }
            FileDone::Avatar(name, result) => {
                self.state.notice = match result {
                    Ok(Some(picture)) if self.state.palette.is_some() => {
                        self.state.overlay = Some(Overlay::Picture(format!("The {name}"), picture));
                        None
                    }
                    Ok(Some(_)) => Some("this terminal shows no pictures; `rove avatar` saves them".to_owned()),
                    Ok(None) => Some(format!("there is no {name}")),
                    Err(error) => Some(explain::error(&error)),
                };
            }
        }
        Ok(())
    }

    /// Encrypts and queues a message in the background, because a large file takes seconds.
    fn send_files(&mut self, message: Outgoing) {
        self.stop_typing();
        let Some(conversation) = self.open.as_ref().map(|open| open.conversation.clone()) else { return };
        let mut attachments: Vec<_> = message.files.iter().map(files::Chosen::attachment).collect();
        if attachments.is_empty() {
            attachments.extend(self.transfers.page.clone());
        } else {
            self.state.notice = Some("encrypting the files".to_owned());
        }
        let options = self.post_options(message.reply_to, message.formatted);
        let root = options.thread;
        // The line above the input has asked about these files.
        let is_asked = message.files.iter().any(|file| self.state.files.located.contains(file));
        let accept = is_asked.then_some(rove_client::Risk::Location);
        self.state.deselect();
        self.transfers.preparing += 1;
        self.jobs.spawn(async move {
            let queued = conversation.accepting(accept).send_files(attachments, &message.text, options).await;
            Done::File(FileDone::Queued(conversation, root, message, queued.map(drop)))
        });
    }

    async fn queued(&mut self, conversation: &Conversation, message: &Outgoing) -> Result<(), UiError> {
        self.state.notice = None;
        if self.is_open(conversation.id()) {
            self.find_outsiders(&message.text, message.formatted);
            self.show_newest().await?;
        }
        Ok(())
    }

    /// Starts a download from the open conversation, unless one is running.
    fn download<F>(&mut self, job: impl FnOnce(Conversation, watch::Sender<(u64, u64)>) -> F)
    where
        F: Future<Output = FileDone> + Send + 'static,
    {
        self.state.notice = match &self.open {
            None => Some(NOT_OPEN.to_owned()),
            Some(_) if self.transfers.download.is_some() => Some("a download is running: ^X cancels it".to_owned()),
            Some(open) => {
                let (sender, progress) = watch::channel((0, 0));
                let job = job(open.conversation.clone(), sender);
                self.transfers.download = Some((self.jobs.spawn(async { Done::File(job.await) }), progress));
                self.state.files.download = Some((0, 0));
                None
            }
        };
    }

    fn end_download(&mut self) {
        self.state.files.download = None;
        if let Some((task, _)) = self.transfers.download.take() {
            task.abort();
        }
    }

    fn show_avatar(&mut self, handle: Option<String>) {
        let client = self.client.clone();
        let handle = handle.unwrap_or_else(|| self.state.handle.clone());
        self.jobs.spawn(async move {
            let avatar = files::avatar_of(&client, &handle).await;
            Done::File(FileDone::Avatar(format!("avatar of {handle}"), decode(avatar).await))
        });
    }

    fn switch_previews(&mut self, on: bool) {
        let switch = self.transfers.profile.join(NO_PAGE_PREVIEWS);
        let stored = if on { std::fs::remove_file(switch) } else { std::fs::write(switch, "") };
        self.state.files.previews_pages = on;
        self.state.files.previews_in =
            if self.state.is_encrypted() { self.state.pane.as_ref().map(|pane| pane.id) } else { None };
        self.state.notice = Some(match stored {
            Err(error) if self.transfers.previews_pages() != on => format!("only until the chat ends: {error}"),
            _ if on => "this device loads the page of a link that you type, and shows its title".to_owned(),
            _ => "this device loads no web pages".to_owned(),
        });
    }

    /// Updates the progress of the download. Loads the web page of a link that has not changed
    /// since the last tick, so that the beginnings of an address are rarely requested.
    pub(super) fn tick_files(&mut self) {
        self.state.files.download = self.transfers.download.as_ref().map(|(_, progress)| *progress.borrow());
        match (self.state.link_to_preview(), &mut self.transfers.link) {
            (Some(url), Some((before, task))) if url == *before => {
                let load = async {
                    // A page without a preview is no error: the message is sent as a text.
                    let page = rove_client::preview_page(&url).await;
                    page.map_or(Done::Nothing, |page| Done::File(FileDone::Page(url, page)))
                };
                task.get_or_insert_with(|| self.jobs.spawn(load));
            }
            (url, link) => {
                if let Some((_, Some(task))) = std::mem::replace(link, url.map(|url| (url, None))) {
                    task.abort();
                }
            }
        }
    }

    /// Loads the previews of the messages on the screen. Until then, their thumbhashes are shown.
    pub(super) fn load_previews(&mut self) {
        if self.state.palette.is_none() {
            return;
        }
        let Some(open) = self.open.as_ref() else { return };
        let visible = self.state.visible_items().flat_map(|item| &item.files);
        let visible: Vec<_> = visible.filter(|file| file.info.preview_size > 0).cloned().collect();
        let previews = &mut self.transfers.previews;
        let pictures = &mut self.state.files.pictures;
        if pictures.len().max(previews.len()) > PICTURES {
            let visible: Vec<_> = visible.iter().map(PictureId::of).collect();
            previews.retain(|id, load| *load == Load::Running || visible.contains(id));
            pictures.retain(|id, _| visible.contains(id));
        }
        for item in open.shown.items.iter().rev() {
            for (index, file) in item.files.iter().enumerate().filter(|(_, file)| visible.contains(file)) {
                let id = PictureId::of(file);
                if !pictures.contains_key(&id) {
                    pictures.extend(Pixels::from_thumbhash(&file.info.sketch).map(|pixels| (id, pixels.into())));
                }
                let is_due = |load: &Load| matches!(load, Load::FailedAt(time) if time.elapsed() > RETRY);
                let running = previews.values().filter(|load| **load == Load::Running).count();
                if running < LOADS && previews.get(&id).is_none_or(is_due) {
                    previews.insert(id, Load::Running);
                    let open = open.conversation.clone();
                    let is_posted = item.seq.is_some();
                    let item = item.id;
                    self.jobs.spawn(async move {
                        let preview = unless_damaged(open.preview(item, index).await, is_posted);
                        Done::File(FileDone::Preview(id, decode(preview).await))
                    });
                }
            }
        }
    }
}

async fn read_picture(path: Option<PathBuf>) -> Result<Option<rove_client::Bytes>, Error> {
    let Some(path) = path else { return Ok(None) };
    files::read_picture(&paths::expand(&path)).await.map(Some)
}

/// Takes a damaged preview for none. Else a sender could have it downloaded again and again.
fn unless_damaged(preview: Result<Option<Preview>, Error>, is_posted: bool) -> Result<Option<Preview>, Error> {
    match preview {
        // A forwarded message gives this error until it is posted.
        Err(Error::InvalidArgument(_)) if is_posted => Ok(None),
        other => other,
    }
}

async fn decode(preview: Result<Option<Preview>, Error>) -> Result<Option<Picture>, Error> {
    let Some(preview) = preview? else { return Ok(None) };
    Ok(Picture::decode(preview).await)
}

async fn save(
    open: &Conversation,
    seq: Seq,
    indices: Vec<usize>,
    folder: &Path,
    progress: &watch::Sender<(u64, u64)>,
) -> Result<Vec<PathBuf>, Error> {
    files::check_folder(folder)?;
    let mut saved = Vec::new();
    for index in indices {
        saved.push(open.save_file(seq, index, folder, |done, total| _ = progress.send((done, total))).await?);
    }
    Ok(saved)
}

/// Saves a copy for another program, if the first bytes show a safe type. The system chooses that
/// program by the name, so no part of the name comes from the sender.
async fn copy_to_open(
    open: &Conversation,
    seq: Seq,
    index: usize,
    folder: &Path,
    progress: &watch::Sender<(u64, u64)>,
) -> Result<PathBuf, Error> {
    const UNSAFE: &str = "rove opens only pictures, videos and sound; to download this file, select it and press w";
    let start = open.read_file(seq, index, 0..4_096).await?;
    let extension = match Format::of(&start).ok_or_else(|| Error::InvalidArgument(UNSAFE.to_owned()))? {
        Format::M4a => "m4a",
        format => format.media_type().rsplit('/').next().unwrap_or_default(),
    };
    let failed = |error| Error::InvalidArgument(format!("could not create {}: {error}", files::shown(folder)));
    tokio::fs::create_dir_all(folder).await.map_err(failed)?;
    // A relative path could look like an option.
    let path = std::path::absolute(folder).map_err(failed)?.join(format!("{}-{seq}-{index}.{extension}", open.id()));
    open.save_file(seq, index, path, |done, total| _ = progress.send((done, total))).await
}

async fn run_opener(path: PathBuf) -> Done {
    let mut opener = tokio::process::Command::new(OPENER);
    opener.arg(path).stdin(Stdio::null()).stdout(Stdio::null()).stderr(Stdio::null());
    #[cfg(unix)]
    opener.process_group(0);
    let problem = match opener.status().await {
        // Explorer exits with 1 after a success too.
        Ok(status) if status.success() || cfg!(windows) => return Done::Nothing,
        Ok(status) => status.to_string(),
        Err(error) => error.to_string(),
    };
    Done::Decided(Ok(format!("{OPENER} failed ({problem}): to download the file, select it and press w")))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn decrypted_copies_do_not_outlive_a_chat_that_was_killed() {
        let profile = tempfile::tempdir().unwrap();
        let copy = profile.path().join(OPENED).join("a.jpeg");
        std::fs::create_dir(profile.path().join(OPENED)).unwrap();
        std::fs::write(&copy, "secret").unwrap();
        let _next = Transfers::new(profile.path());
        assert!(!copy.exists());
    }

    #[test]
    fn only_a_preview_that_may_still_come_is_requested_again() {
        let damaged = || Err(Error::InvalidArgument(String::new()));
        assert!(matches!(unless_damaged(damaged(), true), Ok(None)));
        assert!(unless_damaged(damaged(), false).is_err() && unless_damaged(Err(Error::timeout("")), true).is_err());
    }
}
