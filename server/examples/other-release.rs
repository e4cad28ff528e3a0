//! A `rove-server` that acts as another release, for tests. The name of the link through which it
//! is started selects the release.

use std::path::PathBuf;
use std::process::ExitCode;

use rove_core::apply_version::ApplyVersions;
use rove_server_services::release::Release;

fn main() -> Result<ExitCode, &'static str> {
    let this = Release::THIS;
    let up_to = |highest| ApplyVersions { highest, ..this.applies };
    let (_, newest) = this.speaks;
    let program = PathBuf::from(std::env::args_os().next().unwrap_or_default());
    let release = match program.file_name().and_then(|name| name.to_str()) {
        // This release serves nobody with its apply version. Tests upgrade from it, and use its
        // rules for edits, deletions and reactions as planted bugs.
        Some("rove-server-previous") => Release { version: "0.1.0-previous", applies: up_to(9), ..this },
        // It has the apply version of the last release.
        Some("rove-server-last") => Release { version: "0.1.2-last", applies: up_to(11), ..this },
        // Its additional apply version changes nothing.
        Some("rove-server-next") => Release {
            version: concat!(env!("CARGO_PKG_VERSION"), "-next"),
            applies: up_to(this.applies.highest + 1),
            ..this
        },
        // It shares no version of the protocol between nodes with this release.
        Some("rove-server-far") => {
            Release { version: concat!(env!("CARGO_PKG_VERSION"), "-far"), speaks: (newest + 1, newest + 2), ..this }
        }
        _ => return Err("start this program as rove-server-previous, -last, -next or -far"),
    };
    Ok(rove_server::cli::main(release, &[]))
}
