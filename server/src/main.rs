//! The `rove-server` binary. It adds the commit and the web chat, so that the library need not be
//! compiled again when they change.

use rove_server_services::release::Release;

fn main() -> std::process::ExitCode {
    let release = Release { commit: rove_embed::commit!(), ..Release::THIS };
    rove_server::cli::main(release, rove_embed::page!())
}
