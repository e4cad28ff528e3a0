//! Previews of web pages.
//!
//! The sender fetches the page. A server would fetch whatever strangers name, and readers would
//! reveal their addresses to the site. The link may come from a stranger, too. So every request
//! goes to a public address, which is checked after the name is resolved and then used as it is.
//! A proxy gets that address too, so there is no preview if only the proxy can resolve the name.

use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use html5gum::{DefaultEmitter, StartTag, Token, Tokenizer};
use http::{HeaderMap, Request, header};
use rove_protocol::address::is_public;
use rove_protocol::limits;
use tokio::time::{Instant, timeout_at};
use url::{Position, Url};

use super::{Attachment, MediaDetails, blocking, picture};
use crate::address::authority;
use crate::net::{Http, Payload};
use crate::proxy::{Proxy, proxy_for};
use crate::{Error, ServerAddress, Trust};

/// The time for the page and its picture together. The user waits to see the preview.
const TIME: Duration = Duration::from_secs(5);
/// The most bytes that are read of a page or of a picture. A title comes much earlier.
const BYTES: usize = 1 << 20;
/// The most redirects: enough for a short link, a tracker, `www.` and a language.
const REDIRECTS: usize = 5;

/// Fetches the title, the summary and the picture of a web page, for
/// [`Conversation::send_files`](crate::Conversation::send_files). The site learns this device's
/// address, so an app should have a switch for it.
///
/// The call takes at most 5 s and reads at most 1 MiB of the page and of its picture. It uses only
/// `https` and public addresses, also after redirects, and sends no cookies.
///
/// # Errors
/// - [`Error::InvalidArgument`] for a link that is not allowed.
/// - [`Error::NotFound`] if the page cannot be loaded in time, or has no title.
pub async fn preview_page(url: &str) -> Result<Attachment, Error> {
    Fetcher { trust: Trust::System, is_allowed: is_public, proxy_for, time: TIME }.preview(url).await
}

struct Fetcher {
    trust: Trust,
    is_allowed: fn(IpAddr) -> bool,
    proxy_for: fn(&str) -> Option<Arc<Proxy>>,
    time: Duration,
}

fn not_allowed(rule: impl std::fmt::Display) -> Error {
    Error::InvalidArgument(format!("this link gets no preview: {rule}"))
}

fn not_found(reason: impl std::fmt::Display) -> Error {
    Error::NotFound(format!("a preview of the page ({reason})"))
}

fn text_of(headers: &HeaderMap, name: header::HeaderName) -> &str {
    headers.get(name).and_then(|value| value.to_str().ok()).unwrap_or_default()
}

impl Fetcher {
    async fn preview(&self, link: &str) -> Result<Attachment, Error> {
        let deadline = Instant::now() + self.time;
        let url = Url::parse(link).map_err(not_allowed)?;
        if url.as_str().len() > limits::LINK_URL {
            return Err(not_allowed("it is too long"));
        }
        let loaded = timeout_at(deadline, self.get(url.clone(), "text/html")).await;
        let (base, html) = loaded.map_err(|_| not_found("the site is too slow"))??;
        let head = blocking(move || Ok(Head::of(&html))).await?;
        if head.title.is_empty() {
            return Err(not_found("it has no title"));
        }
        let details = match base.join(&head.picture) {
            Ok(picture) if !head.picture.is_empty() => timeout_at(deadline, self.picture(picture)).await.ok().flatten(),
            _ => None,
        };
        Ok(Attachment::link(url.as_str(), &head.title, &head.description, details.unwrap_or_default()))
    }

    async fn picture(&self, url: Url) -> Option<MediaDetails> {
        let (_, bytes) = self.get(url, "image/").await.ok().filter(|(_, bytes)| bytes.len() < BYTES)?;
        blocking(move || picture::describe(&bytes)).await.ok()
    }

    /// Returns the URL after redirects, and the first bytes. Their type must start with `wanted`.
    async fn get(&self, mut url: Url, wanted: &str) -> Result<(Url, Vec<u8>), Error> {
        for _ in 0..=REDIRECTS {
            let mut http = self.connect(&url).await?;
            let request = Request::builder()
                .header(header::HOST, &url[Position::BeforeHost..Position::AfterPort])
                .header(header::USER_AGENT, "Rove (link preview)")
                .header(header::ACCEPT_ENCODING, "identity");
            let path = &url[Position::BeforePath..Position::AfterQuery];
            let answer = http.send(request, path, Payload::from(Bytes::new())).await.map_err(not_found)?;
            let (head, mut body) = answer.into_parts();
            if head.status.is_redirection() {
                url = url.join(text_of(&head.headers, header::LOCATION)).map_err(not_found)?;
                continue;
            }
            let content_type = text_of(&head.headers, header::CONTENT_TYPE).to_ascii_lowercase();
            if !head.status.is_success() || !content_type.starts_with(wanted) {
                return Err(not_found(format_args!(
                    "HTTP status {}, or another type of content",
                    head.status.as_u16()
                )));
            }
            let mut bytes = Vec::new();
            while bytes.len() < BYTES
                && let Some(chunk) = http.read(&mut body).await.map_err(not_found)?
            {
                bytes.extend_from_slice(&chunk[..chunk.len().min(BYTES - bytes.len())]);
            }
            return Ok((url, bytes));
        }
        Err(not_found("too many redirects"))
    }

    async fn connect(&self, url: &Url) -> Result<Http, Error> {
        if url.scheme() != "https" || !url.username().is_empty() || url.password().is_some() {
            return Err(not_allowed("it must begin with https:// and have no password"));
        }
        let host = url.host_str().unwrap_or_default().trim_matches(['[', ']']);
        let port = url.port().unwrap_or(443);
        let addresses: Vec<SocketAddr> = tokio::net::lookup_host((host, port)).await.map_err(not_found)?.collect();
        if !addresses.iter().all(|address| (self.is_allowed)(address.ip())) {
            return Err(not_allowed("it leads to an address that is not public"));
        }
        let site = ServerAddress { trust: self.trust.clone(), ..ServerAddress::pinned(host, port, Vec::new()) };
        Http::to_site(&site, addresses, (self.proxy_for)(&authority(host, port))).await.map_err(not_found)
    }
}

/// The description in the head of a page. Open Graph comes before plain HTML.
#[derive(Debug, Default, PartialEq, Eq)]
struct Head {
    title: String,
    description: String,
    picture: String,
}

/// Returns a text as one line without control characters.
fn one_line(bytes: &[u8]) -> String {
    let text = String::from_utf8_lossy(bytes);
    let words = text.split(|c: char| c.is_whitespace() || c.is_control()).filter(|word| !word.is_empty());
    words.collect::<Vec<_>>().join(" ")
}

impl Head {
    fn of(html: &[u8]) -> Self {
        let mut emitter = DefaultEmitter::default();
        // So that the text of scripts and titles does not count as tags.
        emitter.naively_switch_states(true);
        let mut head = Self::default();
        let mut is_in_title = false;
        for token in Tokenizer::new_with_emitter(html, emitter).flatten() {
            match token {
                Token::StartTag(tag) if tag.name.as_slice() == b"body" => break,
                Token::StartTag(tag) if tag.name.as_slice() == b"meta" => head.add(&tag),
                Token::StartTag(tag) => is_in_title = tag.name.as_slice() == b"title",
                Token::String(text) if is_in_title && head.title.is_empty() => head.title = one_line(&text),
                Token::EndTag(_) => is_in_title = false,
                _ => {}
            }
        }
        head
    }

    fn add(&mut self, meta: &StartTag<()>) {
        let attribute = |name: &str| meta.attributes.get(name.as_bytes()).map(|value| one_line(value));
        let name = attribute("property").or_else(|| attribute("name")).unwrap_or_default();
        let Some(content) = attribute("content").filter(|content| !content.is_empty()) else { return };
        match name.to_ascii_lowercase().as_str() {
            "og:title" => self.title = content,
            "og:description" => self.description = content,
            "description" if self.description.is_empty() => self.description = content,
            "og:image" if self.picture.is_empty() => self.picture = content,
            _ => {}
        }
    }
}

#[cfg(test)]
mod tests {
    use std::net::Ipv4Addr;

    use parking_lot::Mutex;
    use tokio::io::{AsyncBufReadExt as _, AsyncWriteExt as _, BufReader};
    use tokio::net::TcpListener;
    use tokio::task::JoinSet;
    use tokio_rustls::TlsAcceptor;

    use super::*;

    /// A site on 127.0.0.1, which is the only address that its fetcher takes for public.
    struct Site {
        port: u16,
        fetcher: Fetcher,
        requests: Arc<Mutex<Vec<String>>>,
        _task: JoinSet<()>,
    }

    fn answer(path: &str, port: u16) -> (String, Vec<u8>) {
        let page = |html: String| ("200 OK\r\ncontent-type: text/html; charset=utf-8".to_owned(), html.into_bytes());
        let moved = |to: &str| (format!("302 Found\r\nset-cookie: seen=1\r\nlocation: {to}"), Vec::new());
        let with_picture = |url: &str| page(format!("<title>Lake</title><meta property=og:image content='{url}'>"));
        match path {
            "/short" => moved("pages/lake?a=1#top"),
            "/pages/lake?a=1" => with_picture("lake.jpg"),
            "/pages/lake.jpg" => ("200 OK\r\ncontent-type: image/jpeg".to_owned(), picture::tests::photo(16, 8).into()),
            "/inner-picture" => with_picture(&format!("https://127.0.0.2:{port}/pages/lake.jpg")),
            "/inner" => moved(&format!("https://127.0.0.2:{port}/short")),
            "/plain" => moved(&format!("http://127.0.0.1:{port}/short")),
            "/loop" => moved("/loop"),
            "/long" => page(format!("<title>Early</title>{}<meta name=description content=late>", " ".repeat(BYTES))),
            _ => ("404 Not Found\r\ncontent-type: text/html".to_owned(), b"<title>Not found</title>".into()),
        }
    }

    impl Site {
        async fn start() -> Self {
            let certificate = rcgen::generate_simple_self_signed(vec!["127.0.0.1".to_owned()]).unwrap();
            let key = rustls::pki_types::PrivateKeyDer::try_from(certificate.signing_key.serialize_der()).unwrap();
            let trust = Trust::Pins(vec![rove_quic::spki_pin(certificate.cert.der()).unwrap()]);
            let tls = rustls::ServerConfig::builder_with_provider(rove_quic::provider());
            let tls = tls.with_safe_default_protocol_versions().unwrap().with_no_client_auth();
            let tls =
                TlsAcceptor::from(Arc::new(tls.with_single_cert(vec![certificate.cert.der().clone()], key).unwrap()));
            let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).await.unwrap();
            let port = listener.local_addr().unwrap().port();
            let requests = Arc::<Mutex<Vec<String>>>::default();
            let mut task = JoinSet::new();
            let seen = requests.clone();
            task.spawn(async move {
                loop {
                    let mut stream = BufReader::new(tls.accept(listener.accept().await.unwrap().0).await.unwrap());
                    let mut request = String::new();
                    while stream.read_line(&mut request).await.unwrap() > 2 {}
                    let (head, body) = answer(request.split(' ').nth(1).unwrap(), port);
                    seen.lock().push(request);
                    let head = format!("HTTP/1.1 {head}\r\ncontent-length: {}\r\n\r\n", body.len());
                    // The client does not read all of a long page.
                    _ = stream.write_all(&[head.into_bytes(), body].concat()).await;
                    _ = stream.shutdown().await;
                }
            });
            let fetcher =
                Fetcher { trust, is_allowed: |address| address == Ipv4Addr::LOCALHOST, proxy_for, time: 12 * TIME };
            Self { port, fetcher, requests, _task: task }
        }

        async fn preview(&self, path: &str) -> Result<Attachment, Error> {
            self.fetcher.preview(&format!("https://127.0.0.1:{}{path}", self.port)).await
        }
    }

    #[tokio::test]
    async fn a_preview_follows_redirects_without_cookies() {
        let site = Site::start().await;
        let link = site.preview("/short").await.unwrap();
        assert_eq!((link.name(), link.preview().map(|preview| preview.height)), ("Lake", Some(16)));
        let requests = site.requests.lock().clone();
        assert!(requests.len() == 3 && !requests.concat().contains("seen"), "{requests:?}");
    }

    #[tokio::test]
    async fn a_site_cannot_lead_to_a_private_address_or_to_plain_http() {
        let site = Site::start().await;
        for path in ["/inner", "/plain"] {
            assert!(matches!(site.preview(path).await, Err(Error::InvalidArgument(_))), "{path}");
        }
        assert_eq!(site.preview("/inner-picture").await.unwrap().preview(), None);
        for host in ["localhost", "127.0.0.1", "2130706433", "0x7f.1", "[::1]", "[::ffff:127.0.0.1]", "a:b@localhost"] {
            let refused = preview_page(&format!("https://{host}:{}/short", site.port)).await;
            assert!(matches!(refused, Err(Error::InvalidArgument(_))), "{host}: {refused:?}");
        }
        assert_eq!(site.requests.lock().len(), 3);
    }

    #[tokio::test]
    async fn a_proxy_is_asked_only_for_the_checked_address() {
        static PROXY: Mutex<Option<Arc<Proxy>>> = Mutex::new(None);
        let proxy = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).await.unwrap();
        let silent = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).await.unwrap();
        *PROXY.lock() = Some(Arc::new(proxy.local_addr().unwrap().to_string().parse().unwrap()));
        let port = silent.local_addr().unwrap().port();
        let link = format!("https://localhost:{port}");
        let trust = Trust::Pins(vec![[0; 32]]);
        let strict = Fetcher { trust, is_allowed: is_public, proxy_for: |_| PROXY.lock().clone(), time: 12 * TIME };
        assert!(matches!(strict.preview(&link).await, Err(Error::InvalidArgument(_))));
        let local = Fetcher { is_allowed: |address| address.is_loopback(), ..strict };
        let asked = async { BufReader::new(proxy.accept().await.unwrap().0).lines().next_line().await.unwrap() };
        tokio::select! {
            line = asked => assert_eq!(line, Some(format!("CONNECT 127.0.0.1:{port} HTTP/1.1"))),
            ended = local.preview(&link) => panic!("the proxy was not asked: {ended:?}"),
        }
    }

    #[tokio::test]
    async fn redirects_bytes_and_time_are_limited() {
        let site = Site::start().await;
        assert!(matches!(site.preview("/loop").await, Err(Error::NotFound(_))));
        assert_eq!(site.requests.lock().len(), REDIRECTS + 1);
        assert!(matches!(site.preview("/missing").await, Err(Error::NotFound(_))));
        let long = site.preview("/long").await.unwrap();
        assert_eq!((long.name(), long.description()), ("Early", ""));
        let silent = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).await.unwrap();
        let hasty = Fetcher { time: Duration::from_millis(10), ..site.fetcher };
        let error = hasty.preview(&format!("https://{}", silent.local_addr().unwrap())).await.unwrap_err();
        assert!(error.to_string().contains("too slow"), "{error}");
    }

    #[test]
    fn open_graph_comes_before_html_and_scripts_do_not_count() {
        let html = "<script>'<meta property=og:image content=no>'</script><TITLE>Fish &amp;\n \u{1b}chips</title>\
                    <meta property=og:description content='A meal'><meta name=description content=Other>\
                    <body><meta property=og:title content=late>";
        let head = Head::of(html.as_bytes());
        assert_eq!(head, Head { title: "Fish & chips".into(), description: "A meal".into(), picture: String::new() });
        assert_eq!(Head::of(b"<meta property=og:title content=\xFFa><title>b</title>").title, "\u{FFFD}a");
    }
}
