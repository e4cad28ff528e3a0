//! A real nginx as an HTTP proxy.

use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::process::Command;

use crate::daemons::{Daemon, find};

/// A running nginx. Dropping it kills the process by its id.
#[derive(Debug)]
pub struct Nginx {
    dir: PathBuf,
    _daemon: Daemon,
}

impl Nginx {
    /// Starts nginx with these lines in its `http` block, and waits for its `ports`. Paths are
    /// relative to `dir`. Reports a skip if nginx is missing.
    pub async fn start(dir: &Path, http: &str, ports: &[SocketAddr]) -> Option<Self> {
        let mut command = Command::new(find("a server behind nginx", "nginx")?);
        let paths =
            ["client_body", "proxy", "fastcgi", "uwsgi", "scgi"].map(|it| format!("{it}_temp_path temp;")).concat();
        let process = "daemon off; master_process off; pid nginx.pid; error_log stderr; events {}";
        let config = format!("{process}\nhttp {{ access_log access.log; {paths}\n{http}\n}}");
        std::fs::write(dir.join("nginx.conf"), config).expect("the directory is writable");
        command.args(["-e", "stderr", "-c", "nginx.conf", "-p"]).arg(dir);
        Some(Self { dir: dir.to_owned(), _daemon: Daemon::start(&mut command, dir.join("nginx.log"), ports).await })
    }

    /// Returns a line for each request that has ended.
    pub fn access_log(&self) -> String {
        std::fs::read_to_string(self.dir.join("access.log")).unwrap_or_default()
    }
}
