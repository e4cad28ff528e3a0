//! `rove completions` and `rove man`: describe the command line to a shell and to `man`.

use std::path::Path;

use clap::CommandFactory as _;
use clap_complete::Shell;

use super::args::Cli;
use super::common::error::Failure;
use super::common::output::print_line;

pub fn completions(shell: Shell) -> Result<(), Failure> {
    // Not directly to standard output: the generator panics if a pipe is closed.
    let mut script = Vec::new();
    clap_complete::generate(shell, &mut Cli::command(), "rove", &mut script);
    // `compgen` splits names at spaces. Without an answer, bash completes files by itself.
    String::from_utf8_lossy(&script).replace(r#"$(compgen -f "${cur}")"#, "").lines().try_for_each(print_line)
}

pub fn man(dir: &Path) -> Result<(), Failure> {
    let written = std::fs::create_dir_all(dir).and_then(|()| clap_mangen::generate_to(Cli::command(), dir));
    written.map_err(|error| Failure::failed(format!("cannot write the pages to {}: {error}", dir.display())))
}
