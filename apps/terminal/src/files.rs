//! Files for the chat and for the commands: how they are described, and where they are saved.

use std::io::{self, Read, Seek};
use std::path::{Path, PathBuf};

use rove_client::{Attachment, Bytes, Client, Error, FileInfo, FileKind, Preview};

use crate::wrap::clean_line;

/// The folder in the profile with the decrypted copies that other programs show.
pub const OPENED: &str = "opened";
/// The folder in the profile with a note for each `rove send --file` that has not finished.
pub const UNFINISHED: &str = "unfinished";
/// The largest picture that is read for an avatar. 64 MiB: more than any camera writes as JPEG.
const AVATAR_SOURCE: u64 = 64 << 20;

/// A file on this device that the user wants to send.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Chosen {
    pub path: PathBuf,
    /// If true, a picture or a video is sent unchanged and without a preview.
    pub as_file: bool,
}

impl Chosen {
    pub fn attachment(&self) -> Attachment {
        let attachment = Attachment::from_path(&self.path);
        if self.as_file { attachment.as_file() } else { attachment }
    }

    /// Says why the file may keep its location. Sending reports a file that cannot be read.
    pub fn location_warning(&self) -> Option<String> {
        self.attachment().location_warning().ok().flatten().map(|warning| clean_line(&warning))
    }

    pub fn name(&self) -> String {
        clean_line(&self.path.file_name().unwrap_or_default().to_string_lossy())
    }
}

/// Returns the metadata of a regular file. An error is a message for the user.
pub fn inspect(path: &Path) -> Result<std::fs::Metadata, String> {
    match std::fs::metadata(path) {
        Ok(metadata) if metadata.is_file() => Ok(metadata),
        Ok(metadata) if metadata.is_dir() => Err(format!("{} is not a file: pack it into an archive", shown(path))),
        Ok(_) => Err(format!("{} is a pipe or a device: save its content in a file first", shown(path))),
        Err(error) => Err(format!("could not read {}: {error}", shown(path))),
    }
}

/// Reads the picture for an avatar or for a group.
pub async fn read_picture(path: &Path) -> Result<Bytes, Error> {
    if inspect(path).map_err(Error::InvalidArgument)?.len() > AVATAR_SOURCE {
        return Err(Error::InvalidArgument(format!("{} is larger than {}", shown(path), size(AVATAR_SOURCE))));
    }
    let owned = path.to_owned();
    let read = tokio::task::spawn_blocking(|| read_twice(std::fs::File::open(owned)?)).await;
    let read = read.unwrap_or_else(|error| Err(error.into()));
    read.map(Bytes::from).map_err(|error| Error::InvalidArgument(format!("could not read {}: {error}", shown(path))))
}

/// Fails unless both reads agree. A decoder may accept a fragment, or a mix of two pictures.
fn read_twice(mut file: impl Read + Seek) -> io::Result<Vec<u8>> {
    let mut first = Vec::new();
    let mut second = Vec::new();
    for bytes in [&mut first, &mut second] {
        file.rewind()?;
        file.by_ref().take(AVATAR_SOURCE).read_to_end(bytes)?;
    }
    if first == second { Ok(first) } else { Err(io::Error::other("it has changed while it was read; try again")) }
}

/// Returns the present avatar of the account with this handle.
pub async fn avatar_of(client: &Client, handle: &str) -> Result<Option<Preview>, Error> {
    let account = crate::consent::account(client, handle).await?.account;
    // The device may know only an earlier avatar.
    client.profile(account).await?;
    client.avatar(account).await
}

/// Checks that files can be saved in this folder. The library would take another path for a file.
pub fn check_folder(path: &Path) -> Result<(), Error> {
    if path.is_dir() { Ok(()) } else { Err(Error::InvalidArgument(format!("{} is not a folder", shown(path)))) }
}

/// Formats a path so that it is safe to print.
pub fn shown(path: &Path) -> String {
    clean_line(&path.to_string_lossy())
}

/// Returns the name of a kind of file, as in JSON. An unknown kind counts as a file.
pub fn kind_name(kind: FileKind) -> &'static str {
    match kind {
        FileKind::Picture => "picture",
        FileKind::Video => "video",
        FileKind::Voice => "voice",
        FileKind::Audio => "audio",
        FileKind::Link => "link",
        _ => "file",
    }
}

/// Describes a file on one line that is safe to print: `[picture, 1.2 MB] boat.jpg`. The facts come
/// first, so that a long or misleading name cannot hide or replace them.
pub fn describe(info: &FileInfo) -> String {
    let kind = kind_name(info.kind);
    let name = clean_line(&info.name);
    if info.kind == FileKind::Link {
        return format!("[{}] {name}", clean_line(host(&info.url)));
    }
    match info.duration_ms.div_ceil(1_000) {
        0 => format!("[{kind}, {}] {name}", size(info.size)),
        seconds => format!("[{kind}, {}:{:02}, {}] {name}", seconds / 60, seconds % 60, size(info.size)),
    }
}

/// Returns the host of an address, without a user name that could look like another host.
fn host(url: &str) -> &str {
    let rest = url.split_once("://").map_or(url, |(_, rest)| rest);
    rest.split(['/', '\\', '?', '#']).next().and_then(|authority| authority.rsplit('@').next()).unwrap_or_default()
}

/// Formats a size: `512 B`, `1.2 MB`, `200 MB`.
pub fn size(bytes: u64) -> String {
    let units = [(1_000_000_000, "GB"), (1_000_000, "MB"), (1_000, "kB")];
    match units.into_iter().find(|(unit, _)| bytes >= *unit) {
        Some((unit, name)) if bytes < 10 * unit => format!("{}.{} {name}", bytes / unit, bytes % unit / (unit / 10)),
        Some((unit, name)) => format!("{} {name}", bytes / unit),
        None => format!("{bytes} B"),
    }
}

/// Formats the progress of a transfer: `[###-------] 34% of 200 MB`.
pub fn progress(done: u64, total: u64) -> String {
    let percent = done.saturating_mul(100).checked_div(total).unwrap_or(100).min(100);
    let bar: String = (1..=10).map(|tenth| if percent >= 10 * tenth { '#' } else { '-' }).collect();
    format!("[{bar}] {percent}% of {}", size(total))
}

#[cfg(test)]
pub(crate) mod tests {
    use super::*;

    pub(crate) fn info(kind: FileKind, name: &str, size: u64) -> FileInfo {
        FileInfo { kind, name: name.to_owned(), size, ..FileInfo::default() }
    }

    /// A file that has its next version after each seek.
    struct Versions(Vec<&'static [u8]>);

    impl Read for Versions {
        fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
            self.0[0].read(buffer)
        }
    }

    impl Seek for Versions {
        fn seek(&mut self, _: io::SeekFrom) -> io::Result<u64> {
            self.0.rotate_left(1);
            Ok(0)
        }
    }

    #[test]
    fn a_picture_that_changes_while_it_is_read_is_refused() {
        let read = |other: &'static str| read_twice(Versions(["old", other].map(str::as_bytes).into())).ok();
        assert_eq!(["old", "new", "ol"].map(read), [Some(b"old".to_vec()), None, None]);
    }

    #[test]
    fn sizes_and_progress_are_short_for_any_number() {
        let sizes = [0, 999, 1_000, 1_299_999, 200_000_000, 2 << 30].map(size);
        assert_eq!(sizes, ["0 B", "999 B", "1.0 kB", "1.2 MB", "200 MB", "2.1 GB"]);
        assert_eq!(progress(68, 200), "[###-------] 34% of 200 B");
        assert_eq!(progress(0, 0), "[##########] 100% of 0 B");
        assert_eq!(progress(u64::MAX, 1), "[##########] 100% of 1 B");
    }

    #[test]
    fn a_description_has_no_control_characters() {
        let voice = FileInfo { duration_ms: 61_500, ..info(FileKind::Voice, "a\x1b[2J\n\u{202e}gpj.exe", 2_000) };
        assert_eq!(describe(&voice), "[voice, 1:02, 2.0 kB] a\u{fffd}[2J \u{fffd}gpj.exe");
    }

    #[test]
    fn a_preview_of_a_page_names_its_real_host() {
        for url in ["https://evil.example/", "https://bank.example@evil.example", "https://evil.example\\@bank.example"]
        {
            let page = FileInfo { url: url.to_owned(), ..info(FileKind::Link, "Bank", 0) };
            assert_eq!(describe(&page), "[evil.example] Bank");
        }
    }
}
