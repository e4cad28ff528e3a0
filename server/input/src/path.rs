//! Paths that no shell has expanded: in settings, variables and `--flag=~/file`.

use std::path::{Path, PathBuf};

use crate::{Invalid, unquote};

/// Returns the path that a person means.
///
/// `~` and `$HOME` at the start are the home folder. Spaces, a CR and quotes at the ends are
/// dropped. If the path exists exactly as it is written, it stays as it is.
pub fn path(written: impl AsRef<Path>) -> Result<PathBuf, Invalid> {
    path_from(Path::new(""), written.as_ref())
}

/// Does what [`path()`] does, for a path that is relative to `folder` and stays so.
pub fn path_from(folder: &Path, written: &Path) -> Result<PathBuf, Invalid> {
    resolve(folder, written, std::env::home_dir())
}

fn resolve(folder: &Path, written: &Path, home: Option<PathBuf>) -> Result<PathBuf, Invalid> {
    // Earlier releases took every path literally, and may have stored data there.
    let is_literal = folder.join(written).symlink_metadata().is_ok();
    if is_literal {
        return Ok(written.to_owned());
    }
    let Some(text) = written.to_str().map(unquote) else { return Ok(written.to_owned()) };
    let (first, rest) = text.split_once('/').unwrap_or((text, ""));
    let has_drive = matches!(text.as_bytes(), [b'A'..=b'Z' | b'a'..=b'z', b':', b'\\', ..]);
    let cause = if text.is_empty() {
        "the path is empty"
    } else if text.contains(char::is_control) {
        "the path has a control character, such as \\t or \\n of a backslash in quotes; separate folders by /"
    } else if cfg!(unix) && (has_drive || text.starts_with("~\\")) {
        "this is a path of Windows; write a path of this machine, and separate folders by /"
    } else if ["~", "$HOME", "${HOME}"].contains(&first) {
        if let Some(mut home) = home.filter(|home| home.is_absolute()) {
            home.extend(rest.split('/').filter(|part| !part.is_empty()));
            return Ok(home);
        }
        "the home folder, ~, is unknown; set HOME, or write the whole path"
    } else if first.starts_with('~') && first != text && !folder.join(first).exists() {
        "only a shell knows the home folder of another user, ~NAME; write the whole path"
    } else {
        return Ok(text.into());
    };
    Err(Invalid::new(cause))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read(folder: &Path, text: &str) -> Result<String, String> {
        Ok(resolve(folder, Path::new(text), Some("/home/ines".into()))?.display().to_string())
    }

    #[test]
    fn a_path_is_read_as_a_shell_would_read_it() {
        let dir = tempfile::tempdir().unwrap();
        for text in ["~/a b", " ~/a b \r", "\"~/a b/\"", "$HOME/a b", "${HOME}//a b", "\u{feff}/home/ines/a b\n"] {
            assert_eq!(read(dir.path(), text).as_deref(), Ok("/home/ines/a b"), "{text:?}");
        }
        assert_eq!(read(dir.path(), "~").as_deref(), Ok("/home/ines"));
        for text in ["a/~", "~notes.txt", "./~/a", "-"] {
            assert_eq!(read(dir.path(), text).as_deref(), Ok(text));
        }
    }

    #[test]
    fn data_in_a_folder_with_the_literal_name_is_still_found() {
        let dir = tempfile::tempdir().unwrap();
        for text in ["~/data", "data ", "C:\\rove"] {
            std::fs::create_dir_all(dir.path().join(text)).unwrap();
            assert_eq!(read(dir.path(), text).as_deref(), Ok(text));
        }
    }

    #[test]
    fn a_doubtful_path_is_refused_with_its_cause() {
        let dir = tempfile::tempdir().unwrap();
        for (text, cause) in [(" ", "empty"), ("data\rove", "backslash"), ("C:\\rove", "Windows"), ("~tomo/a", "user")]
        {
            assert!(read(dir.path(), text).unwrap_err().contains(cause), "{text:?}");
        }
        assert!(resolve(dir.path(), Path::new("~/a"), None).unwrap_err().to_string().contains("HOME"));
    }
}
