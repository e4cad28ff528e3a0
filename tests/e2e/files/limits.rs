//! The limits of files: sizes, the disk, places, and slow clients.

use futures::StreamExt as _;
use http::Method;
use rove_tests::people::logged_in;
use rove_tests::{answered, http3, until, within_timeout};

use super::client::VERSIONS;
use super::{Alone, File, Http};

const MIB: usize = 1 << 20;

async fn refused(alone: &Alone, limit: &str) -> u64 {
    http3::metric(&alone.server, &format!("rove_refused_total{{limit=\"{limit}\"}}")).await
}

#[tokio::test(flavor = "multi_thread")]
async fn rove_10_3_4_the_announced_limits_refuse_an_upload_at_its_start() {
    let mut alone = Alone::start("\n[media]\nmax_file_mib = 2\nunposted_mib = 3\naccount_mib = 3\n").await;
    let http = alone.http.clone();
    let group = alone.group;
    let limits = &http.get("/v1/discovery", &[]).await.json()["files"];
    let announced = ["file_bytes", "unposted_bytes", "stored_bytes"].map(|name| limits[name].as_u64().unwrap() >> 20);
    assert_eq!(announced, [2, 3, 3]);

    let begin = async |file: &File| http.piece(group, file, 0..1).await.outcome();
    assert_eq!(begin(&File::random(2 * MIB + 1)).await, "413 BodyTooLarge");
    let first = File::random(2 * MIB);
    let second = File::random(2 * MIB);
    assert_eq!(begin(&first).await, "204");
    assert_eq!(begin(&second).await, "413 LimitExceeded");
    let seq = http.share(&mut alone.session, group, &first).await;
    assert_eq!(begin(&second).await, "413 LimitExceeded");
    let other = alone.session.group(2, "Other", &[]).await;
    assert_eq!(http.forward((group, seq), other, &first).await.outcome(), "413 LimitExceeded");
    for (limit, count) in [("file_size", 1), ("unposted_files", 1), ("stored_files", 2)] {
        assert_eq!(refused(&alone, limit).await, count, "{limit}");
    }
    alone.session.delete(group, seq).await;
    until("the deletion freeing the space", async || begin(&second).await == "204").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn an_upload_that_holds_back_its_first_byte_does_not_escape_the_limit() {
    let alone = Alone::start("\n[media]\nunposted_mib = 1\n").await;
    let http = &alone.http;
    let group = alone.group;
    let late = File::random(MIB);
    let other = File::random(MIB);
    let path = late.upload_path(group);
    let length = MIB.to_string();
    let fields = [("upload-length", length.as_str())];
    let (sender, body) = futures::channel::mpsc::unbounded();
    let (answer, ()) = tokio::join!(http.send(Method::PUT, &path, &fields, body.boxed()), async {
        // These requests usually leave the first one the time to pass its checks.
        for _ in 0..5 {
            assert_eq!(http.progress(group, &other).await.status, 404);
        }
        http.upload_range(group, &other, 0..1).await;
        // The server may have refused the request already.
        let _ = sender.unbounded_send(late.bytes.slice(..1));
        drop(sender);
    });
    assert_ne!(answer.map(|answer| answer.status).ok(), Some(204));
    assert_eq!(http.progress(group, &late).await.status, 404);
}

#[tokio::test(flavor = "multi_thread")]
async fn rove_10_3_5_uploads_stop_long_before_posts_lack_space() {
    // The free space may change by a factor of three during the test.
    let space = nix::sys::statvfs::statvfs(&std::env::temp_dir()).unwrap();
    #[allow(clippy::useless_conversion, reason = "counts of blocks have 32 bits on macOS")]
    let reserve_mib = ((u64::from(space.blocks_available()) * space.fragment_size()) >> 20) / 3;
    if reserve_mib > 1 << 20 {
        return rove_tests::skipped("rove_10_3_5_uploads_stop_long_before_posts_lack_space", "the disk is too large");
    }
    let mut alone = Alone::start(&format!("\ndisk_reserve = {reserve_mib}\n")).await;
    let file = File::random(1_000);
    let refusal = answered("the refusal", async || {
        let answer = alone.http.try_call(Method::PUT, &file.upload_path(alone.group), &[], file.bytes.clone()).await;
        answer.ok().filter(|answer| answer.outcome() != "503 Unavailable")
    });
    let refusal = refusal.await;
    assert_eq!((refusal.outcome().as_str(), refusal.field("retry-after")), ("503 Busy", "60"));
    assert_eq!(refused(&alone, "media_disk").await, 1);
    alone.session.say(alone.group, "texts go on", &[]).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn rove_10_3_3_a_newer_request_takes_the_place_of_one_that_hangs() {
    let alone = Alone::start("\n[media]\nuploads_per_account = 1\n").await;
    let group = alone.group;
    for http in VERSIONS.map(|version| alone.http.over(version)) {
        let file = File::random(1_000);
        let other = File::random(1_000);
        let (_body, hanging) = http.hang(group, &file).await;
        let refused = http.try_call(Method::PUT, &other.upload_path(group), &[], other.bytes.clone()).await;
        assert_eq!(refused.unwrap().outcome(), "503 Busy");
        http.upload(group, &file).await;
        assert_eq!(hanging.await, Some(503));
        http.upload(group, &other).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn rove_10_5_4_running_transfers_end_when_their_device_is_revoked() {
    let mut alone = Alone::start("").await;
    // More than the buffers of a download.
    let group = alone.group;
    let large = File::random(16 * MIB);
    let path = large.download_path(group, alone.http.share(&mut alone.session, group, &large).await);
    let get = async |http: &Http| http.send(Method::GET, &path, &[], futures::stream::empty().boxed()).await.unwrap();
    let other_device = get(&alone.http).await;

    let token = logged_in(&alone.server, "alice").await.1;
    let mut running = Vec::new();
    for http in VERSIONS.map(|version| Http::new(&alone.server, &token).over(version)) {
        let file = File::random(1_000);
        running.push((get(&http).await, http.hang(group, &file).await, file));
    }
    assert_eq!(http3::call(&alone.server, Method::POST, "/v1/log-out", &token, None).await.0, 204);
    for (download, (body, upload), file) in running {
        assert_eq!(download.status, 200);
        assert!(within_timeout("the end of a download", download.whole()).await.is_err());
        // The server may have ended the request already.
        let _ = body.unbounded_send(file.bytes.slice(1..));
        assert_eq!(upload.await, Some(403));
        assert_ne!(alone.http.progress(group, &file).await.field("upload-complete"), "?1");
    }
    assert!(other_device.whole().await.unwrap().body == large.bytes);
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "waits for the real time limit of 30 s"]
async fn slow_uploads_and_unread_downloads_lose_their_places() {
    let mut alone = Alone::start("\n[media]\ndownloads_per_account = 3\n").await;
    let group = alone.group;
    let large = File::random(16 * MIB);
    let seq = alone.http.share(&mut alone.session, group, &large).await;
    let path = large.download_path(group, seq);
    let mut slow = Vec::new();
    for http in VERSIONS.map(|version| alone.http.over(version)) {
        let unread = http.send(Method::GET, &path, &[], futures::stream::empty().boxed()).await.unwrap();
        slow.push((unread, http.hang(group, &File::random(1_000)).await));
    }
    // All three places must become free.
    let mut later = Vec::new();
    while later.len() < 3 {
        let download = alone.http.send(Method::GET, &path, &[], futures::stream::empty().boxed());
        later.extend(download.await.ok().filter(|download| download.status == 200));
        assert!(refused(&alone, "transfers_per_account").await < 6, "the places are taken for a minute");
    }
    assert!(refused(&alone, "transfers_per_account").await > 0);
    for (download, (_body, upload)) in slow {
        assert_eq!(upload.await, Some(408));
        assert!(download.whole().await.is_err());
    }
    assert_eq!(refused(&alone, "slow_uploads").await, 3);
}
