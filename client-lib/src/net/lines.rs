//! Connections for files: HTTP/1.1 over TCP, one for each request in progress.
//!
//! They share nothing with the chat, so a large file does not delay a text. TCP cannot move to
//! another network. So all of them are dropped when the network changes, without waiting for a
//! timeout.

use std::time::{Duration, Instant};

use parking_lot::Mutex;
use tokio::net::TcpStream;
use tokio::sync::Semaphore;
use tokio_util::sync::CancellationToken;

use super::race::Race;
use super::tcp::Target;
use super::{Http, Network};
use crate::system::instant;
use crate::{Error, ServerAddress};

/// The most requests of downloads at once, and the most idle connections. A node serves 8 downloads
/// of an account at once, so two are left for other devices.
pub(crate) const LINES: usize = 6;
/// How long an idle connection is used again. A node closes it after 15 s.
const IDLE_FOR: Duration = Duration::from_secs(10);
/// The bytes that the system may hold before it sends them. By default it takes megabytes, and the
/// progress of an upload would be far ahead.
#[cfg(any(target_os = "linux", target_os = "android"))]
const UNSENT: u32 = 64 * 1024;

pub(crate) struct Line {
    pub(crate) http: Http,
    node: String,
    /// Cancelled if the network has changed since the connection was made.
    dropped: CancellationToken,
}

pub(crate) struct Lines {
    state: Mutex<State>,
    /// A request of a download holds a permit. The core limits the uploads.
    pub(crate) downloads: Semaphore,
}

#[derive(Default)]
struct State {
    idle: Vec<(Instant, Line)>,
    dropped: CancellationToken,
}

impl Lines {
    pub(super) fn new() -> Self {
        Self { state: Mutex::default(), downloads: Semaphore::new(LINES) }
    }

    /// Returns a token that the next [`Lines::drop_all`] cancels.
    pub(crate) fn dropped(&self) -> CancellationToken {
        self.state.lock().dropped.clone()
    }

    /// Closes the idle connections, and tells the users of the others.
    pub(crate) fn drop_all(&self) {
        std::mem::take(&mut *self.state.lock()).dropped.cancel();
    }

    /// Keeps a connection whose answer was read to its end, for the next request.
    pub(crate) fn keep(&self, line: Line) {
        let mut state = self.state.lock();
        if !line.dropped.is_cancelled() && state.idle.len() < LINES {
            state.idle.push((instant(), line));
        }
    }

    fn take(&self, node: &str) -> Option<Line> {
        let idle = &mut self.state.lock().idle;
        idle.retain(|(since, _)| since.elapsed() < IDLE_FOR);
        let index = idle.iter().rposition(|(_, line)| line.node == node)?;
        Some(idle.remove(index).1)
    }
}

impl Network {
    /// Returns a connection to `node` (`host:port`).
    pub(crate) async fn line(&self, server: &ServerAddress, node: &str) -> Result<Line, Error> {
        if let Some(line) = self.lines.take(node) {
            return Ok(line);
        }
        let dropped = self.lines.dropped();
        let race = Race::new(&self.pace, None);
        let http = Http::over_tcp(&self.tcp, server, Target { tune, ..Target::new(node) }, &race).await;
        Ok(Line { http: http.inspect_err(|error| race.lose(error))?, node: node.to_owned(), dropped })
    }
}

/// Sets options that save bytes. The connection also works without them.
fn tune(stream: &TcpStream) {
    let socket = socket2::SockRef::from(stream);
    // After a cancel, the system must not send the rest of its buffer.
    _ = socket.set_linger(Some(Duration::ZERO));
    #[cfg(any(target_os = "linux", target_os = "android"))]
    let _ = socket.set_tcp_notsent_lowat(UNSENT);
}
