//! A real S3 server: OpenStack Swift.

use std::fs::File;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};

use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;

use crate::ports::reserve;
use crate::tools::{has_curl, has_python, python};
use crate::until;

const KEY: &str = "rove:media";
const SECRET: &str = "secret";
/// The services behind the proxy, with their Python modules.
const SERVICES: [(&str, &str); 3] = [("object", "obj"), ("container", "container"), ("account", "account")];

/// Writes a ring with one device for each service. The arguments are the directory and the address.
const RINGS: &str = "
import sys
from swift.common.ring import RingBuilder
for port, name in enumerate(['object', 'container', 'account'], int(sys.argv[3]) + 1):
    ring = RingBuilder(2, 1, 1)
    ring.add_dev(dict(region=1, zone=1, weight=1, ip=sys.argv[2], port=port, device='disk'))
    ring.rebalance()
    ring.get_ring().save(f'{sys.argv[1]}/{name}.ring.gz')
";

const PROXY: &str = "
[pipeline:main]
pipeline = catch_errors gatekeeper cache listing_formats bulk s3api tempauth slo dlo proxy-server
[app:proxy-server]
use = egg:swift#proxy
account_autocreate = true
node_timeout = 60
conn_timeout = 60
error_suppression_interval = 0
[filter:cache]
use = egg:swift#memcache
memcache_servers = 127.0.0.1:1
[filter:tempauth]
use = egg:swift#tempauth
user_rove_media = secret .admin
";

/// The four processes of Swift. Dropping this kills them.
#[derive(Debug)]
pub struct S3 {
    dir: PathBuf,
    /// The address of the S3 API. The three services behind it have the next ports.
    address: SocketAddr,
    /// The proxy is the last one.
    processes: Vec<Child>,
}

impl S3 {
    /// Starts the server in `dir`, and creates `buckets`. If Swift is not installed, returns `None`
    /// and reports the test as skipped.
    pub async fn start(test: &str, dir: &Path, buckets: &[&str]) -> Option<Self> {
        if !has_python(test, "swift") || !has_curl(test) {
            return None;
        }
        let mut s3 = Self { dir: dir.join("s3"), address: reserve(4), processes: Vec::new() };
        let host = s3.address.ip();
        let first = s3.address.port();
        std::fs::create_dir_all(s3.dir.join("devices/disk")).expect("a directory");
        let hashes = "[swift-hash]\nswift_hash_path_suffix = rove\n[storage-policy:0]\nname = one\ndefault = yes\n";
        std::fs::write(s3.dir.join("swift.conf"), hashes).expect("a file");
        let ip = host.to_string();
        let port = first.to_string();
        let rings = python().args(["-c", RINGS]).arg(&s3.dir).args([ip, port]).output().expect("Python runs");
        assert!(rings.status.success(), "{}", String::from_utf8_lossy(&rings.stderr));

        for ((name, module), port) in SERVICES.into_iter().zip(first + 1..) {
            let app =
                format!("[pipeline:main]\npipeline = {name}-server\n[app:{name}-server]\nuse = egg:swift#{name}\n");
            s3.spawn(module, port, &app);
        }
        let filters = ["catch_errors", "gatekeeper", "listing_formats", "bulk", "s3api", "slo", "dlo"];
        let filters = filters.map(|name| format!("[filter:{name}]\nuse = egg:swift#{name}\n"));
        s3.spawn("proxy", first, &format!("{PROXY}{}", filters.concat()));
        for port in first..=first + 3 {
            until("Swift listens", async || tokio::net::TcpStream::connect((host, port)).await.is_ok()).await;
        }
        for bucket in buckets {
            until("a bucket is created", async || s3.ask("PUT", bucket).is_some()).await;
        }
        Some(s3)
    }

    fn spawn(&mut self, module: &str, port: u16, sections: &str) {
        let dir = self.dir.display();
        let ip = self.address.ip();
        let user = Command::new("id").arg("-un").output().expect("id runs").stdout;
        let user = String::from_utf8_lossy(user.trim_ascii());
        let defaults = format!(
            "[DEFAULT]\nbind_ip = {ip}\nbind_port = {port}\nworkers = 0\nuser = {user}\nswift_dir = {dir}\n\
             devices = {dir}/devices\nmount_check = false\nfallocate_reserve = 0\n"
        );
        let config = self.dir.join(format!("{module}.conf"));
        std::fs::write(&config, defaults + sections).expect("a file");
        let log = File::create(self.dir.join(format!("{module}.log"))).expect("a file");
        let mut command = python();
        command.args(["-c", &format!("from swift.{module}.server import main; main()")]).arg(config);
        self.processes.push(command.stdin(Stdio::null()).stdout(Stdio::null()).stderr(log).spawn().expect("it runs"));
    }

    /// Sends a signed request with curl. Returns the answer if it is a success.
    fn ask(&self, method: &str, path: &str) -> Option<String> {
        let mut curl = Command::new("curl");
        curl.args(["--silent", "--fail", "--noproxy", "*", "--max-time", "30", "--request", method]);
        curl.args(["--aws-sigv4", "aws:amz:us-east-1:s3", "--header", "x-amz-content-sha256: UNSIGNED-PAYLOAD"]);
        // The key has a colon, so it is encoded in the URL.
        curl.arg(format!("http://{}:{SECRET}@{}/{path}", KEY.replace(':', "%3A"), self.address));
        let output = curl.output().expect("curl runs");
        output.status.success().then(|| String::from_utf8_lossy(&output.stdout).into_owned())
    }

    /// Returns the names of the objects in a bucket, or `None` if the server does not answer.
    pub fn objects(&self, bucket: &str) -> Option<Vec<String>> {
        let list = self.ask("GET", bucket)?;
        Some(list.split("<Key>").skip(1).filter_map(|rest| Some(rest.split_once('<')?.0.to_owned())).collect())
    }

    /// Returns the keys of a table such as `[media.bucket]`. Requests time out after `timeout_s`.
    pub fn settings(&self, bucket: &str, timeout_s: u32) -> String {
        let secrets = self.dir.join("secrets.toml");
        let text = format!("access_key_id = \"{KEY}\"\nsecret_access_key = \"{SECRET}\"\n");
        std::fs::write(&secrets, text).expect("a file");
        format!(
            "url = \"s3://{bucket}/chat\"\nsecrets_file = \"{}\"\noptions = {{ endpoint = \"http://{}\", \
             allow_http = \"true\", region = \"us-east-1\", timeout = \"{timeout_s}s\" }}\n",
            secrets.display(),
            self.address
        )
    }

    /// Returns the environment variables with which S3 clients reach this server.
    pub fn variables(&self) -> [(&'static str, String); 5] {
        [
            ("AWS_ENDPOINT", format!("http://{}", self.address)),
            ("AWS_ALLOW_HTTP", "true".to_owned()),
            ("AWS_REGION", "us-east-1".to_owned()),
            ("AWS_ACCESS_KEY_ID", KEY.to_owned()),
            ("AWS_SECRET_ACCESS_KEY", SECRET.to_owned()),
        ]
    }

    /// Deletes an object, as a careless operator might. Returns false if the server fails.
    pub fn delete(&self, bucket: &str, object: &str) -> bool {
        self.ask("DELETE", &format!("{bucket}/{object}")).is_some()
    }

    /// Stops the server until [`S3::resume`]. It accepts connections, and never answers.
    pub fn pause(&self) {
        self.signal(Signal::SIGSTOP);
    }

    pub fn resume(&self) {
        self.signal(Signal::SIGCONT);
    }

    fn signal(&self, signal: Signal) {
        let proxy = self.processes.last().expect("the proxy runs");
        kill(Pid::from_raw(proxy.id().try_into().expect("a process id")), signal).expect("the proxy runs");
    }
}

impl Drop for S3 {
    fn drop(&mut self) {
        for process in &mut self.processes {
            let _ = process.kill();
            let _ = process.wait();
        }
    }
}
