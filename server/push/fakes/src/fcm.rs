//! FCM, as the reference of its HTTP v1 API describes it, with the token endpoint of Google's
//! accounts (RFC 7523).

use std::collections::BTreeMap;
use std::path::Path;
use std::sync::Arc;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use http::Response;
use http::request::Parts;
use parking_lot::Mutex;
use ring::signature::{KeyPair as _, RSA_PKCS1_2048_8192_SHA256, RsaKeyPair};
use serde_json::{Value, json};

use crate::inbox::Inbox;
use crate::server::{Http, Server};
use crate::web_push::{status, text};
use crate::{jwt, now, write};

/// A key for these tests only.
const KEY: &str = include_str!("../testdata/service-account.pem");
const EMAIL: &str = "push@chat-example.iam.gserviceaccount.com";
const PROJECT: &str = "chat-example";

/// A message that FCM accepted.
#[derive(Debug, Clone, PartialEq)]
pub struct FcmPush {
    pub token: String,
    /// The field that had the token: `token` or `fid`.
    pub field: &'static str,
    /// The data for the app: names and strings.
    pub data: Value,
    /// `priority`, `ttl` and `collapse_key`.
    pub android: Value,
}

/// A running service, for one project.
pub struct Fcm {
    pub server: Server,
    pub pushes: Arc<Inbox<FcmPush>>,
    state: Arc<Mutex<State>>,
}

#[derive(Default)]
struct State {
    /// Each device, and whether it is still registered.
    devices: BTreeMap<String, bool>,
    /// The number of the current access token. Older ones are invalid.
    issued: u64,
    revoked: bool,
}

impl Fcm {
    pub async fn start() -> Self {
        let state = Arc::new(Mutex::new(State::default()));
        let pushes = Arc::new(Inbox::default());
        let known = state.clone();
        let inbox = pushes.clone();
        let public_key = public_key();
        let server = Server::start(Http::Any, move |head, body| {
            let mut state = known.lock();
            if head.uri.path() == "/token" {
                return state.issue(body, &public_key).unwrap_or_else(|why| {
                    status(400, &json!({ "error": "invalid_grant", "error_description": why }).to_string())
                });
            }
            match state.take(head, body) {
                Ok(push) => {
                    inbox.add(push);
                    status(200, &json!({ "name": format!("projects/{PROJECT}/messages/1") }).to_string())
                }
                Err((code, error)) => refusal(code, error),
            }
        })
        .await;
        Self { server, pushes, state }
    }

    /// Registers a device and returns its token.
    pub fn register(&self) -> String {
        let mut state = self.state.lock();
        let token = format!("fcm-device-{}:APA91b", state.devices.len());
        state.devices.insert(token.clone(), true);
        token
    }

    /// Registers a device as newer apps do, and returns its Firebase installation id.
    pub fn register_installation(&self) -> String {
        let mut state = self.state.lock();
        let id = format!("c-_{:019}", state.devices.len());
        state.devices.insert(id.clone(), true);
        id
    }

    /// Removes the app from a device. The service then answers `UNREGISTERED`.
    pub fn unregister(&self, token: &str) {
        self.state.lock().devices.insert(token.to_owned(), false);
    }

    /// Revokes the newest access token.
    pub fn revoke_token(&self) {
        self.state.lock().revoked = true;
    }

    /// Returns the number of access tokens issued so far.
    pub fn tokens_issued(&self) -> u64 {
        self.state.lock().issued
    }

    /// Returns the service account's key file, as Google would supply it.
    pub fn service_account(&self) -> String {
        json!({
            "type": "service_account",
            "project_id": PROJECT,
            "private_key_id": "0123456789abcdef",
            "private_key": KEY,
            "client_email": EMAIL,
            "token_uri": format!("{}/token", self.server.url()),
        })
        .to_string()
    }

    /// Writes service account and certificate to `dir` and returns `[push.fcm]` for a server that
    /// uses this service.
    pub fn section(&self, dir: &Path) -> String {
        let account = write(dir, "service-account.json", &self.service_account());
        let ca = write(dir, "fcm-ca.pem", self.server.certificate());
        format!("[push.fcm]\nservice_account_file = {account}\nurl = \"{}\"\nca_file = {ca}\n", self.server.url())
    }
}

fn public_key() -> Vec<u8> {
    let text: String = KEY.lines().filter(|line| !line.starts_with('-')).collect();
    let der = STANDARD.decode(text).expect("the key is base64");
    RsaKeyPair::from_pkcs8(&der).expect("the key is good").public_key().as_ref().to_vec()
}

fn refusal(code: u16, error: &str) -> Response<String> {
    let detail = json!({ "@type": "type.googleapis.com/google.firebase.fcm.v1.FcmError", "errorCode": error });
    let status_name = if code == 404 { "NOT_FOUND" } else { error };
    let error = json!({ "code": code, "message": "It failed.", "status": status_name, "details": [detail] });
    status(code, &json!({ "error": error }).to_string())
}

impl State {
    /// Exchanges a signed assertion for an access token.
    fn issue(&mut self, body: &[u8], key: &[u8]) -> Result<Response<String>, &'static str> {
        let body = std::str::from_utf8(body).map_err(|_| "not text")?;
        let field = |name: &str| body.split('&').find_map(|field| field.strip_prefix(name)?.strip_prefix('='));
        if field("grant_type") != Some("urn%3Aietf%3Aparams%3Aoauth%3Agrant-type%3Ajwt-bearer") {
            return Err("wrong grant_type");
        }
        let token = jwt::verify(field("assertion").ok_or("no assertion")?, "RS256", &RSA_PKCS1_2048_8192_SHA256, key);
        let claims = token.ok_or("Invalid JWT Signature.")?.claims;
        let from = claims["iat"].as_u64().unwrap_or(0);
        let until = claims["exp"].as_u64().unwrap_or(0);
        if from > now() + 60 || until <= now() || until - from > 3_600 {
            return Err("Invalid JWT: Token must be a short-lived token (60 minutes) and in a reasonable timeframe.");
        }
        // Google requires this value.
        if claims["aud"] != "https://oauth2.googleapis.com/token" || claims["iss"] != EMAIL {
            return Err("wrong aud or iss");
        }
        let scopes = claims["scope"].as_str().unwrap_or_default();
        if !scopes
            .split(' ')
            .any(|scope| scope.ends_with("/auth/firebase.messaging") || scope.ends_with("/auth/cloud-platform"))
        {
            return Err("wrong scope");
        }
        self.issued += 1;
        self.revoked = false;
        let token = format!("ya29.{}", self.issued);
        let answer = json!({ "access_token": token, "expires_in": 3_599, "token_type": "Bearer" }).to_string();
        let mut response = status(200, &answer);
        response.headers_mut().insert("content-type", http::HeaderValue::from_static("application/json"));
        Ok(response)
    }

    fn take(&self, head: &Parts, body: &[u8]) -> Result<FcmPush, (u16, &'static str)> {
        let invalid = (400, "INVALID_ARGUMENT");
        if head.method != "POST" || head.uri.path() != format!("/v1/projects/{PROJECT}/messages:send") {
            return Err((404, "NOT_FOUND"));
        }
        let token = format!("Bearer ya29.{}", self.issued);
        if self.revoked || self.issued == 0 || text(&head.headers, "authorization") != Some(&token) {
            return Err((401, "UNAUTHENTICATED"));
        }
        let json: Value = serde_json::from_slice(body).map_err(|_| invalid)?;
        let message = &json["message"];
        let android = &json["message"]["android"];
        let data = message["data"].as_object().ok_or(invalid)?;
        let mut size = 0;
        for (name, value) in data {
            size += name.len() + value.as_str().ok_or(invalid)?.len();
            if name == "from" || name == "message_type" || name.starts_with("google") || name.starts_with("gcm") {
                return Err(invalid);
            }
        }
        let seconds = android["ttl"].as_str().and_then(|ttl| ttl.strip_suffix('s')).map(str::parse::<u64>);
        let ttl_is_good = android["ttl"].is_null() || matches!(seconds, Some(Ok(0..=2_419_200)));
        let priority_is_good =
            matches!(android["priority"].as_str(), None | Some("NORMAL" | "HIGH" | "normal" | "high"));
        if size > 4_096 || !ttl_is_good || !priority_is_good {
            return Err(invalid);
        }
        let (field, token) = match (message["token"].as_str(), message["fid"].as_str()) {
            (Some(token), None) => ("token", token),
            (None, Some(id)) if id.len() == 22 => ("fid", id),
            _ => return Err(invalid),
        };
        match self.devices.get(token) {
            Some(true) => {
                Ok(FcmPush { token: token.to_owned(), field, data: message["data"].clone(), android: android.clone() })
            }
            Some(false) => Err((404, "UNREGISTERED")),
            None => Err(invalid),
        }
    }
}
