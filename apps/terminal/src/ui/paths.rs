//! Paths that the user types, pastes or drags into the chat.

use std::path::{Path, PathBuf};

/// The entries of a folder that Tab looks at: so many are read without a noticeable delay.
const ENTRIES: usize = 10_000;

/// Reads the paths after a command. A text without quotes and backslashes is one path, also with
/// spaces. Otherwise it is split as in a shell, because terminals write dragged files this way.
pub(super) fn parse(text: &str) -> Vec<PathBuf> {
    let text = text.trim();
    if !text.starts_with(['\'', '"']) && !text.contains('\\') {
        return (!text.is_empty()).then(|| text.into()).into_iter().collect();
    }
    let mut words = Vec::new();
    let mut word = String::new();
    let mut quote = None;
    let mut characters = text.chars();
    while let Some(character) = characters.next() {
        match (character, quote) {
            _ if quote == Some(character) => quote = None,
            ('\'' | '"', None) => quote = Some(character),
            ('\\', None) => word.extend(characters.next()),
            (_, None) if character.is_whitespace() => words.push(std::mem::take(&mut word)),
            _ => word.push(character),
        }
    }
    words.into_iter().chain([word]).filter(|word| !word.is_empty()).map(PathBuf::from).collect()
}

/// Replaces `~` at the beginning by the home directory. A doubtful path stays, and is not found.
pub(super) fn expand(path: &Path) -> PathBuf {
    rove_input::path(path).unwrap_or_else(|_| path.to_owned())
}

/// Returns the text that all paths with this beginning continue with, and their sorted names.
pub(super) fn complete(start: &str) -> (String, Vec<String>) {
    let (folder, start) = start.split_at(start.rfind('/').map_or(0, |at| at + 1));
    let entries = Path::new(".").join(expand(Path::new(folder))).read_dir();
    let mut names = Vec::new();
    for entry in entries.into_iter().flatten().flatten().take(ENTRIES) {
        if let Ok(name) = entry.file_name().into_string()
            && name.starts_with(start)
            && !(start.is_empty() && name.starts_with('.'))
        {
            names.push(if entry.path().is_dir() { name + "/" } else { name });
        }
    }
    names.sort();
    // The first and the last name differ earliest.
    let [first, last] = [names.first(), names.last()].map(|name| name.map_or("", |name| &name[start.len()..]).chars());
    (first.zip(last).map_while(|(one, other)| (one == other).then_some(one)).collect(), names)
}

/// Returns the folder for saved files: `XDG_DOWNLOAD_DIR`, `~/Downloads`, or the present one.
pub(super) fn downloads() -> PathBuf {
    let usual = [std::env::var_os("XDG_DOWNLOAD_DIR").map(PathBuf::from), Some(expand(Path::new("~/Downloads")))];
    usual.into_iter().flatten().find(|folder| folder.is_dir()).unwrap_or_else(|| ".".into())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn typed_and_dragged_paths_are_understood() {
        for (text, paths) in [
            (" Bob's  boat.jpg ", &["Bob's  boat.jpg"][..]),
            ("'/a b/c.jpg' '/it'\\''s' ", &["/a b/c.jpg", "/it's"]),
            ("/a\\ b.jpg /c.jpg", &["/a b.jpg", "/c.jpg"]),
            ("", &[]),
        ] {
            assert_eq!(parse(text), paths.iter().map(PathBuf::from).collect::<Vec<_>>());
        }
    }

    #[test]
    fn a_path_is_completed_as_far_as_it_is_certain() {
        let dir = tempfile::tempdir().unwrap();
        for name in ["boat-ä.jpg", "boat-ö.jpg", ".hidden"] {
            std::fs::write(dir.path().join(name), "").unwrap();
        }
        std::fs::create_dir(dir.path().join("trip")).unwrap();
        let complete = |start| complete(&format!("{}/{start}", dir.path().display()));
        assert_eq!(complete("b"), ("oat-".into(), vec!["boat-ä.jpg".into(), "boat-ö.jpg".into()]));
        assert_eq!(complete("t").0, "rip/");
        assert_eq!(complete("").1.len(), 3);
        assert_eq!(complete("x"), (String::new(), Vec::new()));
    }
}
