//! `rove-server completions` and `man`: describe the command line to a shell and to `man`.

use std::path::PathBuf;

use clap::Args;
use clap_complete::Shell;

use super::{print, say};

#[derive(Debug, Args)]
#[command(after_help = "Examples:
  source <(rove-server completions bash)
  rove-server completions fish >~/.config/fish/completions/rove-server.fish")]
pub(super) struct CompletionsArgs {
    /// The shell that reads the script
    shell: Shell,
}

#[derive(Debug, Args)]
#[command(after_help = "Examples:
  rove-server man /usr/local/share/man/man1")]
pub(super) struct ManArgs {
    /// Directory to write to; created if it does not exist
    #[arg(value_parser = rove_input::path_parser())]
    dir: PathBuf,
}

#[derive(Debug, thiserror::Error)]
#[error("cannot write the pages to {dir}: {source}")]
pub(super) struct ManError {
    dir: PathBuf,
    source: std::io::Error,
}

pub(super) fn completions(args: &CompletionsArgs, mut program: clap::Command) {
    // Not directly to standard output: the generator panics if a pipe is closed.
    let mut script = Vec::new();
    clap_complete::generate(args.shell, &mut program, "rove-server", &mut script);
    // For bash, the generator spells the hyphen of this name in two ways. The script would then
    // complete nothing after the first word.
    let script = String::from_utf8_lossy(&script).replace("rove__subcmd__server", "rove__server");
    // `compgen` splits names at spaces. Without an answer, bash completes files by itself.
    print(script.replace(r#"$(compgen -f "${cur}")"#, "").trim_end());
}

pub(super) fn man(ManArgs { dir }: &ManArgs, program: clap::Command) -> Result<(), ManError> {
    // The pages are for all users, unlike the other files of this program.
    nix::sys::stat::umask(nix::sys::stat::Mode::S_IWGRP | nix::sys::stat::Mode::S_IWOTH);
    let written = std::fs::create_dir_all(dir).and_then(|()| clap_mangen::generate_to(program, dir));
    written.map_err(|source| ManError { dir: dir.clone(), source })?;
    say(&format!("wrote a page for each command to {}", dir.display()));
    Ok(())
}
