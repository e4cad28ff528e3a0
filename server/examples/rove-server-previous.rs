//! A `rove-server` that ends at apply version 9, like version 0.1.0. Tests upgrade from it, and use
//! its rules for edits, deletions and reactions as planted bugs.

use rove_core::apply_version::ApplyVersions;
use rove_server::release::Release;

fn main() -> std::process::ExitCode {
    let this = Release::THIS;
    let applies = ApplyVersions { highest: 9, ..this.applies };
    rove_server::cli::main_as(Release { version: "0.1.0-previous", applies, ..this })
}
