//! Raises the limit of open files. Each TCP connection and each file of the stores needs one.

use nix::sys::resource::{Resource, getrlimit, setrlimit};
use rove_server_node::limits::table::WEBSOCKET_FILES;

/// Raises the limit as far as the system allows. The default on Linux is 1,024, which suits
/// programs that use `select`. Warns if there is no room for `streams` notification streams.
pub(super) fn raise(streams: usize) {
    let raised = getrlimit(Resource::RLIMIT_NOFILE)
        .and_then(|(_, highest)| setrlimit(Resource::RLIMIT_NOFILE, highest, highest));
    if let Err(error) = raised {
        tracing::warn!(%error, "the limit of open files cannot be raised");
    }
    let room = max_streams();
    if room < streams {
        tracing::warn!(
            room,
            notification_streams = streams,
            "the limit of open files is too low for notification_streams: raise it (`ulimit -Hn`, or \
             LimitNOFILE of systemd)"
        );
    }
}

/// Returns how many notification streams there may be: half of the open files. WebSockets, the
/// stores and other requests need the other half.
pub(super) fn max_streams() -> usize {
    limit() / 2
}

pub(super) fn max_websockets() -> usize {
    limit() / WEBSOCKET_FILES
}

fn limit() -> usize {
    let files = getrlimit(Resource::RLIMIT_NOFILE).map_or(1_024, |(files, _)| files);
    usize::try_from(files).unwrap_or(usize::MAX)
}
