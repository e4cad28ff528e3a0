//! A WebPush service (RFC 8030, 8292) with browsers that decrypt the messages (RFC 8188, 8291).

use std::collections::BTreeMap;
use std::path::Path;
use std::sync::Arc;

use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use http::request::Parts;
use http::{HeaderMap, Response, header};
use p256::elliptic_curve::sec1::ToSec1Point as _;
use p256::{PublicKey, SecretKey};
use parking_lot::Mutex;
use ring::rand::{SecureRandom as _, SystemRandom};
use ring::signature::ECDSA_P256_SHA256_FIXED;
use ring::{aead, hkdf};
use serde_json::Value;

use crate::inbox::Inbox;
use crate::server::{Http, Server};
use crate::{jwt, now, write};

/// A message that a browser has decrypted.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct WebPushed {
    pub endpoint: String,
    pub ttl: u64,
    pub urgency: Option<String>,
    pub topic: Option<String>,
    pub data: Vec<u8>,
}

#[derive(Debug, Clone)]
pub struct Subscription {
    pub endpoint: String,
    /// The browser's public key, in base64url.
    pub p256dh: String,
    /// The shared secret, in base64url.
    pub auth: String,
}

/// A running WebPush service.
pub struct WebPush {
    pub server: Server,
    pub pushes: Arc<Inbox<WebPushed>>,
    browsers: Arc<Mutex<BTreeMap<String, Browser>>>,
}

#[derive(Clone)]
struct Browser {
    private: SecretKey,
    auth: [u8; 16],
    subscribed: bool,
}

impl WebPush {
    pub async fn start(http: Http) -> Self {
        let browsers = Arc::new(Mutex::new(BTreeMap::new()));
        let pushes = Arc::new(Inbox::default());
        let known = browsers.clone();
        let inbox = pushes.clone();
        let server = Server::start(http, move |head, body| match take(&known.lock(), head, body) {
            Ok(push) => {
                inbox.add(push);
                status(201, "")
            }
            Err((code, why)) => status(code, why),
        })
        .await;
        Self { server, pushes, browsers }
    }

    pub fn subscribe(&self) -> Subscription {
        let mut private = [0; 32];
        let mut auth = [0; 16];
        let random = SystemRandom::new();
        random.fill(&mut private).and(random.fill(&mut auth)).expect("there are random numbers");
        let private = SecretKey::from_slice(&private).expect("all but one in 2^32 numbers are keys");
        let p256dh = URL_SAFE_NO_PAD.encode(private.public_key().to_sec1_point(false));
        let path = format!("/push/{}", &p256dh[70..]);
        self.browsers.lock().insert(path.clone(), Browser { private, auth, subscribed: true });
        let endpoint = format!("{}{path}", self.server.url());
        Subscription { endpoint, p256dh, auth: URL_SAFE_NO_PAD.encode(auth) }
    }

    /// Ends a subscription. The service then answers 410.
    pub fn unsubscribe(&self, subscription: &Subscription) {
        let path = subscription.endpoint.replace(&self.server.url(), "");
        if let Some(browser) = self.browsers.lock().get_mut(&path) {
            browser.subscribed = false;
        }
    }

    /// Writes the certificate to `dir` and returns `[push.web]` for a server that uses this
    /// service.
    pub fn section(&self, dir: &Path) -> String {
        section(&self.server, dir)
    }
}

pub(crate) fn section(server: &Server, dir: &Path) -> String {
    let file = write(dir, "web-ca.pem", server.certificate());
    let port = server.port();
    format!("[push.web]\ncontact = \"mailto:admin@chat.example\"\nports = [{port}]\nca_file = {file}\n")
}

pub(crate) fn status(code: u16, body: &str) -> Response<String> {
    let mut response = Response::new(body.to_owned());
    *response.status_mut() = code.try_into().expect("a valid status code");
    response
}

pub(crate) fn text<'a>(headers: &'a HeaderMap, name: &str) -> Option<&'a str> {
    headers.get(name)?.to_str().ok()
}

/// Validates a request as push services do, and decrypts it as a browser does.
fn take(browsers: &BTreeMap<String, Browser>, head: &Parts, body: &[u8]) -> Result<WebPushed, (u16, &'static str)> {
    let headers = &head.headers;
    if head.method != "POST" {
        return Err((405, "only POST"));
    }
    let browser = browsers.get(head.uri.path()).ok_or((404, "no such subscription"))?;
    if !browser.subscribed {
        return Err((410, "unsubscribed"));
    }
    // Over HTTP/2 the authority is in the URL, over HTTP/1.1 in a header.
    let host = head.uri.authority().map(http::uri::Authority::as_str).or(text(headers, "host"));
    let origin = format!("https://{}", host.ok_or((400, "no host"))?);
    check_vapid(text(headers, "authorization").ok_or((401, "no authorization"))?, &origin).map_err(|why| (403, why))?;
    let ttl = text(headers, "ttl").and_then(|ttl| ttl.parse().ok()).ok_or((400, "TTL is missing or no number"))?;
    let urgency = text(headers, "urgency");
    if urgency.is_some_and(|urgency| !["very-low", "low", "normal", "high"].contains(&urgency)) {
        return Err((400, "no such urgency"));
    }
    let topic = text(headers, "topic");
    let base64url = |c: u8| c.is_ascii_alphanumeric() || c == b'-' || c == b'_';
    if topic.is_some_and(|topic| topic.len() > 32 || !topic.bytes().all(base64url)) {
        return Err((400, "the topic is too long or not base64url"));
    }
    if body.len() > 4_096 {
        return Err((413, "more than 4096 bytes"));
    }
    if text(headers, header::CONTENT_ENCODING.as_str()) != Some("aes128gcm") {
        return Err((415, "not aes128gcm"));
    }
    Ok(WebPushed {
        endpoint: format!("{origin}{}", head.uri.path()),
        ttl,
        urgency: urgency.map(str::to_owned),
        topic: topic.map(str::to_owned),
        data: decrypt(browser, body).ok_or((400, "the browser cannot decrypt it"))?,
    })
}

/// `vapid t=<token>, k=<public key>`.
fn check_vapid(value: &str, origin: &str) -> Result<(), &'static str> {
    let fields = value.strip_prefix("vapid ").ok_or("not vapid")?;
    let field = |name: &str| fields.split(',').find_map(|field| field.trim().strip_prefix(name)?.strip_prefix('='));
    let key = field("k").and_then(|key| URL_SAFE_NO_PAD.decode(key).ok()).ok_or("no key")?;
    let token = jwt::verify(field("t").ok_or("no token")?, "ES256", &ECDSA_P256_SHA256_FIXED, &key);
    let claims = token.ok_or("the signature is wrong")?.claims;
    let until = claims["exp"].as_u64().ok_or("exp is missing")?;
    if claims["aud"] != origin {
        return Err("the token is for another service");
    }
    if until <= now() || until > now() + 86_400 {
        return Err("exp is past, or more than 24 h away");
    }
    let contact = claims["sub"].as_str().unwrap_or_default();
    if contact.starts_with("mailto:") || contact.starts_with("https:") { Ok(()) } else { Err("sub is no contact") }
}

fn decrypt(browser: &Browser, body: &[u8]) -> Option<Vec<u8>> {
    let (salt, rest) = body.split_at_checked(16)?;
    let (record, rest) = rest.split_first_chunk::<4>()?;
    let (&length, rest) = rest.split_first()?;
    let (sender, text) = rest.split_at_checked(length.into())?;
    let sender: &[u8; 65] = sender.try_into().ok()?;
    // One record: the text must fit into it.
    if text.len() > u32::from_be_bytes(*record) as usize {
        return None;
    }
    let shared = browser.private.diffie_hellman(&PublicKey::from_sec1_bytes(sender).ok()?);
    let derive = |salt: &[u8], secret: &[u8], info: &[u8], length: usize| {
        let mut key = vec![0; length];
        let prk = hkdf::Salt::new(hkdf::HKDF_SHA256, salt).extract(secret);
        prk.expand(&[info], Length(length)).and_then(|okm| okm.fill(&mut key)).ok()?;
        Some(key)
    };
    let info =
        [b"WebPush: info\0".as_slice(), browser.private.public_key().to_sec1_point(false).as_bytes(), sender].concat();
    let secret = derive(&browser.auth, shared.raw_secret_bytes(), &info, 32)?;
    let key = derive(salt, &secret, b"Content-Encoding: aes128gcm\0", 16)?;
    let nonce = derive(salt, &secret, b"Content-Encoding: nonce\0", 12)?;
    let key = aead::LessSafeKey::new(aead::UnboundKey::new(&aead::AES_128_GCM, &key).ok()?);
    let mut text = text.to_vec();
    let nonce = aead::Nonce::try_assume_unique_for_key(&nonce).ok()?;
    let plain = key.open_in_place(nonce, aead::Aad::empty(), &mut text).ok()?;
    // The last record ends with 2 and any number of zeros.
    let end = plain.iter().rposition(|byte| *byte != 0)?;
    (plain[end] == 2).then(|| plain[..end].to_vec())
}

struct Length(usize);

impl hkdf::KeyType for Length {
    fn len(&self) -> usize {
        self.0
    }
}

impl WebPushed {
    pub fn json(&self) -> Value {
        serde_json::from_slice(&self.data).unwrap_or_default()
    }
}
