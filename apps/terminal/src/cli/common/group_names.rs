//! Remembers the bare names that have meant a group in a profile.
//!
//! A group can be renamed or deleted while a script still uses its name. That name must then not
//! pass to a stranger with such a handle.

use std::fs;
use std::path::{Path, PathBuf};
use std::sync::OnceLock;

use rove_text::name_key;

/// The folder in the profile. Each name has a file.
pub const FOLDER: &str = "group-names";

/// A process opens one profile.
static PATH: OnceLock<PathBuf> = OnceLock::new();

pub fn use_profile(dir: &Path) {
    PATH.get_or_init(|| dir.join(FOLDER));
}

fn file_of(name: &str) -> Option<PathBuf> {
    // No handle has a character with a meaning in paths.
    let key = name_key(name);
    let may_be_handle = !key.is_empty() && !key.contains(['/', '\\', ':', '\0']);
    may_be_handle.then_some(PATH.get()?.join(format!("{key}.name")))
}

pub fn remember(name: &str) {
    if let Some(file) = file_of(name).filter(|file| !file.exists()) {
        // A name that is too long for a file is no handle either.
        _ = fs::create_dir_all(file.with_file_name("")).and_then(|()| fs::write(&file, ""));
    }
}

pub fn is_remembered(name: &str) -> bool {
    file_of(name).is_some_and(|file| file.exists())
}
