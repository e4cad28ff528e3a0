//! A pipe for the log of a node, as a journal or a container runtime has.

use std::fs::File;
use std::io::{ErrorKind, Write as _};
use std::os::unix::fs::OpenOptionsExt as _;
use std::path::{Path, PathBuf};
use std::process::{Child, Command};

use nix::fcntl::OFlag;
use nix::sys::stat::Mode;

const PIPE: &str = "log-pipe";

/// Carries the standard error of a node to its usual file. It must outlive the node.
#[derive(Debug)]
pub struct LogPipe {
    home: PathBuf,
    /// Open for reading too, so that the node gets no error while nothing reads.
    pipe: File,
    reader: Option<Child>,
}

impl LogPipe {
    /// Creates the pipe for the next start of the node in `home`.
    pub fn create(home: &Path) -> Self {
        let path = home.join(PIPE);
        nix::unistd::mkfifo(&path, Mode::S_IRWXU).expect("the directory is writable");
        let pipe = File::options().read(true).write(true).custom_flags(OFlag::O_NONBLOCK.bits()).open(path);
        let mut created = Self { home: home.to_owned(), pipe: pipe.expect("the pipe opens"), reader: None };
        created.repair();
        created
    }

    /// Stops the reader and fills the pipe. Each further write waits until [`LogPipe::repair`].
    pub fn block(&mut self) {
        self.stop_reader();
        // A write to a pipe is whole or fails, so only single bytes fill the last gap.
        for filler in [&[b'\n'; 512][..], b"\n"] {
            let error = std::iter::repeat_with(|| self.pipe.write(filler)).find_map(Result::err);
            assert_eq!(error.map(|error| error.kind()), Some(ErrorKind::WouldBlock));
        }
    }

    pub fn repair(&mut self) {
        self.stop_reader();
        let pipe = File::open(self.home.join(PIPE)).expect("the pipe opens");
        self.reader = Some(Command::new("cat").stdin(pipe).stdout(log_file(&self.home)).spawn().expect("cat starts"));
    }

    fn stop_reader(&mut self) {
        if let Some(mut reader) = self.reader.take() {
            _ = reader.kill();
            _ = reader.wait();
        }
    }
}

impl Drop for LogPipe {
    fn drop(&mut self) {
        self.stop_reader();
        _ = std::fs::remove_file(self.home.join(PIPE));
    }
}

fn log_file(home: &Path) -> File {
    File::options().create(true).append(true).open(home.join("log")).expect("a log file")
}

/// Returns the standard error for the server in `home`: its pipe, or else its log file.
pub(crate) fn standard_error(home: &Path) -> File {
    File::options().write(true).open(home.join(PIPE)).unwrap_or_else(|_| log_file(home))
}
