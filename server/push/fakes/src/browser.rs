//! A push service for real browsers, with the protocol of Mozilla's autopush, and a web site whose
//! pages subscribe to it.
//!
//! Browser and site use one port on loopback without TLS, because browsers treat `http://localhost`
//! as secure. Application servers post to another port, over TLS.

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use futures::{SinkExt as _, StreamExt as _};
use parking_lot::Mutex;
use serde_json::{Value, json};
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _, BufReader};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::mpsc;
use tokio::task::{JoinHandle, JoinSet};
use tokio_tungstenite::WebSocketStream;
use tokio_tungstenite::tungstenite::handshake::derive_accept_key;
use tokio_tungstenite::tungstenite::protocol::Role;
use tokio_tungstenite::tungstenite::{self, Message};

use crate::inbox::Inbox;
use crate::server::{Http, Server};
use crate::web_push::{section, status, text};

/// Limit of messages that are queued for the browser. A test has a few.
const WAITING: usize = 100;
/// Limit of a request's head, in bytes.
const HEAD: usize = 16 * 1_024;
/// Limit of a page's report, in bytes.
const REPORT: usize = 64 * 1_024;

/// A running service, for one browser.
pub struct BrowserPush {
    /// The HTTPS server for application servers, for faults and counters.
    pub server: Server,
    /// The reports that pages have posted to the site: path and JSON.
    pub reports: Arc<Inbox<(String, Value)>>,
    address: SocketAddr,
    accepting: JoinHandle<()>,
}

struct Site {
    /// Path, content type and text of each page.
    pages: Vec<(String, String, String)>,
    reports: Arc<Inbox<(String, Value)>>,
    /// Sends to the connected browser.
    browser: Arc<Mutex<Option<mpsc::Sender<String>>>>,
    /// The URL to which application servers post.
    endpoint: String,
}

impl BrowserPush {
    /// Starts the service and the site, with these pages: path, content type and text.
    pub async fn start(pages: Vec<(String, String, String)>) -> Self {
        let browser: Arc<Mutex<Option<mpsc::Sender<String>>>> = Arc::default();
        let to = browser.clone();
        let versions = AtomicU64::new(1);
        let server = Server::start(Http::Any, move |head, body| {
            let Some(channel) = head.uri.path().strip_prefix("/push/") else { return status(404, "") };
            let version = versions.fetch_add(1, Ordering::Relaxed).to_string();
            let encoding = text(&head.headers, "content-encoding").unwrap_or_default();
            let notification = json!({
                "messageType": "notification", "channelID": channel, "version": version,
                "data": URL_SAFE_NO_PAD.encode(body), "headers": { "encoding": encoding },
            });
            let sent = to.lock().as_ref().is_some_and(|browser| browser.try_send(notification.to_string()).is_ok());
            status(if sent { 201 } else { 503 }, "")
        })
        .await;
        let listener = TcpListener::bind("127.0.0.1:0").await.expect("there is a free port");
        let address = listener.local_addr().expect("a listener has an address");
        let reports = Arc::new(Inbox::default());
        let endpoint = format!("{}/push/", server.url());
        let site = Arc::new(Site { pages, reports: reports.clone(), browser, endpoint });
        let accepting = tokio::spawn(accept(listener, site));
        Self { server, reports, address, accepting }
    }

    /// Returns the URL of the site: `http://localhost:PORT`.
    pub fn site(&self) -> String {
        format!("http://localhost:{}", self.address.port())
    }

    /// Returns preferences for Firefox. With them it subscribes here without asking the user, and
    /// connects to no other server.
    pub fn preferences(&self) -> BTreeMap<&'static str, Value> {
        BTreeMap::from([
            ("dom.push.serverURL", json!(format!("ws://127.0.0.1:{}/", self.address.port()))),
            ("dom.push.testing.allowInsecureServerURL", json!(true)),
            ("dom.push.testing.ignorePermission", json!(true)),
            ("permissions.default.desktop-notification", json!(1)),
            // Everything except loopback goes to a proxy that does not exist.
            ("network.proxy.type", json!(1)),
            ("network.proxy.http", json!("127.0.0.1")),
            ("network.proxy.http_port", json!(9)),
            ("network.proxy.ssl", json!("127.0.0.1")),
            ("network.proxy.ssl_port", json!(9)),
            ("browser.shell.checkDefaultBrowser", json!(false)),
            ("browser.aboutwelcome.enabled", json!(false)),
            ("browser.startup.homepage_override.mstone", json!("ignore")),
            ("datareporting.policy.dataSubmissionEnabled", json!(false)),
            ("termsofuse.bypassNotification", json!(true)),
        ])
    }

    /// Writes the certificate to `dir` and returns `[push.web]` for a server that uses this
    /// service.
    pub fn section(&self, dir: &Path) -> String {
        section(&self.server, dir)
    }
}

impl Drop for BrowserPush {
    fn drop(&mut self) {
        self.accepting.abort();
    }
}

async fn accept(listener: TcpListener, site: Arc<Site>) {
    let mut connections = JoinSet::new();
    loop {
        tokio::select! {
            Ok((stream, _)) = listener.accept() => {
                let site = site.clone();
                // A browser that disconnects is no error.
                connections.spawn(async move { drop(site.serve(BufReader::new(stream)).await) });
            }
            Some(_) = connections.join_next() => {}
        }
    }
}

impl Site {
    /// Answers one request, or speaks autopush until the browser disconnects.
    async fn serve(&self, mut stream: BufReader<TcpStream>) -> std::io::Result<()> {
        let mut head = Vec::new();
        while !head.ends_with(b"\r\n\r\n") {
            if head.len() > HEAD {
                return Ok(());
            }
            head.push(stream.read_u8().await?);
        }
        let head = String::from_utf8_lossy(&head).into_owned();
        let mut words = head.split(' ');
        let method = words.next().unwrap_or_default();
        let path = words.next().unwrap_or_default();
        let header = |name: &str| {
            let lines = head.lines().filter_map(|line| line.split_once(':'));
            lines.into_iter().find(|(key, _)| key.eq_ignore_ascii_case(name)).map(|(_, value)| value.trim())
        };
        if let Some(key) = header("sec-websocket-key") {
            let accept = derive_accept_key(key.as_bytes());
            let answer = format!(
                "HTTP/1.1 101 Switching Protocols\r\nupgrade: websocket\r\nconnection: Upgrade\r\n\
                 sec-websocket-accept: {accept}\r\n\r\n"
            );
            stream.write_all(answer.as_bytes()).await?;
            let socket = WebSocketStream::from_raw_socket(stream, Role::Server, None).await;
            return self.autopush(socket).await.map_err(std::io::Error::other);
        }
        let (code, kind, text) = if method == "POST" {
            let length = header("content-length").and_then(|length| length.parse().ok()).unwrap_or(0);
            let mut body = vec![0; usize::min(length, REPORT)];
            stream.read_exact(&mut body).await?;
            self.reports.add((path.to_owned(), serde_json::from_slice(&body).unwrap_or_default()));
            ("204 No Content", "text/plain", "")
        } else {
            let path = path.split('?').next().unwrap_or_default();
            let page = self.pages.iter().find(|(at, ..)| at == path);
            page.map_or(("404 Not Found", "text/plain", ""), |(_, kind, text)| ("200 OK", kind, text))
        };
        let length = text.len();
        let answer = format!(
            "HTTP/1.1 {code}\r\ncontent-type: {kind}\r\ncontent-length: {length}\r\nconnection: close\r\n\r\n{text}"
        );
        stream.write_all(answer.as_bytes()).await
    }

    async fn autopush(&self, mut socket: WebSocketStream<BufReader<TcpStream>>) -> tungstenite::Result<()> {
        let (sender, mut notifications) = mpsc::channel::<String>(WAITING);
        *self.browser.lock() = Some(sender);
        loop {
            tokio::select! {
                received = socket.next() => {
                    let Some(message) = received.transpose()? else { return Ok(()) };
                    if let Message::Text(text) = message
                        && let Some(answer) = self.answer(&serde_json::from_str(&text).unwrap_or_default())
                    {
                        socket.send(Message::text(answer.to_string())).await?;
                    }
                }
                Some(notification) = notifications.recv() => socket.send(Message::text(notification)).await?,
            }
        }
    }

    fn answer(&self, message: &Value) -> Option<Value> {
        let channel = &message["channelID"];
        match message["messageType"].as_str() {
            Some("hello") => Some(json!({
                "messageType": "hello", "status": 200, "uaid": "0123456789abcdef0123456789abcdef",
                "use_webpush": true, "broadcasts": {},
            })),
            Some("register") => Some(json!({
                "messageType": "register", "status": 200, "channelID": channel,
                "pushEndpoint": format!("{}{}", self.endpoint, channel.as_str()?),
            })),
            Some("unregister") => Some(json!({ "messageType": "unregister", "status": 200, "channelID": channel })),
            // A ping.
            None => Some(json!({})),
            Some(_) => None,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn a_browser_registers_over_websocket() {
        let service = BrowserPush::start(Vec::new()).await;
        let (mut socket, _) = tokio_tungstenite::connect_async(format!("ws://{}/", service.address)).await.unwrap();
        let request = json!({ "messageType": "register", "channelID": "7" });
        socket.send(Message::text(request.to_string())).await.unwrap();
        let answer: Value = serde_json::from_slice(&socket.next().await.unwrap().unwrap().into_data()).unwrap();
        assert_eq!(answer["pushEndpoint"], format!("{}/push/7", service.server.url()));
    }
}
