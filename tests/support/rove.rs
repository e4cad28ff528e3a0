//! Runs `rove`, the terminal chat.

use std::path::{Path, PathBuf};
use std::process::{Command, Output};

use rove_client::ids::Seq;
use serde_json::Value;

use crate::Server;
use crate::people::PASSWORD;
use crate::server::binary;

/// The program with the profile of one account.
#[derive(Debug)]
pub struct Rove {
    pub program: PathBuf,
    pub profile: PathBuf,
}

impl Rove {
    /// Uses the program of this build, with its profile at this path.
    pub fn at(profile: impl Into<PathBuf>) -> Self {
        Self { program: binary("rove"), profile: profile.into() }
    }

    pub fn sign_up(server: &Server, dir: &Path, handle: &str) -> Self {
        let rove = Self::at(dir.join(handle));
        rove.prints(&format!("sign-up {handle} --server {}", server.address()));
        rove
    }

    /// Logs in another device, with its profile at this path.
    pub fn log_in(server: &Server, profile: &Path, handle: &str) -> Self {
        let rove = Self::at(profile);
        rove.prints(&format!("log-in {handle} --server {}", server.address()));
        rove
    }

    /// Returns a command without arguments, a profile or a password.
    pub fn bare() -> Command {
        Command::new(binary("rove"))
    }

    /// Returns a command with `--profile` and these arguments. It has no password.
    pub fn with_arguments(&self, arguments: &[&str]) -> Command {
        let mut command = Command::new(&self.program);
        command.arg("--profile").arg(&self.profile).args(arguments);
        command
    }

    /// Returns a command with the words of `line`. Variables have the profile and the password.
    pub fn command(&self, line: &str) -> Command {
        let mut command = Command::new(&self.program);
        command.args(line.split(' ')).env("ROVE_PROFILE", &self.profile).env("ROVE_PASSWORD", PASSWORD);
        command
    }

    /// Runs a command, which must end with `code`.
    pub fn run(&self, line: &str, code: i32) -> Output {
        let output = tokio::task::block_in_place(|| self.command(line).output()).unwrap();
        assert_eq!(output.status.code(), Some(code), "{line}: {}", String::from_utf8_lossy(&output.stderr));
        output
    }

    pub fn prints(&self, line: &str) -> String {
        String::from_utf8(self.run(line, 0).stdout).unwrap()
    }

    pub fn posts(&self, line: &str) -> Seq {
        let posted: Value = serde_json::from_str(&self.prints(&format!("{line} --json"))).unwrap();
        Seq(posted["seq"].as_u64().unwrap())
    }

    pub fn fails(&self, line: &str, code: i32, reason: &str) {
        let error = String::from_utf8(self.run(line, code).stderr).unwrap();
        assert!(error.contains(reason), "{line}: {error}");
    }
}
