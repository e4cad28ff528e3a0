//! The binary `rove`.
#![deny(clippy::print_stdout, clippy::print_stderr)]

use std::process::ExitCode;

use rove_terminal::cli::{self, args::Cli};
use tracing_subscriber::EnvFilter;

fn main() -> ExitCode {
    let cli: Cli = rove_input::arguments(env!("CARGO_PKG_VERSION"), rove_embed::commit!());
    // Without `ROVE_LOG` there is no log: commands print their errors themselves.
    if let Ok(filter) = EnvFilter::try_from_env("ROVE_LOG") {
        // The library would report a failed write with `eprintln!`, which then panics.
        tracing_subscriber::fmt()
            .log_internal_errors(false)
            .with_env_filter(filter)
            .with_writer(std::io::stderr)
            .init();
    }
    let runtime = match tokio::runtime::Builder::new_multi_thread().enable_all().build() {
        Ok(runtime) => runtime,
        Err(error) => {
            rove_input::console::say(&format!("rove: could not start: {error}"));
            return ExitCode::FAILURE;
        }
    };
    runtime.block_on(cli::run(cli))
}
