//! The profile: the directory with the account and its messages.

use std::fs;
use std::io;
#[cfg(unix)]
use std::os::unix::fs::{DirBuilderExt as _, PermissionsExt as _};
use std::path::{Path, PathBuf};

use rove_client::registry::ErrorCode;
use rove_client::{Client, ConnectionState, Options, StoreLocation};

use super::error::Failure;

/// The file with the client's store.
const STORE: &str = "rove.db";
/// Only the owner has access: the directory contains the device's secret and all messages.
#[cfg(unix)]
const MODE: u32 = 0o700;

fn default_dir() -> Option<PathBuf> {
    let variable = |name| std::env::var_os(name).filter(|value| !value.is_empty()).map(PathBuf::from);
    variable("XDG_DATA_HOME")
        .filter(|path| path.is_absolute())
        // On Windows, a profile has the permissions of this folder, which is private.
        .or_else(|| if cfg!(windows) { variable("LOCALAPPDATA") } else { None })
        .or_else(|| variable("HOME").map(|home| home.join(".local/share")))
        .map(|data| data.join("rove"))
}

/// Returns the directory given by the user, or the default one.
pub fn dir(given: Option<&Path>) -> Result<PathBuf, Failure> {
    given
        .map(Path::to_owned)
        .or_else(default_dir)
        .ok_or_else(|| Failure::usage("neither XDG_DATA_HOME nor HOME is set: use --profile DIR"))
}

/// Creates the directory with access for its owner only. An existing directory must be empty or a
/// profile. Otherwise rove would change the access to unrelated files.
pub fn prepare(dir: &Path) -> Result<(), Failure> {
    let failed = |error: io::Error| {
        Failure::failed(format!("could not use the directory {} as a profile: {error}", dir.display()))
    };
    match fs::read_dir(dir) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => {
            let mut builder = fs::DirBuilder::new();
            #[cfg(unix)]
            builder.mode(MODE);
            builder.recursive(true).create(dir).map_err(failed)
        }
        Err(error) => Err(failed(error)),
        Ok(mut entries) => {
            if entries.next().is_some() && !dir.join(STORE).exists() {
                return Err(Failure::usage(format!(
                    "{} contains other files: choose an empty directory with --profile DIR",
                    dir.display()
                )));
            }
            #[cfg(unix)]
            fs::set_permissions(dir, fs::Permissions::from_mode(MODE)).map_err(failed)?;
            Ok(())
        }
    }
}

/// Removes the files that rove keeps for an account beside its store.
pub fn remove_files(given: Option<&Path>) -> Result<(), Failure> {
    for folder in [crate::files::OPENED, crate::files::UNFINISHED, super::group_names::FOLDER] {
        // Usually there is no such folder.
        _ = fs::remove_dir_all(dir(given)?.join(folder));
    }
    Ok(())
}

pub fn options(dir: &Path) -> Options {
    Options {
        name: concat!("rove ", env!("CARGO_PKG_VERSION")).to_owned(),
        ..Options::new(StoreLocation::File(dir.join(STORE)))
    }
}

pub async fn open(given: Option<&Path>) -> Result<Client, Failure> {
    open_with(given, |_| {}).await.inspect(super::key_warning::print)
}

/// Opens the profile for one command, and closes it also after a failure.
pub async fn run(
    given: Option<&Path>,
    command: impl AsyncFnOnce(&Client) -> Result<(), Failure>,
) -> Result<(), Failure> {
    let client = open(given).await?;
    let result = command(&client).await;
    close(client).await;
    result
}

/// Ends a command. It first renews the archive of the history code if that is due, because a
/// command ends before the client does so by itself.
pub async fn close(client: Client) {
    if let Err(error) = Box::pin(client.renew_recovery_if_due()).await {
        note!("rove: warning: the newest messages are not saved for your history code: {error}");
    }
    client.close().await;
}

/// Like [`open`], with changed options.
pub async fn open_with(given: Option<&Path>, change: impl FnOnce(&mut Options)) -> Result<Client, Failure> {
    let mut options = existing(given)?;
    change(&mut options);
    let client = Client::open(options).await?;
    if client.is_logged_in().await {
        return Ok(client);
    }
    let failure = logged_out(&client);
    client.close().await;
    Err(failure)
}

/// Returns the failure of a device that was logged out. It shows nothing of its store.
pub fn logged_out(client: &Client) -> Failure {
    let code = if let ConnectionState::Closed { code } = *client.state().borrow() { code } else { ErrorCode::Revoked };
    rove_client::Error::Closed(code).into()
}

/// Returns the options for a profile that exists.
pub fn existing(given: Option<&Path>) -> Result<Options, Failure> {
    let dir = dir(given)?;
    // `Client::open` would create an empty store.
    if !dir.join(STORE).exists() {
        return Err(rove_client::Error::NotLoggedIn.into());
    }
    super::group_names::use_profile(&dir);
    Ok(options(&dir))
}

#[cfg(test)]
#[cfg(unix)]
mod tests {
    use super::*;

    fn mode(path: &Path) -> u32 {
        fs::metadata(path).unwrap().permissions().mode() & 0o777
    }

    #[test]
    fn a_profile_is_for_its_owner_only() {
        let dir = tempfile::tempdir().unwrap();
        let profile = dir.path().join("a/b");
        prepare(&profile).unwrap();
        assert_eq!(mode(&profile), 0o700);
        fs::set_permissions(&profile, fs::Permissions::from_mode(0o755)).unwrap();
        prepare(&profile).unwrap();
        assert_eq!(mode(&profile), 0o700);
        fs::write(profile.join(STORE), "").unwrap();
        prepare(&profile).unwrap();
    }

    #[test]
    fn a_directory_with_other_files_is_not_changed() {
        let dir = tempfile::tempdir().unwrap();
        fs::set_permissions(dir.path(), fs::Permissions::from_mode(0o755)).unwrap();
        fs::write(dir.path().join("thesis.tex"), "").unwrap();
        let failure = prepare(dir.path()).unwrap_err();
        assert_eq!(failure.exit_code(), 2);
        assert_eq!(mode(dir.path()), 0o755);
    }

    #[tokio::test]
    async fn opening_a_missing_profile_creates_nothing() {
        let dir = tempfile::tempdir().unwrap();
        let failure = open(Some(&dir.path().join("none"))).await.unwrap_err();
        assert_eq!(failure.exit_code(), 3);
        assert!(!dir.path().join("none").exists());
    }
}
