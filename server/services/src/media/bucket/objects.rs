//! The client of one object store: S3, Google Cloud Storage or Azure.
//!
//! A file is the object `<prefix>/<conversation>/<sha256>`.

use std::ops::Range;
use std::str::FromStr;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use futures::stream::BoxStream;
use futures::{Stream, StreamExt as _, TryStreamExt as _};
use object_store::aws::AmazonS3Builder;
use object_store::azure::MicrosoftAzureBuilder;
use object_store::gcp::GoogleCloudStorageBuilder;
use object_store::path::Path;
use object_store::{
    ClientConfigKey, ClientOptions, GetOptions, MultipartUpload, ObjectStore, ObjectStoreExt as _, PutPayload,
    RetryConfig,
};
use rove_protocol::file::{FileHash, FileRef};
use rove_protocol::ids::ConversationId;

use super::route::Routes;
use crate::config::{BucketSection, without_passwords};
use crate::media::disk::Hasher;

/// Bytes of a file that are in memory while it is sent. S3 needs parts of at least 5 MiB, and
/// allows 10,000 of them: 80 GiB.
const PART: usize = 8 << 20;
/// Repeats of a request. Few, because a download waits for them, and all other work is tried again
/// later.
const RETRIES: usize = 2;
const RETRY_WITHIN: Duration = Duration::from_secs(10);
/// The time limit of a request without a body. A download may wait for it.
const REQUEST_WITHIN: Duration = Duration::from_secs(30);
/// The time limit of a write. With 10 minutes, four parts at once need 0.45 Mbit/s.
const WRITE_WITHIN: Duration = Duration::from_secs(600);

#[derive(Debug, thiserror::Error)]
pub(in crate::media) enum ObjectError {
    #[error("the object store does not have the file")]
    NotFound,
    #[error("the bucket does not exist: create it, or correct media.bucket.url")]
    NoBucket,
    #[error("the local file is damaged or cannot be read")]
    Source,
    #[error(transparent)]
    Store(object_store::Error),
}

impl From<object_store::Error> for ObjectError {
    fn from(error: object_store::Error) -> Self {
        match error {
            object_store::Error::NotFound { .. } => Self::NotFound,
            other => Self::Store(other),
        }
    }
}

#[derive(Debug, Clone)]
pub(in crate::media) struct Objects {
    store: Arc<dyn ObjectStore>,
    /// The same store, with the time limit for writes.
    writer: Arc<dyn ObjectStore>,
    prefix: Path,
}

/// Builds a client from the usual environment variables of its kind, and then from the options.
/// Both may replace the time limit `$within`.
macro_rules! build {
    ($builder:expr, $section:expr, $within:expr) => {{
        let retry = RetryConfig { max_retries: RETRIES, retry_timeout: RETRY_WITHIN, ..RetryConfig::default() };
        let mut builder = $builder.with_url(&$section.url).with_retry(retry).with_http_connector(Routes);
        let timeout = option("timeout")?;
        if builder.get_config_value(&timeout) == ClientOptions::new().get_config_value(&ClientConfigKey::Timeout) {
            builder = builder.with_config(timeout, format!("{}ms", $within.as_millis()));
        }
        for (key, value) in $section.all_options()? {
            builder = builder.with_config(option(&key)?, value);
        }
        let value = |key| builder.get_config_value(&option(key).ok()?);
        check_endpoint(value("endpoint").as_deref(), value("allow_http").as_deref())?;
        Arc::new(builder.build().map_err(|error| without_passwords(&error.to_string()))?)
    }};
}

fn option<K: FromStr>(key: &str) -> Result<K, String> {
    key.parse().map_err(|_| format!("the option `{key}` is unknown; docs/operating/files.md lists the usual ones"))
}

/// `object_store` accepts any endpoint. It then panics, or fails each request without a reason.
fn check_endpoint(endpoint: Option<&str>, allow_http: Option<&str>) -> Result<(), &'static str> {
    let Some(endpoint) = endpoint else { return Ok(()) };
    match (endpoint.parse::<http::Uri>().unwrap_or_default().scheme_str(), allow_http) {
        (Some("http"), Some("false")) => Err("an endpoint with http:// needs the option allow_http = \"true\""),
        (Some("http" | "https"), _) => Ok(()),
        _ => Err("the option `endpoint` must be an address such as https://s3.example"),
    }
}

/// Converts the error of a write. There, "not found" means the bucket and not the object.
fn write_error(error: object_store::Error) -> ObjectError {
    match error {
        object_store::Error::NotFound { .. } => ObjectError::NoBucket,
        other => ObjectError::Store(other),
    }
}

/// Returns the client of a bucket and the prefix in it, for objects that are not files. All its
/// requests have the time limit for writes.
pub fn connect(section: &BucketSection) -> Result<(Arc<dyn ObjectStore>, Path), String> {
    Objects::open(section).map(|objects| (objects.writer, objects.prefix))
}

/// Creates a client whose requests end after `within`.
fn client(section: &BucketSection, within: Duration) -> Result<Arc<dyn ObjectStore>, String> {
    // reqwest uses the provider of the process. An error means that it is installed already.
    let _ = rustls::crypto::ring::default_provider().install_default();
    Ok(match section.url.split_once("://").unwrap_or_default().0 {
        // By default, even one object is deleted with `POST /?delete`, which some stores lack.
        "s3" => build!(AmazonS3Builder::from_env().with_disable_bulk_delete(true), section, within),
        "gs" => build!(GoogleCloudStorageBuilder::from_env(), section, within),
        "az" => build!(MicrosoftAzureBuilder::from_env(), section, within),
        _ => return Err("use s3://BUCKET/PREFIX, gs://BUCKET/PREFIX or az://CONTAINER/PREFIX".to_owned()),
    })
}

impl Objects {
    /// Creates the client, without a request. The error is advice for the operator.
    pub(in crate::media) fn open(section: &BucketSection) -> Result<Self, String> {
        let store = client(section, REQUEST_WITHIN)?;
        let writer = client(section, WRITE_WITHIN)?;
        let (_, rest) = section.url.split_once("://").unwrap_or_default();
        let prefix = rest.split_once('/').map_or("", |(_, prefix)| prefix);
        Ok(Self { store, writer, prefix: Path::parse(prefix).map_err(|error| error.to_string())? })
    }

    fn path(&self, conversation: ConversationId, sha256: FileHash) -> Path {
        self.prefix.clone().join(conversation.to_string()).join(sha256.to_string())
    }

    /// Returns whether the store has the whole file.
    pub(in crate::media) async fn has(&self, conversation: ConversationId, file: FileRef) -> Result<bool, ObjectError> {
        match self.store.head(&self.path(conversation, file.sha256)).await {
            Ok(object) => Ok(object.size == file.size),
            Err(object_store::Error::NotFound { .. }) => Ok(false),
            Err(error) => Err(error.into()),
        }
    }

    /// Writes a file. The object appears only if `source` has the file's hash: the nodes delete
    /// their copies when they see it.
    pub(super) async fn put<E>(
        &self,
        conversation: ConversationId,
        file: FileRef,
        source: impl Stream<Item = Result<Bytes, E>> + Unpin,
    ) -> Result<(), ObjectError> {
        let path = self.path(conversation, file.sha256);
        let mut parts = Parts { source, file, hasher: Hasher::default(), rest: Bytes::new() };
        if file.size < PART as u64 {
            let whole = parts.next().await?;
            parts.verify()?;
            self.writer.put(&path, whole).await.map_err(write_error)?;
            return Ok(());
        }
        let mut upload = self.writer.put_multipart(&path).await.map_err(write_error)?;
        let sent = parts.send(&mut *upload).await;
        if sent.is_err() {
            // If this fails too, the bucket's rule for incomplete uploads removes the parts.
            let _ = upload.abort().await;
        }
        sent
    }

    pub(in crate::media) async fn read(
        &self,
        conversation: ConversationId,
        sha256: FileHash,
        range: Range<u64>,
    ) -> Result<BoxStream<'static, Result<Bytes, ObjectError>>, ObjectError> {
        let options = GetOptions { range: Some(range.into()), ..GetOptions::default() };
        let answer = self.store.get_opts(&self.path(conversation, sha256), options).await?;
        Ok(answer.into_stream().err_into().boxed())
    }

    pub(super) async fn delete(&self, conversation: ConversationId, sha256: FileHash) -> Result<(), ObjectError> {
        match self.store.delete(&self.path(conversation, sha256)).await {
            Ok(()) | Err(object_store::Error::NotFound { .. }) => Ok(()),
            Err(error) => Err(error.into()),
        }
    }
}

/// Cuts a file into parts of equal length, as some stores demand, and hashes it.
struct Parts<S> {
    source: S,
    file: FileRef,
    hasher: Hasher,
    /// The end of a chunk that did not fit into the last part.
    rest: Bytes,
}

impl<E, S: Stream<Item = Result<Bytes, E>> + Unpin> Parts<S> {
    /// Returns the next part. It is empty at the end of the file.
    async fn next(&mut self) -> Result<PutPayload, ObjectError> {
        let mut chunks = Vec::new();
        let mut length = 0;
        while length < PART {
            if self.rest.is_empty() {
                let Some(chunk) = self.source.next().await else { break };
                self.rest = chunk.map_err(|_| ObjectError::Source)?;
            }
            let chunk = self.rest.split_to(self.rest.len().min(PART - length));
            self.hasher.update(&chunk);
            length += chunk.len();
            chunks.push(chunk);
        }
        Ok(chunks.into_iter().collect())
    }

    fn verify(self) -> Result<(), ObjectError> {
        if self.hasher.finish() == self.file.sha256 { Ok(()) } else { Err(ObjectError::Source) }
    }

    async fn send(mut self, upload: &mut dyn MultipartUpload) -> Result<(), ObjectError> {
        loop {
            let part = self.next().await?;
            if part.content_length() == 0 {
                self.verify()?;
                upload.complete().await?;
                return Ok(());
            }
            upload.put_part(part).await?;
        }
    }
}

#[cfg(test)]
mod tests {
    use object_store::memory::InMemory;
    use ring::digest;

    use super::*;

    const CONVERSATION: ConversationId = ConversationId([7; 16]);

    fn objects() -> Objects {
        let store = Arc::new(InMemory::new());
        Objects { store: store.clone(), writer: store, prefix: "chat/files".into() }
    }

    fn file(length: usize) -> (FileRef, Bytes) {
        let bytes: Bytes = (0..=250).collect::<Vec<u8>>().repeat(length / 251 + 1)[..length].to_vec().into();
        let sha256 = FileHash(digest::digest(&digest::SHA256, &bytes).as_ref().try_into().unwrap());
        (FileRef { sha256, size: length as u64 }, bytes)
    }

    fn chunks(bytes: &Bytes) -> impl Stream<Item = Result<Bytes, ()>> + Unpin {
        futures::stream::iter(bytes.chunks(100_003).map(|chunk| Ok(bytes.slice_ref(chunk))))
    }

    #[tokio::test]
    async fn a_file_of_one_or_several_parts_is_stored_whole() {
        for length in [16, PART, PART + 1] {
            let objects = objects();
            let (file, bytes) = file(length);
            objects.put(CONVERSATION, file, chunks(&bytes)).await.unwrap();
            let read: Vec<Bytes> =
                objects.read(CONVERSATION, file.sha256, 3..file.size).await.unwrap().try_collect().await.unwrap();
            assert!(read.concat() == bytes[3..]);
        }
    }

    #[tokio::test]
    async fn a_damaged_file_never_becomes_an_object() {
        for length in [16, PART + 1] {
            let objects = objects();
            let (file, bytes) = file(length);
            let mut damaged = bytes.to_vec();
            damaged[5] ^= 1;
            let put = objects.put(CONVERSATION, file, chunks(&damaged.into())).await;
            assert!(matches!(put, Err(ObjectError::Source)), "{put:?}");
            assert!(!objects.has(CONVERSATION, file).await.unwrap());
        }
    }

    #[tokio::test]
    async fn a_write_may_take_longer_than_other_requests() {
        let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
        let endpoint = format!("http://{}", listener.local_addr().unwrap());
        let options = [("endpoint", &*endpoint), ("allow_http", "true"), ("skip_signature", "true")];
        let options = options.map(|(key, value)| (key.to_owned(), value.to_owned())).into();
        let section = BucketSection { url: "s3://bucket".to_owned(), options, ..BucketSection::default() };
        let store = client(&section, Duration::from_millis(100)).unwrap();
        let objects = Objects { store, ..Objects::open(&section).unwrap() };

        // The server answers nothing until a question has timed out twice, with all its repeats.
        let (release, released) = tokio::sync::watch::channel(false);
        let answer = move |_: Bytes| async move {
            released.clone().wait_for(|released| *released).await.unwrap();
            [("etag", "1")]
        };
        let server = axum::serve(listener, axum::Router::new().fallback(answer)).into_future();
        let _server = tokio_util::task::AbortOnDropHandle::new(tokio::spawn(server));
        let (file, bytes) = file(16);
        let (put, ()) = tokio::join!(objects.put(CONVERSATION, file, chunks(&bytes)), async {
            for _ in 0..2 {
                assert!(objects.has(CONVERSATION, file).await.is_err());
            }
            release.send_replace(true);
        });
        put.unwrap();
    }

    #[test]
    fn a_wrong_address_or_option_is_named() {
        let open = |url: &str, key: &str| {
            let options = [(key.to_owned(), "x".to_owned())].into();
            Objects::open(&BucketSection { url: url.to_owned(), options, ..BucketSection::default() })
                .map(|objects| objects.prefix.to_string())
        };
        assert_eq!(open("s3://bucket/chat/files/", "region").unwrap(), "chat/files");
        assert!(open("ftp://bucket", "region").unwrap_err().contains("s3://"));
        assert!(open("s3://bucket", "regoin").unwrap_err().contains("`regoin`"));
    }

    #[test]
    fn an_endpoint_that_cannot_work_is_refused_at_the_start() {
        let open = |endpoint: &str, allow_http: &str| {
            let options = [("endpoint", endpoint), ("allow_http", allow_http)];
            let options = options.map(|(key, value)| (key.to_owned(), value.to_owned())).into();
            Objects::open(&BucketSection { url: "s3://bucket".to_owned(), options, ..BucketSection::default() })
        };
        assert!(open("https://s3.example", "false").is_ok() && open("http://127.0.0.1:9000", "true").is_ok());
        assert!(open("http://127.0.0.1:9000", "false").unwrap_err().contains("allow_http"));
        for endpoint in ["127.0.0.1:9000", "s3.example", "https://s3 .example"] {
            assert!(open(endpoint, "true").unwrap_err().contains("`endpoint`"), "{endpoint}");
        }
    }
}
