//! APNs, as "Sending notification requests to APNs" and "Handling notification responses from APNs"
//! describe it.

use std::collections::BTreeMap;
use std::path::Path;
use std::sync::Arc;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use http::request::Parts;
use http::{HeaderValue, Response};
use parking_lot::Mutex;
use ring::rand::{SecureRandom as _, SystemRandom};
use ring::signature::{ECDSA_P256_SHA256_FIXED, ECDSA_P256_SHA256_FIXED_SIGNING, EcdsaKeyPair, KeyPair as _};
use serde_json::{Value, json};

use crate::inbox::Inbox;
use crate::server::{Http, Server};
use crate::web_push::{status, text};
use crate::{jwt, now, write};

const KEY_ID: &str = "ABC123DEFG";
const TEAM_ID: &str = "DEF123GHIJ";
const TOPIC: &str = "org.example.chat";

/// A notification that APNs accepted.
#[derive(Debug, Clone, PartialEq)]
pub struct ApnsPush {
    pub token: String,
    /// `apns-priority`; 10 if the request has no such header.
    pub priority: u8,
    /// `apns-expiration`, in seconds since 1970; 0: not kept.
    pub expiration: u64,
    pub collapse_id: Option<String>,
    pub id: Option<String>,
    pub payload: Value,
}

/// A running service, for one app of one team.
pub struct Apns {
    pub server: Server,
    pub pushes: Arc<Inbox<ApnsPush>>,
    state: Arc<Mutex<State>>,
    key: Vec<u8>,
}

struct State {
    /// Each device, and whether it is still registered.
    devices: BTreeMap<String, bool>,
    public_key: Vec<u8>,
    /// The last provider token and its time.
    token: Option<(u64, String)>,
    /// The lifetime of a provider token in seconds.
    good: u64,
}

impl Apns {
    pub async fn start() -> Self {
        let random = SystemRandom::new();
        let key = EcdsaKeyPair::generate_pkcs8(&ECDSA_P256_SHA256_FIXED_SIGNING, &random).expect("a key can be made");
        let pair = EcdsaKeyPair::from_pkcs8(&ECDSA_P256_SHA256_FIXED_SIGNING, key.as_ref(), &random);
        let public_key = pair.expect("the key is good").public_key().as_ref().to_vec();
        // Apple: a token is valid for an hour.
        let state = State { devices: BTreeMap::new(), public_key, token: None, good: 3_600 };
        let state = Arc::new(Mutex::new(state));
        let pushes = Arc::new(Inbox::default());
        let known = state.clone();
        let inbox = pushes.clone();
        let server = Server::start(Http::Two, move |head, body| {
            let mut response = match known.lock().take(head, body) {
                Ok(push) => {
                    inbox.add(push);
                    status(200, "")
                }
                Err((code, reason)) => refusal(code, reason),
            };
            // APNs returns the notification's id, and generates one if the request has none.
            let id = head.headers.get("apns-id").cloned();
            let made_up = || HeaderValue::from_static("eabeae54-14a8-11e5-b60b-1697f925ec7b");
            response.headers_mut().insert("apns-id", id.unwrap_or_else(made_up));
            response
        })
        .await;
        Self { server, pushes, state, key: key.as_ref().to_vec() }
    }

    /// Registers a device and returns its token.
    pub fn register(&self) -> String {
        let mut token = [0; 32];
        SystemRandom::new().fill(&mut token).expect("there are random numbers");
        let token = hex::encode(token);
        self.state.lock().devices.insert(token.clone(), true);
        token
    }

    /// Removes the app from a device. The service then answers 410.
    pub fn unregister(&self, token: &str) {
        self.state.lock().devices.insert(token.to_owned(), false);
    }

    /// Sets the lifetime of provider tokens in seconds.
    pub fn expire_tokens_after(&self, seconds: u64) {
        self.state.lock().good = seconds;
    }

    /// Returns the provider's key in PEM, as Apple would supply it.
    pub fn key(&self) -> String {
        format!("-----BEGIN PRIVATE KEY-----\n{}\n-----END PRIVATE KEY-----\n", STANDARD.encode(&self.key))
    }

    pub fn topic(&self) -> &'static str {
        TOPIC
    }

    /// Writes key and certificate to `dir` and returns `[push.apns]` for a server that uses this
    /// service.
    pub fn section(&self, dir: &Path) -> String {
        let key = write(dir, "apns.p8", &self.key());
        let ca = write(dir, "apns-ca.pem", self.server.certificate());
        format!(
            "[push.apns]\nkey_file = {key}\nkey_id = \"{KEY_ID}\"\nteam_id = \"{TEAM_ID}\"\ntopic = \"{TOPIC}\"\n\
             url = \"{}\"\nca_file = {ca}\n",
            self.server.url()
        )
    }
}

fn refusal(code: u16, reason: &str) -> Response<String> {
    let mut json = json!({ "reason": reason });
    if code == 410 {
        json["timestamp"] = (now() * 1_000).into();
    }
    status(code, &json.to_string())
}

impl State {
    fn take(&mut self, head: &Parts, body: &[u8]) -> Result<ApnsPush, (u16, &'static str)> {
        let header = |name| text(&head.headers, name);
        let number = |name| header(name).map(str::parse::<u64>).transpose();
        if head.method != "POST" {
            return Err((405, "MethodNotAllowed"));
        }
        let token = head.uri.path().strip_prefix("/3/device/").ok_or((404, "BadPath"))?;
        self.check_token(header("authorization").ok_or((403, "MissingProviderToken"))?)?;
        match header("apns-topic") {
            Some(TOPIC) => {}
            Some(_) => return Err((400, "TopicDisallowed")),
            None => return Err((400, "MissingTopic")),
        }
        if !matches!(header("apns-push-type"), Some("alert" | "background")) {
            return Err((400, "InvalidPushType"));
        }
        let priority = match header("apns-priority").unwrap_or("10") {
            "10" => 10,
            "5" => 5,
            "1" => 1,
            _ => return Err((400, "BadPriority")),
        };
        let expiration = number("apns-expiration").map_err(|_| (400, "BadExpirationDate"))?.unwrap_or(0);
        let collapse_id = header("apns-collapse-id").map(str::to_owned);
        if collapse_id.as_ref().is_some_and(|id| id.len() > 64) {
            return Err((400, "BadCollapseId"));
        }
        let id = header("apns-id").map(str::to_owned);
        let dashes = |id: &String| id.len() == 36 && [8, 13, 18, 23].iter().all(|at| id.as_bytes()[*at] == b'-');
        if id.as_ref().is_some_and(|id| !dashes(id)) {
            return Err((400, "BadMessageId"));
        }
        if body.len() > 4_096 {
            return Err((413, "PayloadTooLarge"));
        }
        let payload: Value = serde_json::from_slice(body).map_err(|_| (400, "PayloadEmpty"))?;
        if !payload["aps"].is_object() {
            return Err((400, "PayloadEmpty"));
        }
        match self.devices.get(token) {
            Some(true) => Ok(ApnsPush { token: token.to_owned(), priority, expiration, collapse_id, id, payload }),
            Some(false) => Err((410, "Unregistered")),
            None => Err((400, "BadDeviceToken")),
        }
    }

    fn check_token(&mut self, authorization: &str) -> Result<(), (u16, &'static str)> {
        let invalid = (403, "InvalidProviderToken");
        let text = authorization.strip_prefix("bearer ").ok_or(invalid)?;
        let token = jwt::verify(text, "ES256", &ECDSA_P256_SHA256_FIXED, &self.public_key).ok_or(invalid)?;
        if token.header["kid"] != KEY_ID || token.claims["iss"] != TEAM_ID {
            return Err(invalid);
        }
        let signed = token.claims["iat"].as_u64().ok_or(invalid)?;
        if signed > now() + 60 || signed + self.good <= now() {
            return Err((403, "ExpiredProviderToken"));
        }
        // Apple: at most once in 20 minutes.
        if self.token.as_ref().is_some_and(|(last, known)| known != text && signed.abs_diff(*last) < 1_200) {
            return Err((429, "TooManyProviderTokenUpdates"));
        }
        self.token = Some((signed, text.to_owned()));
        Ok(())
    }
}
