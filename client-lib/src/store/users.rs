//! The stores of a backend's users, in the folder `FILE.users` beside the store that the app names.
//!
//! The name of a store is a hash of the user id. A [`Phone`](crate::Phone) notes its present user
//! in the file `current`, because jobs and extensions start without the app's login.

use std::io::{ErrorKind, Write as _};
use std::path::{Path, PathBuf};

use ring::digest::{SHA256, digest};

use super::sidecar::{beside, check_not_moved, open_private};
use crate::Error;
use crate::system::disk_error;

const FOLDER: &str = "users";
const CURRENT: &str = "current";

/// Returns the path of a user's own store. Fails if the named store was moved away.
pub(crate) fn own_store(named: &Path, user_id: &str) -> Result<PathBuf, Error> {
    check_not_moved(named)?;
    let hash = digest(&SHA256, user_id.as_bytes()).as_ref().first_chunk().copied().unwrap_or_default();
    Ok(beside(named, FOLDER).join(format!("{:032x}.db", u128::from_be_bytes(hash))))
}

/// Returns the store that the app has named, if `path` is that of a user's own store. Otherwise
/// returns `path`.
pub(crate) fn named_store(path: &Path) -> PathBuf {
    let has_hash = path.file_stem().is_some_and(|stem| stem.len() == 32);
    match path.parent() {
        Some(folder) if has_hash && folder.extension().is_some_and(|it| it == FOLDER) => folder.with_extension(""),
        _ => path.to_owned(),
    }
}

/// Returns the store of a phone's present user. Without a user, that is the named store.
pub(crate) fn current_store(named: &Path) -> Result<PathBuf, Error> {
    let folder = beside(named, FOLDER);
    match std::fs::read_to_string(folder.join(CURRENT)) {
        Ok(name) if !name.is_empty() => Ok(folder.join(name)),
        // The named store may be that of another person, so a doubt must not open it.
        Err(error) if ![ErrorKind::NotFound, ErrorKind::NotADirectory].contains(&error.kind()) => {
            Err(disk_error(folder.display(), &error))
        }
        _ => Ok(named.to_owned()),
    }
}

/// Makes a store of [`own_store`], or the named one, that of a phone's present user.
pub(crate) fn set_current_store(named: &Path, store: &Path) -> Result<(), Error> {
    let folder = beside(named, FOLDER);
    let failed = |error| disk_error(folder.display(), &error);
    let name = if store == named { None } else { store.file_name() };
    let new = folder.join("current.new");
    std::fs::create_dir_all(&folder).map_err(failed)?;
    let mut file = open_private(&new)?;
    let written = file.set_len(0).and_then(|()| file.write_all(name.unwrap_or_default().as_encoded_bytes()));
    written.and_then(|()| file.sync_all()).and_then(|()| std::fs::rename(&new, folder.join(CURRENT))).map_err(failed)
}
