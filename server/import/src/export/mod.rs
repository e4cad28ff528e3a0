//! The files of an export, in a folder or in a ZIP.
//!
//! Nothing is unpacked. A name has `/` between its parts, and is found in any Unicode form. No name
//! and no symbolic link leads out of the export.

#[cfg(test)]
pub(crate) mod tests;
mod zipped;

use std::fs::File;
use std::io::{self, Read, Seek as _, Write as _};
use std::path::{Path, PathBuf};
use std::sync::Arc;

use unicode_normalization::UnicodeNormalization as _;

use self::zipped::Zip;
use crate::ReadError;
use crate::limits::{ENTRIES, WRAPPERS};
use crate::records::{Lines, decoded, with_line_feeds};

pub type Content = Box<dyn Read + Send>;

#[derive(Debug, Clone)]
pub struct Export {
    /// The folder or the ZIP.
    path: PathBuf,
    source: Source,
    /// The folder within `source` at which names begin. It is empty or ends with `/`.
    prefix: String,
    named: Option<String>,
}

#[derive(Debug, Clone)]
enum Source {
    /// The path has no symbolic links.
    Folder(PathBuf),
    Zip(Arc<Zip>),
}

/// The names in a folder, sorted, without the files that operating systems add.
#[derive(Debug, Default, PartialEq, Eq)]
pub struct Listing {
    pub files: Vec<String>,
    pub folders: Vec<String>,
    /// Symbolic links that lead out of the export, pipes, and names that are not Unicode.
    pub unusable: Vec<String>,
}

impl Export {
    /// Opens a folder or a ZIP. Any other file stands for its folder, and is [`Self::named`].
    pub fn open(path: &Path) -> Result<Self, ReadError> {
        Self::try_open(path).map_err(|error| ReadError::new(path, error))
    }

    fn try_open(path: &Path) -> io::Result<Self> {
        let export = |path: &Path, source, named| Self { path: path.to_owned(), source, prefix: String::new(), named };
        let kind = path.metadata()?.file_type();
        if kind.is_dir() {
            return Ok(export(path, Source::Folder(path.canonicalize()?), None));
        } else if !kind.is_file() {
            return Err(io::Error::other("neither a file nor a folder; save the export to a file first"));
        }
        let mut start = Vec::new();
        File::open(path)?.take(262).read_to_end(&mut start)?;
        let is_other_archive = [&b"\x1f\x8b"[..], b"7z\xbc\xaf", b"Rar!\x1a", b"\xfd7zXZ", b"\x28\xb5\x2f\xfd"]
            .iter()
            .any(|magic| start.starts_with(magic));
        if [b"PK\x03\x04", b"PK\x05\x06", b"PK\x07\x08"].iter().any(|magic| start.starts_with(*magic)) {
            return Ok(export(path, Source::Zip(Arc::new(Zip::open(path)?)), None));
        } else if is_other_archive || start.get(257..) == Some(b"ustar") {
            return Err(io::Error::other("this archive is not a ZIP; unpack it, and name the result"));
        }
        let real = path.canonicalize()?;
        let (Some(folder), Some(name)) = (real.parent(), real.file_name().and_then(|name| name.to_str())) else {
            return Err(io::Error::other("the file's name is not Unicode; rename it"));
        };
        let shown = match path.parent() {
            Some(parent) if !path.is_symlink() => parent,
            _ => folder,
        };
        Ok(export(shown, Source::Folder(folder.to_owned()), Some(name.to_owned())))
    }

    /// Returns the file that the user has named, if it is neither a folder nor a ZIP.
    pub fn named(&self) -> Option<&str> {
        self.named.as_deref()
    }

    pub(crate) fn is_zip(&self) -> bool {
        matches!(self.source, Source::Zip(_))
    }

    /// Enters the folders that only wrap the export, until one has files that `is_main` accepts.
    /// Returns these files, or else none. A [`Self::named`] file is the only result.
    pub fn find(&mut self, is_main: impl Fn(&str) -> bool) -> Result<Vec<String>, ReadError> {
        if let Some(named) = &self.named {
            return Ok(vec![named.clone()]);
        }
        let mut inner = self.clone();
        for _ in 0..=WRAPPERS {
            let Listing { mut files, folders, .. } = inner.list("")?;
            files.retain(|name| is_main(name));
            if !files.is_empty() {
                *self = inner;
                return Ok(files);
            }
            let [only] = &folders[..] else { break };
            inner = inner.folder(only);
        }
        Ok(Vec::new())
    }

    /// Returns the export in which names begin at the folder `name`.
    #[must_use]
    pub fn folder(&self, name: &str) -> Self {
        Self { prefix: format!("{}{name}/", self.prefix), named: None, ..self.clone() }
    }

    /// Lists a folder; `""` is the top. A folder that does not exist is empty.
    pub fn list(&self, folder: &str) -> Result<Listing, ReadError> {
        let mut listing = match (&self.source, self.parts(folder)) {
            (_, None) => Listing::default(),
            (Source::Zip(zip), Some(parts)) => zip.list(&parts.join("/")),
            (Source::Folder(root), Some(parts)) => list(root, &parts).map_err(|error| self.error(folder, error))?,
        };
        for names in [&mut listing.files, &mut listing.folders, &mut listing.unusable] {
            names.retain(|name| !is_litter(name));
            names.sort_unstable();
        }
        Ok(listing)
    }

    /// Returns the length of a file, or `None` if the export has no such file.
    pub fn size(&self, name: &str) -> Option<u64> {
        let parts = self.parts(name)?;
        match &self.source {
            Source::Zip(zip) => zip.size(&parts.join("/")),
            Source::Folder(root) => {
                resolve(root, &parts)?.metadata().ok().filter(std::fs::Metadata::is_file).map(|file| file.len())
            }
        }
    }

    /// Reads the bytes of a file.
    pub fn bytes(&self, name: &str) -> Result<Content, ReadError> {
        let missing = || io::Error::new(io::ErrorKind::NotFound, "the export has no such file");
        let open = || -> io::Result<Content> {
            let parts = self.parts(name).ok_or_else(missing)?;
            match &self.source {
                Source::Zip(zip) => zip.read(&self.path, &parts.join("/")).ok_or_else(missing)?,
                Source::Folder(root) => {
                    Ok(Box::new(File::open(resolve(root, &parts).filter(|path| path.is_file()).ok_or_else(missing)?)?))
                }
            }
        };
        open().map_err(|error| self.error(name, error))
    }

    /// Opens a file for reading at any position. That of a ZIP is a temporary copy without a name.
    /// Returns `None` if the file is damaged or unreadable, and fails if the copy does.
    pub fn seekable(&self, name: &str) -> Result<Option<File>, ReadError> {
        if let Source::Folder(root) = &self.source {
            let path = self.parts(name).and_then(|parts| resolve(root, &parts)).filter(|path| path.is_file());
            return Ok(path.and_then(|path| File::open(path).ok()));
        }
        let Ok(mut content) = self.bytes(name) else { return Ok(None) };
        let no_copy = |error| self.error(name, format!("cannot write a temporary copy: {error}; set TMPDIR"));
        let mut copy = tempfile::tempfile().map_err(no_copy)?;
        let mut buffer = vec![0; 1 << 16];
        loop {
            match content.read(&mut buffer) {
                Ok(0) => return copy.rewind().map(|()| Some(copy)).map_err(no_copy),
                Ok(length) => copy.write_all(&buffer[..length]).map_err(no_copy)?,
                Err(_) => return Ok(None),
            }
        }
    }

    /// Reads a file without its BOM, and converts UTF-16 to UTF-8.
    pub fn text(&self, name: &str) -> Result<impl io::BufRead + use<>, ReadError> {
        decoded(self.bytes(name)?).map_err(|error| self.error(name, error))
    }

    /// Reads the lines of a [`Self::text`]. They may end with LF, CRLF or CR.
    pub(crate) fn lines(&self, name: &str) -> Result<Lines<Box<dyn io::BufRead>>, ReadError> {
        with_line_feeds(self.text(name)?).map(Lines::new).map_err(|error| self.error(name, error))
    }

    /// Returns the path of a file for messages. A ZIP appears as a folder.
    pub fn location(&self, name: &str) -> PathBuf {
        match format!("{}{name}", self.prefix).trim_matches('/') {
            "" => self.path.clone(),
            inner => self.path.join(inner),
        }
    }

    pub fn error(&self, name: &str, problem: impl std::fmt::Display) -> ReadError {
        ReadError::new(&self.location(name), problem)
    }

    fn parts<'a>(&'a self, name: &'a str) -> Option<Vec<&'a str>> {
        Some([parts_of(&self.prefix)?, parts_of(name)?].concat())
    }
}

/// Splits a relative name. Returns `None` if it could lead out of its folder.
fn parts_of(name: &str) -> Option<Vec<&str>> {
    let parts: Vec<_> = name.split(['/', '\\']).filter(|part| !["", "."].contains(part)).collect();
    (!name.starts_with(['/', '\\']) && !parts.contains(&"..")).then_some(parts)
}

fn is_litter(name: &str) -> bool {
    name.starts_with("._") || ["__MACOSX", ".DS_Store", "Thumbs.db", "desktop.ini"].contains(&name)
}

/// Returns the real path of a name, if it exists within `root`.
fn resolve(root: &Path, parts: &[&str]) -> Option<PathBuf> {
    let mut path = root.to_owned();
    for part in parts {
        let spellings: [&dyn Fn() -> String; 3] =
            [&|| (*part).to_owned(), &|| part.nfc().collect(), &|| part.nfd().collect()];
        let (next, kind) = spellings.iter().find_map(|spelling| {
            let next = path.join(spelling());
            next.symlink_metadata().ok().map(|kind| (next, kind))
        })?;
        path = if kind.is_symlink() { next.canonicalize().ok()? } else { next };
        if !path.starts_with(root) {
            return None;
        }
    }
    Some(path)
}

fn list(root: &Path, parts: &[&str]) -> io::Result<Listing> {
    let mut listing = Listing::default();
    let Some(folder) = resolve(root, parts).filter(|path| path.is_dir()) else { return Ok(listing) };
    for (number, entry) in folder.read_dir()?.enumerate() {
        if number == ENTRIES {
            return Err(io::Error::other(format!("the folder has more than the limit of {ENTRIES} entries")));
        }
        let entry = entry?;
        let mut kind = entry.file_type()?;
        if kind.is_symlink()
            && let Ok(target) = entry.path().canonicalize()
            && target.starts_with(root)
        {
            kind = target.metadata()?.file_type();
        }
        match entry.file_name().into_string() {
            Ok(name) if kind.is_dir() => listing.folders.push(name),
            Ok(name) if kind.is_file() => listing.files.push(name),
            _ => listing.unusable.push(entry.file_name().to_string_lossy().into_owned()),
        }
    }
    Ok(listing)
}
