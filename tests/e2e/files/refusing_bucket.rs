//! An object store that refuses some requests. The server here has only the core of the S3 API,
//! like the stores without `POST /?delete`.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};

use rove_tests::http3::metric;
use rove_tests::{http1, until};
use tokio::io::AsyncWriteExt as _;
use tokio::net::{TcpListener, TcpStream};
use tokio::task::JoinSet;

use super::{Alone, File};

#[derive(Default)]
struct Bucket {
    /// The size of each object, by its hash.
    objects: BTreeMap<String, usize>,
    /// Requests whose method or hash is in this list are refused.
    refused: Vec<String>,
}

impl Bucket {
    /// Returns the status and the `Content-Length` of the answer.
    fn answer(&mut self, method: &str, hash: &str, length: usize) -> (u16, usize) {
        match method {
            _ if self.refused.iter().any(|refused| refused == method || refused == hash) => (403, 0),
            "HEAD" => self.objects.get(hash).map_or((404, 0), |size| (200, *size)),
            "PUT" => {
                self.objects.insert(hash.to_owned(), length);
                (200, 0)
            }
            "DELETE" => {
                self.objects.remove(hash);
                (204, 0)
            }
            _ => (501, 0),
        }
    }
}

async fn serve(bucket: Arc<Mutex<Bucket>>, mut stream: TcpStream) -> Option<()> {
    let http1::Request { method, target, body, .. } = http1::read(&mut stream).await?;
    let (status, length) = bucket.lock().unwrap().answer(&method, target.rsplit('/').next()?, body.len());
    stream.write_all(&http1::head(status, length, "etag: \"1\"")).await.ok()
}

#[tokio::test(flavor = "multi_thread")]
async fn refused_requests_to_the_bucket_do_not_stop_the_other_work() {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let bucket = Arc::new(Mutex::new(Bucket::default()));
    let tables = format!(
        "\n[media]\nkeep_local_mib = 1\nkeep_local_s = 1\n[media.bucket]\nurl = \"s3://one/chat\"\n\
         options = {{ endpoint = \"http://{}\", allow_http = \"true\", skip_signature = \"true\" }}\n",
        listener.local_addr().unwrap()
    );
    let mut store = JoinSet::new();
    let served = bucket.clone();
    store.spawn(async move {
        let mut connections = JoinSet::new();
        while let Ok((stream, _)) = listener.accept().await {
            connections.spawn(serve(served.clone(), stream));
        }
    });
    let Alone { server, session, group, http, .. } = &mut Alone::start(&tables).await;
    let has = |file: &File| bucket.lock().unwrap().objects.contains_key(&file.sha256.to_string());
    let folder = server.dir().join(format!("data/media/files/{:03x}/{group}", group.shard().0));

    let mut posted = Vec::new();
    for file in (0..21).map(|_| File::random(100)) {
        posted.push((http.share(session, *group, &file).await, file));
    }
    until("the files being in the bucket", async || posted.iter().all(|(_, file)| has(file))).await;
    let (seq, first) = posted.pop().unwrap();
    session.delete(*group, seq).await;
    until("the deletion of an object", async || !has(&first)).await;

    // The node may not delete any object, and may not write one of them.
    let refused = File::random(100);
    let later = File::random((1 << 20) + 1);
    bucket.lock().unwrap().refused = vec!["DELETE".to_owned(), refused.sha256.to_string()];
    for (seq, _) in &posted {
        session.delete(*group, *seq).await;
    }
    http.share(session, *group, &refused).await;
    until("the alarm", async || metric(server, "rove_media_bucket_failing").await == 1).await;
    http.share(session, *group, &later).await;
    let is_on_disk = |file: &File| folder.join(file.sha256.to_string()).exists();
    until("a later file moving to the bucket", async || has(&later) && !is_on_disk(&later)).await;
    assert!(is_on_disk(&refused));
    assert_eq!(metric(server, "rove_media_bucket_failing").await, 1);

    bucket.lock().unwrap().refused.clear();
    until("the refused work", async || has(&refused) && !posted.iter().any(|(_, file)| has(file))).await;
    until("the end of the alarm", async || metric(server, "rove_media_bucket_failing").await == 0).await;
}
