//! Keeps each [`PendingLogOut`] as a file in the folder `FILE.logouts`.
//!
//! Files are only added and removed, so an app and its extension need no lock.

use std::io::{self, Write as _};
use std::path::{Path, PathBuf};

use futures::FutureExt as _;
use ring::digest::{SHA256, digest};
use rove_client_core::storage::log_out::{MAX_LOG_OUTS, PendingLogOut};
use rove_client_core::storage::store::AccountRow;

use crate::files::blocking;
use crate::net::Network;
use crate::store::{log_outs_of, open_private};
use crate::system::disk_error;
use crate::{Error, ServerAddress, StoreLocation, http_api};

const EXTENSION: &str = "json";

fn sha256(bytes: &[u8]) -> Vec<u8> {
    digest(&SHA256, bytes).as_ref().to_vec()
}

/// Tells the server, and then removes `file`.
async fn finish(log_out: PendingLogOut, file: PathBuf) -> Result<(), Error> {
    let server: ServerAddress = log_out.server.parse()?;
    let network = Network::new(&server.trust, None)?;
    PendingLogOut::outcome(http_api::call(&network, &server, &log_out.request()).await)?;
    // If the file stays, the server gets a repeat.
    blocking(move || Ok(std::fs::remove_file(file))).await.map(drop)
}

/// The unfinished logouts of one store. A store in memory has none.
#[derive(Debug, Clone)]
pub(crate) struct LogOuts(Option<PathBuf>);

/// Returns the files in `folder`, oldest first.
fn files(folder: &Path) -> io::Result<Vec<PathBuf>> {
    let entries = match std::fs::read_dir(folder) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(Vec::new()),
        entries => entries?,
    };
    let mut files = entries.map(|entry| Ok(entry?.path())).collect::<io::Result<Vec<_>>>()?;
    files.retain(|file| file.extension().is_some_and(|extension| extension == EXTENSION));
    files.sort_by_cached_key(|file| file.metadata().and_then(|metadata| metadata.modified()).ok());
    Ok(files)
}

fn write(folder: &Path, log_out: &PendingLogOut) -> Result<(), Error> {
    let failed = |error| disk_error(folder.display(), &error);
    std::fs::create_dir_all(folder).map_err(failed)?;
    for oldest in files(folder).map_err(failed)?.iter().rev().skip(MAX_LOG_OUTS - 1) {
        // Another process may have finished it.
        _ = std::fs::remove_file(oldest);
    }
    let partial = folder.join(&log_out.token[..16]);
    let mut file = open_private(&partial)?;
    let json = serde_json::to_vec(log_out).map_err(|error| failed(error.into()))?;
    file.write_all(&json).and_then(|()| file.sync_all()).map_err(failed)?;
    std::fs::rename(&partial, partial.with_extension(EXTENSION)).map_err(failed)
}

fn read(folder: &Path) -> io::Result<Vec<(PathBuf, PendingLogOut)>> {
    let mut log_outs = Vec::new();
    for file in files(folder)? {
        match std::fs::read(&file).map(|json| serde_json::from_slice(&json)) {
            Ok(Ok(log_out)) => log_outs.push((file, log_out)),
            Ok(Err(error)) => tracing::warn!(%error, file = %file.display(), "an unfinished logout is damaged"),
            Err(error) if error.kind() == io::ErrorKind::NotFound => {}
            Err(error) => return Err(error),
        }
    }
    Ok(log_outs)
}

impl LogOuts {
    pub(crate) fn of(store: &StoreLocation) -> Self {
        match store {
            StoreLocation::File(path) => Self::beside(Some(path)),
            StoreLocation::Memory => Self(None),
        }
    }

    pub(crate) fn beside(database: Option<&Path>) -> Self {
        Self(database.map(log_outs_of))
    }

    /// Notes that the device of `account` has logged out. `server` has all known nodes.
    pub(crate) async fn add(&self, server: &ServerAddress, account: &AccountRow) -> Result<(), Error> {
        let Some(folder) = self.0.clone() else { return Ok(()) };
        let Some(log_out) = PendingLogOut::new(server.to_string(), account, sha256) else { return Ok(()) };
        blocking(move || write(&folder, &log_out)).await
    }

    pub(crate) async fn is_empty(&self) -> bool {
        let Some(folder) = self.0.clone() else { return true };
        blocking(move || Ok(files(&folder).is_ok_and(|files| files.is_empty()))).await.unwrap_or(false)
    }

    /// Tells the servers of all logouts. An error means that a later call may finish more.
    pub(crate) async fn finish(&self) -> Result<(), Error> {
        let Some(folder) = self.0.clone() else { return Ok(()) };
        let log_outs = blocking(move || read(&folder).map_err(|error| disk_error(folder.display(), &error))).await?;
        // At once, so that a server which is gone does not delay the others.
        let attempts = log_outs.into_iter().map(|(file, log_out)| finish(log_out, file).boxed());
        futures::future::join_all(attempts).await.into_iter().collect()
    }
}

#[cfg(test)]
mod tests {
    use base64::Engine as _;
    use base64::engine::general_purpose::URL_SAFE_NO_PAD;

    use super::*;

    fn token(secret: &[u8]) -> String {
        let account = AccountRow { secret: secret.to_vec().into(), ..AccountRow::default() };
        PendingLogOut::new(String::new(), &account, sha256).unwrap().token
    }

    #[test]
    fn logout_tokens_match_the_vectors() {
        let file: serde_json::Value = serde_json::from_str(include_str!("../../spec/http.json")).unwrap();
        for case in file["log_out_tokens"].as_array().unwrap() {
            assert_eq!(token(&URL_SAFE_NO_PAD.decode(case["device_secret"].as_str().unwrap()).unwrap()), case["token"]);
        }
    }

    #[test]
    fn the_folder_is_limited_and_a_damaged_file_hides_no_other() {
        let dir = tempfile::tempdir().unwrap();
        let log_out =
            |device: u64| PendingLogOut { server: String::new(), device, token: token(&device.to_be_bytes()) };
        for device in 0..20 {
            write(dir.path(), &log_out(device)).unwrap();
        }
        std::fs::write(dir.path().join("half.json"), "{").unwrap();
        let kept = read(dir.path()).unwrap();
        assert_eq!(kept.len(), MAX_LOG_OUTS);
        assert!(kept.iter().any(|(_, log_out)| log_out.device == 19));
    }
}
