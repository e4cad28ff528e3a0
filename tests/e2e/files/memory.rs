//! The memory of a node does not depend on the size of the files that it transfers.

use std::time::{Duration, Instant};

use bytes::Bytes;
use futures::future::join_all;
use futures::{StreamExt as _, TryStreamExt as _};
use http::Method;
use ring::digest::{Context, SHA256};
use rove_protocol::file::{FileHash, FileRef};
use rove_protocol::ids::ConversationId;
use rove_tests::Server;

use super::client::{Streamed, VERSIONS};
use super::{Alone, File, Http, files_post};

const MIB: u64 = 1 << 20;

/// Sizes are in MiB. A file repeats one random MiB.
struct Load {
    /// The number of uploads, and of downloads.
    transfers: usize,
    size: usize,
    /// Where all uploads stop, and all downloads but `whole` ones.
    stop: usize,
    whole: usize,
}

/// Returns the memory of the server in MiB, without mapped files.
fn memory(server: &Server) -> u64 {
    let status = std::fs::read_to_string(format!("/proc/{}/status", server.pid())).unwrap();
    let line = status.lines().find_map(|line| line.strip_prefix("RssAnon:")).unwrap();
    line.trim().trim_end_matches(" kB").parse::<u64>().unwrap() >> 10
}

/// Sends the first `mib` of a file in one request.
async fn upload(http: &Http, group: ConversationId, file: FileRef, block: &Bytes, mib: usize) {
    let path = format!("/v1/uploads/{group}/{}", file.sha256);
    let length = file.size.to_string();
    let body = futures::stream::repeat(block.clone()).take(mib).boxed();
    let answer =
        http.send(Method::PUT, &path, &[("upload-length", &length)], body).await.unwrap().whole().await.unwrap();
    assert_eq!(answer.offset(), Some(mib << 20), "{}", answer.json());
}

/// Reads at least the first `mib` of a file, and compares them.
async fn read(download: &mut Streamed, block: &Bytes, mib: usize) {
    let twice = [&block[..], block].concat();
    let mut offset = 0;
    while offset < mib << 20 {
        let part = download.body.try_next().await.unwrap().expect("more bytes");
        assert!(twice[offset % block.len()..].starts_with(&part), "other bytes at {offset}");
        offset += part.len();
    }
}

async fn memory_stays_flat(Load { transfers, size, stop, whole }: Load) {
    let places = format!("uploads_per_account = {transfers}\ndownloads_per_account = {transfers}");
    let mut alone = Alone::start(&format!("\n[media]\n{places}\nunposted_mib = 200000\naccount_mib = 200000\n")).await;
    let group = alone.group;
    let block = File::random(1 << 20).bytes;
    let began = Instant::now();
    let mut hash = Context::new(&SHA256);
    (0..size).for_each(|_| hash.update(&block));
    let file = FileRef { sha256: FileHash(hash.finish().as_ref().try_into().unwrap()), size: size as u64 * MIB };
    let clients: Vec<_> = VERSIONS.iter().cycle().take(transfers).map(|version| alone.http.over(*version)).collect();

    let work = async {
        upload(&alone.http, group, file, &block, size).await;
        let seq = alone.session.try_post(group, files_post(&[file])).await.unwrap();
        let path = format!("/v1/files/{group}/{}/{}", seq.0, file.sha256);
        let uploads = clients.iter().map(|http| {
            let unfinished = FileRef { sha256: File::random(32).sha256, ..file };
            upload(http, group, unfinished, &block, stop)
        });
        let downloads = clients.iter().enumerate().map(async |(number, http)| {
            let mut download = http.send(Method::GET, &path, &[], futures::stream::empty().boxed()).await.unwrap();
            assert_eq!(download.status, 200);
            read(&mut download, &block, if number < whole { size } else { stop }).await;
            // The others stay open and unread.
            download
        });
        tokio::join!(join_all(uploads), join_all(downloads))
    };
    let mut samples = vec![memory(&alone.server)];
    let sampling = async {
        loop {
            tokio::time::sleep(Duration::from_millis(20)).await;
            samples.push(memory(&alone.server));
        }
    };
    tokio::select! {
        _ = work => {}
        () = sampling => {}
    }
    let before = samples[0];
    let peak = *samples.iter().max().unwrap();
    let course: Vec<_> = samples.chunks(samples.len().div_ceil(20)).filter_map(|part| part.iter().max()).collect();
    eprintln!("memory in MiB during {:?}: {before} before, then {course:?}", began.elapsed());
    // An upload and a download together need about 2 MiB. The rest is for caches and the allocator.
    assert!(peak - before < 48 + 3 * transfers as u64, "{before} MiB grew to {peak} MiB");
}

#[tokio::test(flavor = "multi_thread")]
#[cfg_attr(not(target_os = "linux"), ignore = "reads /proc")]
async fn memory_stays_flat_during_uploads_and_downloads() {
    memory_stays_flat(Load { transfers: 6, size: 96, stop: 2, whole: 1 }).await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "transfers 5 GiB, and writes 2 GiB"]
async fn memory_stays_flat_during_200_transfers_of_a_gigabyte() {
    memory_stays_flat(Load { transfers: 100, size: 1_024, stop: 10, whole: 2 }).await;
}
