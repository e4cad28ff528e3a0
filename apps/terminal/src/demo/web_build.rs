//! Builds the web chat while the user already chats in the terminal.

use std::path::{Path, PathBuf};
use std::process::Stdio;

use tokio::process::{Child, Command};

use super::DemoError;

/// The page until the build ends. The server needs one at its start.
const PLACEHOLDER: &str = "<!doctype html><html lang=en><meta charset=utf-8><meta http-equiv=refresh content=3>\
    <title>Rove</title><p>The web chat is not built yet. Bob tells you in the terminal when it is ready.";
/// The end of a failed build's output that the user sees. It fits on a small screen.
const ERROR_LINES: usize = 8;
const ERROR_LINE_CHARS: usize = 200;

/// Creates the directory of the page in that of the demo.
pub(super) fn prepare(demo_dir: &Path) -> std::io::Result<PathBuf> {
    let dir = page_dir(demo_dir);
    std::fs::create_dir_all(&dir)?;
    std::fs::write(dir.join("index.html"), PLACEHOLDER)?;
    Ok(dir)
}

fn page_dir(demo_dir: &Path) -> PathBuf {
    demo_dir.join("page")
}

/// Runs the command of `--build-web`. Dropping the future stops the command and its compilers.
pub(super) async fn run(script: &str, demo_dir: &Path) -> Result<(), DemoError> {
    let io = |error| DemoError::Io { what: "could not run the build", error };
    let log_path = demo_dir.join("web.log");
    let log = std::fs::File::create(&log_path).map_err(io)?;
    let mut command = Command::new("sh");
    command.args(["-c", script]).env("ROVE_WEB_DIR", page_dir(demo_dir));
    command.stdin(Stdio::null()).stdout(log.try_clone().map_err(io)?).stderr(log);
    #[cfg(unix)]
    command.process_group(0);
    let mut build = ProcessGroup(command.spawn().map_err(io)?);
    let status = build.0.wait().await.map_err(io)?;
    if status.success() {
        return Ok(());
    }
    let output = std::fs::read(&log_path).map_err(io)?;
    let end = last_lines(&String::from_utf8_lossy(&output));
    Err(DemoError::Web(format!(
        "The build ended with {status}. While the demo runs, see {}\n{end}",
        log_path.display()
    )))
}

fn last_lines(output: &str) -> String {
    let shortened = |line: &str| line.chars().take(ERROR_LINE_CHARS).collect();
    // Indented lines are the details of an error, such as a stack trace.
    let messages = output.lines().filter(|line| line.starts_with(|first: char| !first.is_whitespace()));
    let mut lines: Vec<String> = messages.rev().take(ERROR_LINES).map(shortened).collect();
    lines.reverse();
    lines.join("\n")
}

/// The leader of a process group. The group ends on drop, unless the leader has ended before.
struct ProcessGroup(Child);

#[cfg(unix)]
impl Drop for ProcessGroup {
    fn drop(&mut self) {
        use nix::sys::signal::{Signal, killpg};
        if let Some(id) = self.0.id() {
            _ = killpg(nix::unistd::Pid::from_raw(id.cast_signed()), Signal::SIGTERM);
        }
    }
}
