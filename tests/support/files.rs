//! Copies and searches directories, and writes a picture.

use std::path::{Path, PathBuf};

/// Copies the files and directories in `from` to `to`, and creates `to` if needed. Skips sockets.
pub fn copy(from: &Path, to: &Path) {
    std::fs::create_dir_all(to).expect("a directory can be made");
    for entry in std::fs::read_dir(from).unwrap_or_else(|error| panic!("{}: {error}", from.display())) {
        let entry = entry.expect("the directory is readable");
        let kind = entry.file_type().expect("it has a type");
        let to = to.join(entry.file_name());
        if kind.is_dir() {
            copy(&entry.path(), &to);
        } else if kind.is_file() {
            std::fs::copy(entry.path(), to).expect("a file can be copied");
        }
    }
}

/// Returns the files in `dir` that contain `text`. Skips files that disappear during the search.
pub fn containing(dir: &Path, text: &str) -> Vec<PathBuf> {
    let mut found = Vec::new();
    for path in std::fs::read_dir(dir).into_iter().flatten().flatten().map(|entry| entry.path()) {
        if path.is_dir() {
            found.extend(containing(&path, text));
        } else if std::fs::read(&path).is_ok_and(|bytes| String::from_utf8_lossy(&bytes).contains(text)) {
            found.push(path);
        }
    }
    found
}

/// Writes `boat.png` into `dir`: 16 × 8 pixels, red on the left and blue on the right.
pub fn write_picture(dir: &Path) -> PathBuf {
    use base64::Engine as _;
    const PNG: &str =
        "iVBORw0KGgoAAAANSUhEUgAAABAAAAAICAIAAAB/FOjAAAAAFklEQVR42mP4z8CAFeEQ/s8wqoEWGgClN3+BkZs1VQAAAABJRU5ErkJggg==";
    let path = dir.join("boat.png");
    let bytes = base64::engine::general_purpose::STANDARD.decode(PNG).expect("base64");
    std::fs::write(&path, bytes).expect("a file can be written");
    path
}
