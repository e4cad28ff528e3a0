//! Uploads and downloads on one node, also with hostile sizes, offsets and ranges.

use bytes::Bytes;
use futures::StreamExt as _;
use http::Method;

use super::client::VERSIONS;
use super::{Alone, File, files_post};

#[tokio::test(flavor = "multi_thread")]
async fn rove_10_3_1_an_upload_continues_over_every_version_of_http() {
    let mut alone = Alone::start("").await;
    let group = alone.group;
    for version in VERSIONS {
        // More than all windows.
        let http = alone.http.over(version);
        let file = File::random(1_500_000);
        assert_eq!(http.progress(group, &file).await.status, 404);
        let first = http.piece(group, &file, 0..100).await;
        assert_eq!((first.status, first.offset(), first.field("upload-complete")), (204, Some(100), "?0"));
        let known = http.progress(group, &file).await;
        assert_eq!((known.status, known.offset(), known.field("upload-length")), (204, Some(100), "1500000"));

        // The rest comes in small frames, and with neither of the two lengths.
        let parts: Vec<_> = file.bytes[100..].chunks(1_000).map(Bytes::copy_from_slice).collect();
        let path = file.upload_path(group);
        let parts = futures::stream::iter(parts).boxed();
        let last = http.send(Method::PATCH, &path, &[("upload-offset", "100")], parts).await.unwrap();
        let last = last.whole().await.unwrap();
        assert_eq!((last.status, last.offset(), last.field("upload-complete")), (201, Some(1_500_000), "?1"));
        assert_eq!(http.piece(group, &file, 0..100).await.status, 201, "a repeat");

        let seq = alone.session.try_post(group, files_post(&[file.reference()])).await.unwrap();
        assert!(http.download(group, seq, &file).await.body == file.bytes, "{version:?}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn rove_10_3_2_wrong_offsets_sizes_and_hashes_store_nothing() {
    let alone = Alone::start("").await;
    let group = alone.group;
    for version in VERSIONS {
        let http = alone.http.over(version);
        let file = File::random(1_000);
        let path = file.upload_path(group);
        assert_eq!(http.piece(group, &file, 500..600).await.offset(), Some(0), "the upload is unknown");
        http.upload_range(group, &file, 0..400).await;
        for range in [0..100, 399..500, 401..500, 1_000..1_000] {
            let answer = http.piece(group, &file, range.clone()).await;
            assert_eq!((answer.outcome().as_str(), answer.offset()), ("409 InvalidArgument", Some(400)), "{range:?}");
        }
        let most = u64::MAX.to_string();
        for (method, offset, length, expected) in [
            (Method::PUT, "0", most.as_str(), "413 BodyTooLarge"),
            (Method::PUT, "0", "2147483649", "413 BodyTooLarge"),
            (Method::PUT, "0", "-1", "400 InvalidArgument"),
            (Method::PATCH, "400", "450", "400 InvalidArgument"),
            (Method::PATCH, most.as_str(), "1000", "400 InvalidArgument"),
            (Method::PATCH, "4e2", "1000", "400 InvalidArgument"),
        ] {
            let fields = [("upload-offset", offset), ("upload-length", length)];
            let answer = http.call(method, &path, &fields, file.bytes.slice(400..500)).await;
            assert_eq!(answer.outcome(), expected, "{fields:?}");
        }
        assert_eq!(http.progress(group, &file).await.offset(), Some(400));

        let damaged = File { bytes: File::random(1_000).bytes, ..file.clone() };
        assert_eq!(http.piece(group, &damaged, 400..1_000).await.outcome(), "422 InvalidArgument");
        assert_eq!(http.progress(group, &file).await.status, 404);

        let longer = futures::stream::iter([file.bytes.slice(..900), file.bytes.clone()]).boxed();
        let answer = http.send(Method::PUT, &path, &[("upload-length", "1000")], longer).await.unwrap();
        assert_eq!(answer.status, 413, "{version:?}");
        assert_eq!(http.call(Method::DELETE, &path, &[], Bytes::new()).await.status, 204);
        assert_eq!(http.progress(group, &file).await.status, 404);
    }
    for name in ["..%2f..%2frove.toml", "%00", "abc", &"f".repeat(65)] {
        let answer = alone.http.call(Method::PUT, &format!("/v1/uploads/{group}/{name}"), &[], "x".into()).await;
        assert_eq!(answer.outcome(), "400 InvalidArgument", "{name}");
        assert_eq!(alone.http.get(&format!("/v1/files/{group}/1/{name}"), &[]).await.status, 400, "{name}");
    }
    assert!(!alone.server.log().contains("ERROR"), "{}", alone.server.log());
}

#[tokio::test(flavor = "multi_thread")]
async fn rove_10_5_2_a_file_has_ranges_and_no_browser_runs_it() {
    let mut alone = Alone::start("").await;
    let file = File::of([&b"<script>alert(1)</script>"[..], &File::random(599_975).bytes].concat());
    let seq = alone.http.share(&mut alone.session, alone.group, &file).await;
    let path = file.download_path(alone.group, seq);
    let tag = format!("\"{}\"", file.sha256);
    for http in VERSIONS.map(|version| alone.http.over(version)) {
        for (method, length) in [(Method::GET, 600_000), (Method::HEAD, 0)] {
            let answer = http.call(method, &path, &[], Bytes::new()).await;
            assert_eq!((answer.status, answer.body.len()), (200, length));
            for (name, value) in [
                ("content-length", "600000"),
                ("content-type", "application/octet-stream"),
                ("content-disposition", "attachment"),
                ("content-security-policy", "default-src 'none'; sandbox"),
                ("x-content-type-options", "nosniff"),
                ("cache-control", "private, max-age=31536000, immutable"),
                ("etag", &tag),
            ] {
                assert_eq!(answer.field(name), value);
            }
        }
        for (range, first, last) in [("0-0", 0, 0), ("7-300000", 7, 300_000), ("-9", 599_991, 599_999)] {
            let answer = http.get(&path, &[("range", &format!("bytes={range}")), ("if-range", &tag)]).await;
            assert_eq!((answer.status, answer.field("content-range")), (206, &*format!("bytes {first}-{last}/600000")));
            assert!(answer.body == file.bytes[first..=last], "{range}");
        }
        let outside = http.get(&path, &[("range", "bytes=600000-")]).await;
        assert_eq!((outside.status, outside.field("content-range")), (416, "bytes */600000"));
        let often = format!("bytes={}0-", "0-,".repeat(1_000));
        for ignored in [[("range", &*often), ("if-range", &tag)], [("range", "bytes=0-0"), ("if-range", "\"other\"")]] {
            assert_eq!(http.get(&path, &ignored).await.body.len(), 600_000);
        }
        assert_eq!(http.get(&path, &[("if-none-match", &tag)]).await.status, 304);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn rove_10_6_1_an_avatar_is_a_small_jpeg_until_it_is_replaced() {
    const OWN: &str = "/v1/account/avatar";
    let alone = Alone::start("").await;
    let jpeg = |size: usize| Bytes::from([&[0xff, 0xd8, 0xff], &*File::random(size - 3).bytes].concat());
    let mut paths = Vec::new();
    for http in VERSIONS.map(|version| alone.http.over(version)) {
        let picture = jpeg(128 * 1_024);
        let id = http.call(Method::PUT, OWN, &[], picture.clone()).await.json()["avatar"].clone();
        assert_eq!(id, File::of(picture.clone()).sha256.to_string()[..16]);

        let svg = Bytes::from_static(b"<svg onload='alert(1)'/>");
        assert_eq!(http.call(Method::PUT, OWN, &[], svg).await.outcome(), "400 InvalidArgument");
        let undeclared = futures::stream::iter([picture.clone(), jpeg(4)]).boxed();
        assert_eq!(http.send(Method::PUT, OWN, &[], undeclared).await.unwrap().status, 413);

        let path = format!("/v1/avatars/{}/{}", alone.alice.account().0, id.as_str().unwrap());
        let answer = http.get(&path, &[]).await;
        assert_eq!((answer.field("content-type"), answer.field("x-content-type-options")), ("image/jpeg", "nosniff"));
        assert!(answer.body == picture);
        paths.push(path);
    }
    assert_eq!(alone.http.get(&paths[0], &[]).await.outcome(), "404 NotFound");
    assert_eq!(alone.http.call(Method::DELETE, OWN, &[], Bytes::new()).await.status, 204);
    assert_eq!(alone.http.get(&paths[2], &[]).await.outcome(), "404 NotFound");
}
