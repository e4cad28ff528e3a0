//! A file that the app wants to send, and how it becomes ciphertext.

use std::io::{self, Cursor, Read, Seek};
use std::path::PathBuf;

use bytes::Bytes;
use rove_client_core::files::{
    Format, OutgoingPicture, Patched, Removal, Treatment, check_location, clean_name, scan_location,
};
use rove_protocol::file::{FileInfo, FileKind, segments};
use rove_protocol::limits;
use tokio_util::sync::CancellationToken;

use super::folder::Folder;
use super::snapshot::{Changed, Pinned, Snapshot};
use super::{AttachedFile, Preview, cut};
use crate::{Error, Risk};

/// Enough of a file to recognise its format.
const FIRST_BYTES: u64 = 64;
/// The media type of a file whose format is not known.
const UNKNOWN_TYPE: &str = "application/octet-stream";

/// A file for [`Conversation::send_files`](crate::Conversation::send_files), which reads it.
///
/// A picture or a video loses its location, unless it is sent [as a file](Attachment::as_file).
/// [`Attachment::location_warning`] tells in advance where that may fail.
///
/// The first bytes of the file decide its kind, never its name. With the feature `previews`, a
/// JPEG, PNG, WebP or GIF gets a preview. An ordinary photo becomes a smaller JPEG, and any
/// other picture keeps its pixels. Above 50 million pixels, it is sent as a file without a preview.
///
/// Without this feature, the app does that with [`original_picture`] and the decoders of the
/// system, and gives [details](Attachment::with_details). A picture without details is then
/// shown as a file.
#[derive(Debug, Clone)]
pub struct Attachment {
    source: Source,
    name: String,
    details: Option<MediaDetails>,
    url: String,
    description: String,
}

#[derive(Debug, Clone)]
enum Source {
    Path(PathBuf),
    Pinned(PathBuf, Pinned),
    Bytes(Bytes),
}

trait Seekable: Read + Seek {}

impl<T: Read + Seek> Seekable for T {}

/// The contents of an attachment, from their beginning.
struct Contents {
    source: Box<dyn Seekable>,
    size: u64,
    format: Option<Format>,
}

impl Contents {
    fn new(mut source: Box<dyn Seekable>, size: u64) -> io::Result<Self> {
        let mut first = Vec::new();
        source.rewind()?;
        source.by_ref().take(FIRST_BYTES).read_to_end(&mut first)?;
        source.rewind()?;
        Ok(Self { source, size, format: Format::of(&first) })
    }

    fn of_bytes(bytes: Bytes) -> io::Result<Self> {
        let size = bytes.len() as u64;
        Self::new(Box::new(Cursor::new(bytes)), size)
    }
}

/// The size of an attachment with its preview, before any work on it.
pub(crate) struct Size {
    pub(crate) given: u64,
    /// 0 for a picture that may still become smaller.
    pub(crate) least: u64,
}

/// The details of a picture, a video or a sound. Zero or empty means unknown.
#[derive(Debug, Clone, Default)]
pub struct MediaDetails {
    /// With `None`, the first bytes decide.
    pub kind: Option<FileKind>,
    /// For example `video/mp4`. If it is empty, the first bytes decide.
    pub media_type: String,
    /// In pixels.
    pub width: u32,
    /// In pixels.
    pub height: u32,
    /// The length of a video or a sound.
    pub duration_ms: u32,
    /// A JPEG of at most 60,000 bytes and a million pixels.
    pub preview: Bytes,
    /// The [thumbhash](crate::thumbhash) of a picture or a video, or the waveform of a sound with
    /// one byte for each bar.
    pub sketch: Bytes,
}

impl Attachment {
    fn new(source: Source, name: &str) -> Self {
        Self { source, name: clean_name(name), details: None, url: String::new(), description: String::new() }
    }

    /// Attaches a file of this device. Readers learn its name, but not its folder.
    ///
    /// Readers get one whole version. Sending fails if the file shrinks or is overwritten while it
    /// is read. It may grow at its end, be deleted, or be replaced by a rename.
    pub fn from_path(path: impl Into<PathBuf>) -> Self {
        let path = path.into();
        let name = path.file_name().unwrap_or_default().to_string_lossy().into_owned();
        Self::new(Source::Path(path), &name)
    }

    /// Attaches bytes, for example from the clipboard.
    pub fn from_bytes(name: &str, bytes: impl Into<Bytes>) -> Self {
        Self::new(Source::Bytes(bytes.into()), name)
    }

    /// Attaches the preview of a web page. A long title or description is shortened. The host of
    /// `url` must be in ASCII (Punycode), without a user name.
    pub fn link(url: &str, title: &str, description: &str, details: MediaDetails) -> Self {
        Self {
            source: Source::Bytes(Bytes::new()),
            name: cut(title, limits::FILE_NAME),
            details: Some(MediaDetails { kind: Some(FileKind::Link), media_type: "text/html".to_owned(), ..details }),
            url: url.to_owned(),
            description: cut(description, limits::LINK_DESCRIPTION),
        }
    }

    /// Sets the name that readers see.
    #[must_use]
    pub fn named(self, name: &str) -> Self {
        Self { name: clean_name(name), ..self }
    }

    /// Sends the bytes unchanged, and without a preview. A photo or a video keeps its location.
    #[must_use]
    pub fn as_file(self) -> Self {
        self.with_details(MediaDetails { kind: Some(FileKind::File), ..MediaDetails::default() })
    }

    /// Adds details that the app has found itself. The file is not encoded anew. It loses its
    /// location, unless the kind is [`FileKind::File`].
    #[must_use]
    pub fn with_details(self, details: MediaDetails) -> Self {
        Self { details: Some(details), ..self }
    }

    /// Returns the name of the file, or the title of the web page.
    pub fn name(&self) -> &str {
        &self.name
    }

    /// Returns the summary of the web page.
    pub fn description(&self) -> &str {
        &self.description
    }

    /// Returns the preview of the web page, or the one of [`Attachment::with_details`].
    pub fn preview(&self) -> Option<Preview> {
        Preview::checked(self.details.as_ref()?.preview.clone())
    }

    /// Returns a sentence for the user if the file may keep its location: because it is damaged,
    /// has a GPS track, or has an unknown format. Sending such a file needs consent.
    ///
    /// This blocks while it reads the metadata. It returns `None` after [`Attachment::as_file`].
    ///
    /// # Errors
    /// [`Error::InvalidArgument`] if the file cannot be read.
    pub fn location_warning(&self) -> Result<Option<String>, Error> {
        let Contents { mut source, size, .. } = self.open().map_err(|error| self.unreadable(&error))?;
        Ok(self.removal(&mut source, size)?.warning)
    }

    fn is_unchanged(&self) -> bool {
        self.details.as_ref().is_some_and(|details| details.kind == Some(FileKind::File))
    }

    fn removal(&self, source: &mut impl Seekable, size: u64) -> Result<Removal, Error> {
        if self.is_unchanged() {
            return Ok(Removal::default());
        }
        scan_location(source, &self.name, size).map_err(|error| self.unreadable(&error))
    }

    /// Opens the file, and keeps it open for [`Attachment::seal`]. Blocks.
    pub(crate) fn pinned(mut self) -> Result<(Self, Size), Error> {
        if let Source::Path(path) = &self.source {
            self.source = Source::Pinned(path.clone(), Pinned::open(path).map_err(|error| self.unreadable(&error))?);
        }
        let Contents { size, format, .. } = self.open().map_err(|error| self.unreadable(&error))?;
        let given = size + u64::from(self.info(format)?.preview_size);
        let may_shrink = !self.is_unchanged() && format.is_some_and(Format::is_picture);
        Ok((self, Size { given, least: if may_shrink { 0 } else { given } }))
    }

    fn unreadable(&self, error: &io::Error) -> Error {
        let name = match &self.source {
            Source::Path(path) | Source::Pinned(path, _) => path.display().to_string(),
            Source::Bytes(_) => self.name.clone(),
        };
        let problem = if Changed::is_cause_of(error) { "" } else { "cannot be read: " };
        Error::InvalidArgument(format!("{name} {problem}{error}"))
    }

    /// Opens the source for a first look. A file may change between two reads.
    fn open(&self) -> io::Result<Contents> {
        self.open_with(|Pinned { file, size, .. }| Contents::new(Box::new(file), size))
    }

    /// Opens one version of the source.
    fn snapshot(&self, stop: &CancellationToken) -> io::Result<Contents> {
        self.open_with(|pinned| {
            if let Some(bytes) = pinned.generated()? {
                return Contents::of_bytes(bytes.into());
            }
            let snapshot = Snapshot::new(pinned, stop)?;
            let size = snapshot.size();
            Contents::new(Box::new(snapshot), size)
        })
    }

    fn open_with(&self, read: impl FnOnce(Pinned) -> io::Result<Contents>) -> io::Result<Contents> {
        match &self.source {
            Source::Path(path) => read(Pinned::open(path)?),
            Source::Pinned(_, pinned) => read(pinned.clone()),
            Source::Bytes(bytes) => Contents::of_bytes(bytes.clone()),
        }
    }

    /// Replaces a picture by the bytes that are sent, and adds their details.
    #[cfg(feature = "previews")]
    fn prepared(self, contents: Contents) -> Result<(Self, Contents), Error> {
        use rove_client_core::files::PICTURE_BYTES;

        let (None, Some(format)) = (&self.details, contents.format.filter(|format| format.is_picture())) else {
            return Ok((self, contents));
        };
        let mut bytes = Vec::new();
        let mut source = contents.source.take(PICTURE_BYTES as u64 + 1);
        source.read_to_end(&mut bytes).map_err(|error| self.unreadable(&error))?;
        let advice = |error: Error| Error::UnusablePicture { name: self.name.clone(), reason: error.to_string() };
        let (bytes, details) = super::picture::prepare(&bytes).map_err(advice)?;
        let mut name = PathBuf::from(self.name);
        if details.media_type != format.media_type() {
            name.set_extension(details.media_type.trim_start_matches("image/"));
        }
        let this = Self::from_bytes(&name.to_string_lossy(), bytes).with_details(details);
        let contents = this.open().map_err(|error| this.unreadable(&error))?;
        Ok((this, contents))
    }

    /// Encrypts the file into the folder. Blocks, and fails soon after `stop` is cancelled.
    /// `check` gets the final size with the preview, before anything is written.
    pub(crate) fn seal(
        self,
        folder: &Folder,
        stop: &CancellationToken,
        accept: Option<Risk>,
        check: impl FnOnce(u64) -> Result<(), Error>,
    ) -> Result<AttachedFile, Error> {
        let contents = self.snapshot(stop).map_err(|error| self.unreadable(&error))?;
        #[cfg(feature = "previews")]
        let (this, contents) = self.prepared(contents)?;
        #[cfg(not(feature = "previews"))]
        let this = self;
        let Contents { mut source, size, format } = contents;
        let mut info = this.info(format)?;
        let Removal { patches, warning } = this.removal(&mut source, size)?;
        let (source, size) = Patched::new(source, size, patches);
        check(size + u64::from(info.preview_size))?;
        check_location(warning.as_deref(), info.kind, accept)?;
        let preview = this.details.as_ref().map(|details| details.preview.clone()).unwrap_or_default();
        let plain = Stoppable { source: preview.as_ref().chain(source), stop };
        let (file, key) = folder.seal(plain).map_err(|error| {
            if Changed::is_cause_of(&error) {
                this.unreadable(&error)
            } else {
                crate::system::disk_error(format!("{} was not encrypted", info.name), &error)
            }
        })?;
        info.key = key;
        info.size = segments::plain_size(file.size).unwrap_or(0).saturating_sub(info.preview_size.into());
        Ok(AttachedFile { file, info })
    }

    /// Describes the file, still without its key and its size.
    fn info(&self, format: Option<Format>) -> Result<FileInfo, Error> {
        let details = self.details.clone().unwrap_or_default();
        if !details.preview.is_empty() && (details.preview.len() > limits::PREVIEW || self.preview().is_none()) {
            let rule = format!("a preview must be a JPEG of at most {} bytes and a million pixels", limits::PREVIEW);
            return Err(Error::InvalidArgument(rule));
        }
        let kind = details.kind.unwrap_or(match format {
            Some(Format::Mp4 | Format::WebM) => FileKind::Video,
            Some(Format::M4a | Format::Ogg) => FileKind::Audio,
            Some(_) if self.details.is_some() => FileKind::Picture,
            _ => FileKind::File,
        });
        let found_type = || format.map_or(UNKNOWN_TYPE, |format| format.media_type()).to_owned();
        Ok(FileInfo {
            kind,
            name: self.name.clone(),
            media_type: Some(details.media_type).filter(|given| !given.is_empty()).unwrap_or_else(found_type),
            preview_size: u32::try_from(details.preview.len()).unwrap_or(u32::MAX),
            width: details.width,
            height: details.height,
            duration_ms: details.duration_ms,
            sketch: details.sketch,
            url: self.url.clone(),
            description: self.description.clone(),
            ..FileInfo::default()
        })
    }
}

/// Returns a picture without its location and other metadata, if a smaller JPEG would lose some of
/// its content: an animation, a PNG, a transparent picture, a long screenshot or a panorama.
///
/// Returns `None` for an ordinary photo, for more than 50 million pixels, and for formats other
/// than JPEG, PNG, WebP and GIF. This decodes nothing, and needs no feature.
pub fn original_picture(bytes: &[u8]) -> Option<Bytes> {
    let picture = OutgoingPicture::examine(bytes)?;
    (picture.treatment == Treatment::Original).then(|| picture.stripped.into())
}

struct Stoppable<'a, R> {
    source: R,
    stop: &'a CancellationToken,
}

impl<R: Read> Read for Stoppable<'_, R> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        if self.stop.is_cancelled() { Err(io::Error::other("the client is closed")) } else { self.source.read(buffer) }
    }
}

#[cfg(test)]
mod tests {
    use super::super::cipher;
    use super::*;
    use crate::StoreLocation;

    /// Returns the description of a file, and its plaintext.
    fn sealed(attachment: Attachment) -> Result<(FileInfo, Vec<u8>), Error> {
        let folder = Folder::new(&StoreLocation::Memory, 0);
        let AttachedFile { file, info } =
            attachment.seal(&folder, &CancellationToken::new(), Some(crate::Risk::Location), |_| Ok(()))?;
        let bytes = folder.read_outgoing(file.sha256, 0..file.size).unwrap();
        let plain = cipher::open(&info.key, file.size, 0, &bytes).unwrap();
        assert_eq!(plain.len() as u64, info.plain_size());
        Ok((info, plain))
    }

    #[test]
    fn the_first_bytes_decide_the_kind_and_not_the_name() {
        let svg = "<svg onload='alert(1)'/>";
        let (info, plain) = sealed(Attachment::from_bytes("../../\u{1b}[2Jcat\u{202e}.png", svg)).unwrap();
        assert_eq!((info.kind, info.media_type.as_str(), &plain[..]), (FileKind::File, UNKNOWN_TYPE, svg.as_bytes()));
        assert!(!info.name.contains(['/', '\u{1b}', '\u{202e}']), "{:?}", info.name);
        let (info, _) = sealed(Attachment::from_bytes("a.txt", &b"OggS\0\x02\0\0\0\0\0\0\0\0\0\0"[..])).unwrap();
        assert_eq!(info.kind, FileKind::Audio);
    }

    #[test]
    fn folders_devices_and_false_previews_are_refused() {
        let details = MediaDetails { preview: "<svg/>".into(), ..MediaDetails::default() };
        let paths = ["/", "/dev/zero", "/no/such/file"].map(Attachment::from_path);
        for attachment in paths.into_iter().chain([Attachment::from_bytes("a", "").with_details(details)]) {
            assert!(matches!(sealed(attachment), Err(Error::InvalidArgument(_))));
        }
    }

    #[test]
    fn a_change_after_the_search_for_locations_leaves_nothing_behind() {
        let directory = tempfile::tempdir().unwrap();
        let folder = Folder::new(&StoreLocation::File(directory.path().join("a.db")), 0);
        let path = directory.path().join("pump.log");
        for size in [0, 300_000] {
            std::fs::write(&path, vec![1; 300_000]).unwrap();
            let change = |_| {
                std::fs::write(&path, vec![2; size]).unwrap();
                Ok(())
            };
            let error =
                Attachment::from_path(&path).seal(&folder, &CancellationToken::new(), None, change).unwrap_err();
            assert!(matches!(&error, Error::InvalidArgument(why) if why.contains("pump.log has changed")), "{error}");
            assert_eq!(directory.path().join("a.db.files/outgoing").read_dir().unwrap().count(), 0);
        }
    }

    #[test]
    fn a_file_that_waits_for_its_turn_may_be_deleted_but_not_emptied() {
        let file = tempfile::NamedTempFile::new().unwrap();
        let waiting = |text: &str| {
            std::fs::write(file.path(), text).unwrap();
            Attachment::from_path(file.path()).pinned().unwrap().0
        };
        let emptied = waiting("text");
        let empty = waiting("");
        assert!(sealed(emptied).is_err() && sealed(empty).unwrap().1.is_empty());
        let deleted = waiting("text");
        file.close().unwrap();
        assert_eq!(sealed(deleted).unwrap().1, b"text");
    }

    #[cfg(target_os = "linux")]
    #[test]
    fn files_of_the_system_are_sent_although_their_size_is_wrong() {
        // The first file differs for each reader.
        for path in ["/proc/sys/kernel/random/uuid", "/sys/devices/system/cpu/online"] {
            let sent = sealed(Attachment::from_path(path)).ok().map(|(_, plain)| plain.len());
            assert_eq!(sent, std::fs::read(path).ok().map(|bytes| bytes.len()), "{path}");
        }
    }

    #[test]
    fn the_encryption_ends_when_nobody_waits_for_it() {
        let folder = Folder::new(&StoreLocation::Memory, 0);
        let stop = CancellationToken::new();
        stop.cancel();
        assert!(Attachment::from_bytes("a", "text").seal(&folder, &stop, None, |_| Ok(())).is_err());
    }

    #[cfg(feature = "previews")]
    #[test]
    fn an_app_gets_the_original_of_a_panorama_but_not_of_a_photo() {
        use super::super::picture::tests::photo;
        let (_, sent) = sealed(Attachment::from_bytes("wide.jpg", photo(96, 16))).unwrap();
        assert!(sent.ends_with(&original_picture(&photo(96, 16)).unwrap()));
        assert_eq!([original_picture(&photo(32, 16)), original_picture(b"<svg/>")], [None, None]);
    }

    #[test]
    fn a_video_with_the_details_of_an_app_loses_its_location() {
        let video = |index: &[u8]| [b"\0\0\0\x1cmoov", index, b"\0\0\0\0mdat frames"].concat();
        let located = video(b"\0\0\0\x0aloci48\0\0\0\x0aXMP_02");
        let clean = video(&b"\0\0\0\x0afree\0\0".repeat(2));
        let attachment = Attachment::from_bytes("a.mov", located.clone()).with_details(MediaDetails::default());
        assert_eq!((attachment.location_warning().unwrap(), sealed(attachment.clone()).unwrap().1), (None, clean));
        assert_eq!(sealed(attachment.as_file()).unwrap().1, located);
    }

    #[test]
    fn a_long_title_is_cut_between_characters() {
        let link = Attachment::link("https://example.org", &"ä".repeat(200), "short", MediaDetails::default());
        assert_eq!((link.name(), link.description()), ("ä".repeat(127).as_str(), "short"));
    }

    #[cfg(feature = "previews")]
    #[test]
    fn the_error_for_a_damaged_picture_begins_with_its_name() {
        let photo = super::super::picture::tests::photo(64, 32);
        let error = sealed(Attachment::from_bytes("lake.jpg", photo[..40].to_vec())).unwrap_err();
        assert!(matches!(&error, Error::UnusablePicture { name, .. } if name == "lake.jpg"));
        let error = error.to_string();
        assert!(error.starts_with("lake.jpg can only be sent as a file: ") && !error.contains('\n'), "{error}");
    }

    #[cfg(feature = "previews")]
    #[test]
    fn a_picture_follows_its_preview_and_is_unchanged_only_as_a_file() {
        let photo = super::super::picture::tests::photo(64, 32);
        let attachment = Attachment::from_bytes("lake.jpg", photo.clone());
        let (info, plain) = sealed(attachment.clone()).unwrap();
        let (preview, original) = plain.split_at(info.preview_size as usize);
        assert_eq!((info.kind, info.name.as_str(), info.width, info.height), (FileKind::Picture, "lake.jpg", 32, 64));
        assert!(Preview::checked(preview.to_vec().into()).is_some() && original != photo);
        let (info, plain) = sealed(attachment.as_file()).unwrap();
        assert_eq!((info.kind, info.media_type.as_str(), &plain[..]), (FileKind::File, "image/jpeg", &photo[..]));
    }
}
