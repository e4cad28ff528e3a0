//! Decides what to post, by which client and in which conversation, before anything is sent.

use std::collections::BTreeMap;
use std::fs;
use std::io;
use std::path::{Path, PathBuf};

use super::irc::{self, Counts, Fault, Line};
use rove_protocol::limits;

/// Faults reported for each file. The counts include the others.
const FAULTS_SHOWN: usize = 20;
/// The number of a nick's characters in its handle, enough to recognise it.
const SLUG: usize = 24;

#[derive(Debug, thiserror::Error)]
#[error("{}: {error}", path.display())]
pub struct FileError {
    path: PathBuf,
    error: io::Error,
}

/// A file, and the conversation that it becomes.
#[derive(Debug, Clone)]
pub struct FilePlan {
    /// The path as given by the user.
    pub path: PathBuf,
    /// The title of the group: the name of the file.
    pub title: String,
    /// Indexes into [`Plan::nicks`], in the order of their first messages.
    pub members: Vec<usize>,
    /// The lines to post. The first value is an index into [`Plan::nicks`].
    pub lines: Vec<(usize, Line)>,
    pub counts: Counts,
    pub faults: Vec<Fault>,
}

/// The plan for all files.
#[derive(Debug, Clone, Default)]
pub struct Plan {
    /// The nicks of all files. A nick that is in several files has one client.
    pub nicks: Vec<String>,
    pub files: Vec<FilePlan>,
    pub silent: Vec<PathBuf>,
    /// The sum over all files.
    pub counts: Counts,
}

impl Plan {
    /// Reads the files. The error contains all files that cannot be read, not only the first.
    pub fn read(paths: &[PathBuf]) -> Result<Self, Vec<FileError>> {
        let mut plan = Self::default();
        let mut errors = Vec::new();
        let mut indices = BTreeMap::new();
        for path in paths {
            match fs::read(path).and_then(|bytes| irc::parse(&bytes)) {
                Ok(transcript) => plan.add(path, transcript, &mut indices),
                Err(error) => errors.push(FileError { path: path.clone(), error }),
            }
        }
        if errors.is_empty() { Ok(plan) } else { Err(errors) }
    }

    fn add(&mut self, path: &Path, transcript: irc::Transcript, indices: &mut BTreeMap<String, usize>) {
        self.counts += transcript.counts;
        if transcript.lines.is_empty() {
            self.silent.push(path.to_owned());
        }
        let mut members = Vec::new();
        for nick in transcript.nicks() {
            let index = *indices.entry(nick.to_owned()).or_insert_with(|| {
                self.nicks.push(nick.to_owned());
                self.nicks.len() - 1
            });
            members.push(index);
        }
        let lines = transcript.lines.into_iter().map(|line| (indices[&line.nick], line)).collect();
        let name = path.file_name().map(|name| name.to_string_lossy().into_owned()).unwrap_or_default();
        self.files.push(FilePlan {
            path: path.to_owned(),
            title: title(&name),
            members,
            lines,
            counts: transcript.counts,
            faults: transcript.faults,
        });
    }

    pub fn lines(&self) -> usize {
        self.files.iter().map(|file| file.lines.len()).sum()
    }

    /// Returns the files without any line in a supported format, such as an empty file.
    pub fn unsupported(&self) -> impl Iterator<Item = &Path> {
        let unsupported = |file: &&FilePlan| file.counts.understood() == 0;
        self.files.iter().filter(unsupported).map(|file| file.path.as_path())
    }

    /// Returns the faults as `FILE:LINE: reason`, with a limit for each file.
    pub fn problems(&self) -> Vec<String> {
        let mut all = Vec::new();
        for file in &self.files {
            let path = file.path.display();
            all.extend(
                file.faults.iter().take(FAULTS_SHOWN).map(|fault| format!("{path}:{}: {}", fault.number, fault.kind)),
            );
            if file.faults.len() > FAULTS_SHOWN {
                all.push(format!("{path}: and {} more malformed lines", file.faults.len() - FAULTS_SHOWN));
            }
        }
        all.extend(self.silent.iter().map(|path| format!("{}: this file has no messages", path.display())));
        all
    }
}

/// Cuts the name of a file to the length of a title.
fn title(name: &str) -> String {
    rove_text::cut(name, limits::TITLE).to_owned()
}

/// Returns the handle for a nick. Prefix and index make it unique. The nick's ASCII letters and
/// digits make it recognisable.
pub fn handle(prefix: &str, index: usize, nick: &str) -> String {
    let slug: String =
        nick.chars().filter(char::is_ascii_alphanumeric).take(SLUG).collect::<String>().to_ascii_lowercase();
    if slug.is_empty() { format!("{prefix}-{index}") } else { format!("{prefix}-{index}-{slug}") }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn plan(files: &[(&str, &str)]) -> Plan {
        let mut plan = Plan::default();
        let mut indices = BTreeMap::new();
        for (name, text) in files {
            plan.add(Path::new(name), irc::parse(text.as_bytes()).unwrap(), &mut indices);
        }
        plan
    }

    #[test]
    fn a_nick_is_one_client_in_every_file() {
        let plan = plan(&[("a/one.txt", "<ada> 1\n<bo> 2\n<ada> 3\n"), ("two.txt", "<cy> 1\n<ada> 2\n")]);
        assert_eq!(plan.nicks, ["ada", "bo", "cy"]);
        assert_eq!(plan.files[0].members, [0, 1]);
        assert_eq!(plan.files[1].members, [2, 0]);
        assert_eq!(plan.files[0].title, "one.txt");
        assert_eq!(plan.lines(), 5);
        let authors: Vec<usize> = plan.files[0].lines.iter().map(|(author, _)| *author).collect();
        assert_eq!(authors, [0, 1, 0]);
    }

    #[test]
    fn complaints_have_file_and_line() {
        let plan = plan(&[("a.txt", "<ada> 1\nnonsense\n"), ("empty.txt", "=== nobody\n")]);
        let problems = plan.problems();
        assert!(problems[0].starts_with("a.txt:2: neither"), "{problems:?}");
        assert_eq!(problems[1], "empty.txt: this file has no messages");
    }

    #[test]
    fn all_unreadable_files_are_reported() {
        let errors = Plan::read(&["/nowhere/a".into(), "/nowhere/b".into()]).unwrap_err();
        assert_eq!(errors.len(), 2);
        assert!(errors[1].to_string().starts_with("/nowhere/b: "));
    }

    #[test]
    fn handles_are_unique_and_short_for_any_nick() {
        assert_eq!(handle("r1", 7, "[[Who`ares]]"), "r1-7-whoares");
        assert_eq!(handle("r1", 8, "[[]]"), "r1-8");
        assert!(handle("r0123456789", 123_456, &"x".repeat(500)).len() <= limits::HANDLE);
    }

    #[test]
    fn a_title_is_cut_between_characters() {
        let cut = title(&"ü".repeat(200));
        assert!(cut.len() <= limits::TITLE && cut.chars().all(|character| character == 'ü'));
    }
}
