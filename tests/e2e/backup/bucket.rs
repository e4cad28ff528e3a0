//! A bucket that fails, breaks off, is full, and has Object Lock and the folder of a console.

use std::collections::BTreeMap;
use std::fmt::Write as _;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use rove_tests::http1::{self, Request};
use tokio::io::AsyncWriteExt as _;
use tokio::net::TcpListener;
use tokio::task::JoinSet;

use super::world::{BackedUp, History, at, run, run_with, serve};

#[derive(Default)]
struct Bucket {
    objects: BTreeMap<String, Vec<u8>>,
    /// So many requests for a chunk or a file get 503. The library alone gives up after three.
    outage: usize,
    /// So many answers with a file break off.
    torn: usize,
    /// The reads of files. From the number `denied` on, they are refused.
    files_read: usize,
    denied: Option<usize>,
    reads: BTreeMap<String, usize>,
    /// While the bucket has so many backups, each write gets this status and this code.
    full: Option<(usize, u16, &'static str)>,
}

const FILE: usize = 100_000;

fn take(count: &mut usize) -> bool {
    std::mem::replace(count, count.saturating_sub(1)) > 0
}

impl Bucket {
    fn backups(&self) -> usize {
        self.objects.keys().filter(|key| key.contains("/backups/")).count()
    }

    fn list(&self, query: &str) -> Vec<u8> {
        let prefix = query.split('&').find_map(|pair| pair.strip_prefix("prefix=")).unwrap().replace("%2F", "/");
        let mut items = String::new();
        for key in self.objects.keys().filter(|key| key.starts_with(&prefix)) {
            let time = "<LastModified>2026-01-01T00:00:00Z</LastModified>";
            write!(items, "<Contents><Key>{key}</Key><Size>0</Size>{time}</Contents>").unwrap();
        }
        format!("<ListBucketResult>{items}</ListBucketResult>").into_bytes()
    }

    fn answer(&mut self, Request { method, target, head, body }: Request) -> Vec<u8> {
        let key = target.trim_start_matches("/shelf/").to_owned();
        let is_file = self.objects.get(&key).is_some_and(|object| object.len() > FILE);
        if let Some((_, status, code)) = self.full.filter(|(backups, ..)| method == "PUT" && self.backups() >= *backups)
        {
            let body = format!("<Error><Code>{code}</Code></Error>");
            return [http1::head(status, body.len(), "etag: \"1\""), body.into_bytes()].concat();
        }
        let (status, body) = match (method.as_str(), target.split_once('?')) {
            _ if key.contains("/objects/") && take(&mut self.outage) => (503, Vec::new()),
            (_, Some((_, query))) => (200, self.list(query)),
            ("PUT", _) if !head.contains("x-amz-checksum-") => (400, b"Content-MD5 or a checksum is required".to_vec()),
            ("PUT", _) => (200, self.objects.insert(key, body).map(|_| Vec::new()).unwrap_or_default()),
            ("DELETE", _) => (204, self.objects.remove(&key).map(|_| Vec::new()).unwrap_or_default()),
            _ if is_file && self.denied.is_some_and(|from| self.files_read >= from) => (403, Vec::new()),
            _ => {
                self.files_read += usize::from(is_file);
                *self.reads.entry(key.clone()).or_default() += 1;
                self.objects.get(&key).map_or((404, Vec::new()), |object| (200, object.clone()))
            }
        };
        let sent = if method == "HEAD" || (is_file && status == 200 && take(&mut self.torn)) { 0 } else { body.len() };
        [&http1::head(status, body.len(), "etag: \"1\""), &body[..sent]].concat()
    }
}

/// Serves a bucket until the tasks are dropped. Also returns the flag with its address.
async fn start() -> (Arc<Mutex<Bucket>>, String, JoinSet<()>) {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let bucket = Arc::new(Mutex::new(Bucket::default()));
    let endpoint = format!("--option=endpoint=http://{}", listener.local_addr().unwrap());
    let mut store = JoinSet::new();
    let served = bucket.clone();
    store.spawn(async move {
        let mut connections = JoinSet::new();
        while let Ok((mut stream, _)) = listener.accept().await {
            let served = served.clone();
            connections.spawn(async move {
                let request = http1::read(&mut stream).await?;
                let answer = served.lock().unwrap().answer(request);
                stream.write_all(&answer).await.ok()
            });
        }
    });
    (bucket, endpoint, store)
}

#[tokio::test(flavor = "multi_thread")]
async fn a_full_bucket_loses_its_expired_backups_and_takes_new_ones() {
    let (bucket, endpoint, _store) = start().await;
    let bucket = || bucket.lock().unwrap();
    let world = BackedUp::start().await;
    let place = ["s3://shelf/rove", &endpoint, "--option=allow_http=true", "--option=skip_signature=true"];
    at(&world.home, &[&["backup", "init"][..], &place].concat()).succeeded();
    let keep = |seconds| {
        world.set("keep_s", seconds);
        at(&world.home, &["reload"]).succeeded();
    };
    for (status, code) in [(403, "QuotaExceeded"), (400, "XMinioAdminBucketQuotaExceeded"), (507, "")] {
        // The newest backup stays, and the next one needs room beside it.
        while bucket().backups() < 3 {
            at(&world.home, &["backup", "run"]).succeeded();
        }
        let backups = bucket().backups();
        bucket().full = Some((backups, status, code));
        at(&world.home, &["backup", "run"]).failed_with(&["the bucket is full", code]);
        assert_eq!(bucket().backups(), backups, "none has expired");
        keep(1);
        // Backups that expire one by one would each free only the room for the next manifest.
        tokio::time::sleep(Duration::from_millis(1_100)).await;
        at(&world.home, &["backup", "run"]).failed_with(&["the bucket is full", code]);
        assert_eq!(bucket().backups(), 1, "all but the newest have expired");
        at(&world.home, &["backup", "run"]).succeeded();
        bucket().full = None;
        keep(86_400);
    }
    at(&world.home, &["backup", "run"]).succeeded();
    at(&world.home, &["backup", "verify", "--read"]).succeeded();
}

#[tokio::test(flavor = "multi_thread")]
async fn backups_outlast_a_failing_bucket_and_a_restore_continues() {
    let (bucket, endpoint, _store) = start().await;
    let bucket = || bucket.lock().unwrap();
    let mut world = BackedUp::start().await;
    let dir = world.dir.path();
    let mut histories = Vec::new();
    for number in 2..14 {
        histories.push(History::write(&world.server, &world.alice, number, FILE).await);
    }
    bucket().objects.insert("rove/".to_owned(), Vec::new());
    let place = ["s3://shelf/rove", &endpoint, "--option=allow_http=true", "--option=skip_signature=true"];
    let init = [&["backup", "init", "--config", "rove.toml"][..], &place].concat();
    let temporary = ["AWS_ACCESS_KEY_ID", "AWS_SECRET_ACCESS_KEY", "AWS_SESSION_TOKEN"].map(|name| (name, "made-up"));
    let said = run_with(&world.home, &init, &temporary).succeeded().error;
    assert!(said.contains("is temporary") && said.contains("checksum_algorithm"), "{said}");
    bucket().outage = 40;
    at(&world.home, &["backup", "run"]).succeeded();
    world.server.kill();

    let listen = rove_tests::ports::reserve(2).to_string();
    let restore = [&["restore", "--key", "node/backup.key", "--dir", "new", "--listen", &listen][..], &place].concat();
    bucket().outage = 7;
    bucket().denied = Some(11);
    run(dir, &restore).failed_with(&["403", "run the same command again"]);
    run(dir, &["serve", "--init", "--config", "new/rove.toml"]).failed_with(&["is not finished"]);
    let objects = std::mem::take(&mut bucket().objects);
    *bucket() = Bucket { objects, torn: 10, ..Bucket::default() };
    assert!(run(dir, &restore).succeeded().error.contains("--option allow_http=true"), "the printed command is whole");
    let read = std::mem::take(&mut bucket().reads).into_keys();
    // Up to eight requests were in flight at the refusal.
    assert!(read.filter(|key| bucket().objects.get(key).is_some_and(|object| object.len() > FILE)).count() <= 8);
    let server = serve(&dir.join("new"));
    for history in histories {
        history.check(&server, &world.alice).await;
    }
}
