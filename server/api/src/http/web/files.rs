//! The files of the web chat, in memory. The build has compressed them already.

use std::collections::BTreeMap;
use std::path::Path;
use std::{fs, io};

use bytes::Bytes;
use xxhash_rust::xxh3::xxh3_64;

/// The files that a program contains, by their paths in URLs. Empty if its build had no web chat.
pub type EmbeddedPage = &'static [(&'static str, &'static [u8])];

pub(super) const INDEX: &str = "/index.html";
/// The content codings and the endings of their files, smallest first.
const CODINGS: [(&str, &str); 2] = [("br", ".br"), ("gzip", ".gz")];

#[derive(Debug, Default)]
pub struct Files(BTreeMap<String, File>);

#[derive(Debug)]
pub(super) struct File {
    pub(super) bytes: Bytes,
    /// The entity tag, with its quotes.
    pub(super) tag: String,
}

impl File {
    fn new(bytes: Bytes) -> Self {
        Self { tag: format!("\"{:016x}\"", xxh3_64(&bytes)), bytes }
    }
}

impl Files {
    pub fn embedded(page: EmbeddedPage) -> Self {
        page.iter().map(|(path, bytes)| ((*path).to_owned(), Bytes::from_static(bytes))).collect()
    }

    /// Reads all files below `dir`. Names that begin with a dot are left out.
    pub fn read(dir: &Path) -> io::Result<Self> {
        let mut files = Vec::new();
        let mut folders = vec![(dir.to_owned(), String::new())];
        while let Some((folder, prefix)) = folders.pop() {
            for entry in fs::read_dir(folder)? {
                let entry = entry?;
                let name = entry.file_name();
                let Some(name) = name.to_str().filter(|name| !name.starts_with('.')) else { continue };
                if entry.file_type()?.is_dir() {
                    folders.push((entry.path(), format!("{prefix}/{name}")));
                } else {
                    files.push((format!("{prefix}/{name}"), fs::read(entry.path())?.into()));
                }
            }
        }
        let files: Self = files.into_iter().collect();
        if files.is_empty() { Err(io::Error::other("it contains no index.html")) } else { Ok(files) }
    }

    pub(super) fn insert(&mut self, name: String, bytes: Bytes) {
        self.0.insert(name, File::new(bytes));
    }

    /// Returns whether there is no page.
    pub fn is_empty(&self) -> bool {
        !self.0.contains_key(INDEX)
    }

    /// Returns the smallest form of a file that `Accept-Encoding` allows, and its content coding.
    pub(super) fn get(&self, path: &str, accepted: &str) -> Option<(&File, Option<&'static str>)> {
        let plain = self.0.get(path)?;
        let mut codings = CODINGS.into_iter().filter(|(coding, _)| accepts(accepted, coding));
        let compressed = codings.find_map(|(coding, end)| Some((self.0.get(&format!("{path}{end}"))?, Some(coding))));
        Some(compressed.unwrap_or((plain, None)))
    }
}

impl FromIterator<(String, Bytes)> for Files {
    fn from_iter<I: IntoIterator<Item = (String, Bytes)>>(files: I) -> Self {
        Self(files.into_iter().map(|(path, bytes)| (path, File::new(bytes))).collect())
    }
}

fn accepts(accepted: &str, coding: &str) -> bool {
    accepted.split(',').any(|item| {
        let (name, weight) = item.split_once(';').unwrap_or((item, ""));
        let weight = weight.trim().strip_prefix("q=").and_then(|weight| weight.parse().ok());
        name.trim().eq_ignore_ascii_case(coding) && weight.unwrap_or(1.0) > 0.0
    })
}

pub(super) fn content_type(path: &str) -> &'static str {
    match path.rsplit('.').next() {
        Some("html") => "text/html; charset=utf-8",
        Some("js") => "text/javascript; charset=utf-8",
        Some("css") => "text/css; charset=utf-8",
        Some("json") => "application/json",
        Some("txt") => "text/plain; charset=utf-8",
        Some("wasm") => "application/wasm",
        Some("webmanifest") => "application/manifest+json",
        Some("svg") => "image/svg+xml",
        Some("png") => "image/png",
        _ => "application/octet-stream",
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_smallest_accepted_form_is_served() {
        let names = ["/a.js", "/a.js.br", "/a.js.gz", "/b.js"];
        let files: Files = names.into_iter().map(|name| (name.to_owned(), Bytes::from(name))).collect();
        let served = |path, accepted| files.get(path, accepted).map(|(file, coding)| (file.bytes.clone(), coding));
        assert_eq!(served("/a.js", "gzip, deflate, br"), Some(("/a.js.br".into(), Some("br"))));
        assert_eq!(served("/a.js", "br;q=0, GZIP; q=0.5"), Some(("/a.js.gz".into(), Some("gzip"))));
        assert_eq!(served("/a.js", ""), Some(("/a.js".into(), None)));
        assert_eq!(served("/b.js", "br"), Some(("/b.js".into(), None)));
        assert_eq!(served("/c.js", "br"), None);
    }

    #[test]
    fn a_directory_needs_a_page_and_its_hidden_files_are_left_out() {
        let dir = tempfile::tempdir().unwrap();
        fs::create_dir(dir.path().join("assets")).unwrap();
        fs::write(dir.path().join("assets/a.css"), "a").unwrap();
        fs::write(dir.path().join(".secret"), "a").unwrap();
        assert!(Files::read(dir.path()).is_err());
        fs::write(dir.path().join("index.html"), "a").unwrap();
        assert_eq!(Files::read(dir.path()).unwrap().0.into_keys().collect::<Vec<_>>(), ["/assets/a.css", INDEX]);
    }
}
