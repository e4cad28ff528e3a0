//! Starts and stops the server of the demo: `rove-server dev` in a temporary directory.

use std::path::{Path, PathBuf};
use std::process::Stdio;
use std::time::Duration;

use rove_client::ServerAddress;
use tokio::io::{AsyncBufReadExt as _, BufReader};
use tokio::process::{Child, Command};

use super::{DemoError, web_build};

/// A new node usually starts within a second. A loaded machine may take longer.
const START_TIMEOUT: Duration = Duration::from_secs(30);
/// The server limits its graceful shutdown to less than this.
const STOP_TIMEOUT: Duration = Duration::from_secs(30);

/// A running server. It is killed if it is dropped before [`DemoServer::stop`].
#[derive(Debug)]
pub(super) struct DemoServer {
    binary: PathBuf,
    child: Child,
    address: ServerAddress,
    /// The address of the web chat, if the server was built with it.
    page: Option<String>,
    dir: PathBuf,
    keep: bool,
}

/// Returns the path of `rove-server` in the directory of this program.
pub(super) fn beside_this_program() -> Result<PathBuf, DemoError> {
    let this = std::env::current_exe()
        .map_err(|error| DemoError::Io { what: "could not find the path of this program", error })?;
    Ok(this.with_file_name("rove-server"))
}

impl DemoServer {
    /// Starts the server and waits until it accepts connections. With `awaits_page`, it serves the
    /// directory of [`web_build`].
    pub(super) async fn start(binary: &Path, keep: bool, awaits_page: bool) -> Result<Self, DemoError> {
        if !binary.exists() {
            return Err(DemoError::NoBinary(binary.to_owned()));
        }
        let dir = std::env::temp_dir().join(format!("rove-demo-{}", std::process::id()));
        let io = |what| move |error| DemoError::Io { what, error };
        std::fs::create_dir_all(&dir).map_err(io("could not create the directory of the demo"))?;
        let log =
            std::fs::File::create(dir.join("server.log")).map_err(io("could not create the log file of the server"))?;
        let mut command = Command::new(binary);
        if awaits_page {
            command.env("ROVE_WEB_DIR", web_build::prepare(&dir).map_err(io("could not write the first page"))?);
        }
        let mut child = command
            .args(["dev", "--listen", "127.0.0.1:0", "--data-dir"])
            .arg(dir.join("data"))
            .stdin(Stdio::null())
            .stdout(Stdio::piped())
            .stderr(log)
            .kill_on_drop(true)
            .spawn()
            .map_err(io("could not start the server"))?;
        let Ok(Some((address, page))) = tokio::time::timeout(START_TIMEOUT, listening(&mut child)).await else {
            let log = std::fs::read_to_string(dir.join("server.log")).unwrap_or_default();
            return Err(DemoError::Server(format!("the server did not start:\n{log}")));
        };
        Ok(Self { binary: binary.to_owned(), child, address, page, dir, keep })
    }

    pub(super) fn address(&self) -> &ServerAddress {
        &self.address
    }

    pub(super) fn page(&self) -> Option<&str> {
        self.page.as_deref()
    }

    pub(super) fn dir(&self) -> &Path {
        &self.dir
    }

    /// Makes the server read the files of its page again.
    pub(super) async fn reload(&self) -> Result<(), DemoError> {
        let mut command = Command::new(&self.binary);
        // The user's own settings could name another node.
        command.arg("reload").env_remove("ROVE_CONFIG").env("ROVE_DATA_DIR", self.dir.join("data"));
        let output = command.stdin(Stdio::null()).kill_on_drop(true).output().await;
        let output = output.map_err(|error| DemoError::Io { what: "could not reload the server", error })?;
        if output.status.success() {
            return Ok(());
        }
        Err(DemoError::Web(String::from_utf8_lossy(&output.stderr).trim().to_owned()))
    }

    /// Shuts the server down gracefully, and deletes the directory.
    pub(super) async fn stop(mut self) -> Result<(), DemoError> {
        // The server exists only for Unix.
        #[cfg(unix)]
        if let Some(id) = self.child.id() {
            use nix::sys::signal::{Signal, kill};
            let _ = kill(nix::unistd::Pid::from_raw(id.cast_signed()), Signal::SIGTERM);
        }
        let status = match tokio::time::timeout(STOP_TIMEOUT, self.child.wait()).await {
            Ok(status) => {
                status.map_err(|error| DemoError::Io { what: "could not wait for the end of the server", error })?
            }
            Err(_) => return Err(DemoError::Server("the server did not stop in time".to_owned())),
        };
        if self.keep {
            tell!("The data is kept in {}", self.dir.display());
        } else {
            let _ = std::fs::remove_dir_all(&self.dir);
        }
        if status.success() { Ok(()) } else { Err(DemoError::Server(format!("the server ended with {status}"))) }
    }
}

/// Reads the addresses that the server prints when it accepts connections.
async fn listening(child: &mut Child) -> Option<(ServerAddress, Option<String>)> {
    let mut lines = BufReader::new(child.stdout.as_mut()?).lines();
    while let Ok(Some(line)) = lines.next_line().await {
        let Some(fields) = line.strip_prefix("listening ") else { continue };
        let field = |name: &str| fields.split_whitespace().find_map(|word| word.strip_prefix(name)?.strip_prefix('='));
        let address = format!("rove://{}?pin={}", field("quic")?, field("pin")?).parse().ok()?;
        return Some((address, field("web").map(str::to_owned)));
    }
    None
}
