//! The gateway to FCM, Google's push service (HTTP v1 API). The app receives a data message and
//! shows the notification itself.

use std::time::{Duration, SystemTime, UNIX_EPOCH};

use futures::FutureExt as _;
use futures::future::BoxFuture;
use http::{HeaderMap, HeaderValue, header};
use ring::signature::RsaKeyPair;
use serde_json::{Value, json};
use tokio::sync::Mutex;
use tokio::time::Instant;

use crate::endpoint::Endpoint;
use crate::gateway::{Gateway, Outcome, Scope, quoted};
use crate::jwt;
use crate::message::{Message, Urgency};
use crate::net::{Answer, Client, Post};
use crate::target::Target;
use crate::web_push::wrong_target;

/// The audience of assertions. Google's documentation requires this value for every token endpoint.
const AUDIENCE: &str = "https://oauth2.googleapis.com/token";
/// The scope of the access token.
const SCOPE: &str = "https://www.googleapis.com/auth/firebase.messaging";
/// The lifetime of an assertion, in seconds: 1 h, the limit of Google.
const ASSERTION: u64 = 3_600;
/// A token is replaced 60 s before it expires: longer than an attempt takes.
const MARGIN: Duration = Duration::from_secs(60);
/// The maximum size of a data message: 4,096 bytes, the sum of all names and values.
const MAX_DATA: usize = 4_096;
/// The delay after status 429 without `Retry-After`: 60 s, as Google's documentation asks for.
const QUOTA_PAUSE: Duration = Duration::from_secs(60);
/// The collapse key, one for the whole app. FCM keeps four keys for a device, so a key for each
/// conversation would lose messages.
const COLLAPSE: &str = "rove";

/// The operator's service account at Google.
pub(crate) struct Account {
    pub(crate) key: RsaKeyPair,
    pub(crate) key_id: String,
    pub(crate) email: String,
    pub(crate) token_url: Endpoint,
    pub(crate) send_url: Endpoint,
    /// Whether messages for an offline device replace each other.
    pub(crate) collapse: bool,
}

pub(crate) struct Fcm {
    client: Client,
    account: Account,
    /// Locked while a token is fetched, so that concurrent pushes share it.
    token: Mutex<Option<AccessToken>>,
}

#[derive(Clone)]
struct AccessToken {
    until: Instant,
    value: HeaderValue,
}

impl Fcm {
    pub(crate) fn new(client: Client, account: Account) -> Self {
        Self { client, account, token: Mutex::default() }
    }

    /// Returns a valid token other than `refused`.
    async fn token(&self, refused: Option<&HeaderValue>) -> Result<HeaderValue, Outcome> {
        let mut token = self.token.lock().await;
        if let Some(token) =
            token.as_ref().filter(|token| Instant::now() < token.until && Some(&token.value) != refused)
        {
            return Ok(token.value.clone());
        }
        let fetched = self.fetch_token().await?;
        *token = Some(fetched.clone());
        Ok(fetched.value)
    }

    async fn fetch_token(&self) -> Result<AccessToken, Outcome> {
        let account = &self.account;
        let now = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default().as_secs();
        let header = json!({ "typ": "JWT", "alg": "RS256", "kid": account.key_id });
        let claims = json!({
            "iss": account.email, "scope": SCOPE, "aud": AUDIENCE, "iat": now, "exp": now + ASSERTION,
        });
        let assertion =
            jwt::rs256(&account.key, &header, &claims).map_err(|error| Outcome::later(error.to_string()))?;
        let body = format!("grant_type=urn%3Aietf%3Aparams%3Aoauth%3Agrant-type%3Ajwt-bearer&assertion={assertion}");
        let mut headers = HeaderMap::new();
        headers.insert(header::CONTENT_TYPE, HeaderValue::from_static("application/x-www-form-urlencoded"));
        let asked = Instant::now();
        let answer =
            self.client.post(&Post { endpoint: account.token_url.clone(), headers, body: body.into() }).await?;
        let json = answer.json();
        let token = json["access_token"].as_str();
        let seconds = json["expires_in"].as_u64();
        let value = token.and_then(|token| HeaderValue::try_from(format!("Bearer {token}")).ok());
        let (Some(mut value), Some(seconds)) = (value, seconds) else {
            // A fault of the configuration or of Google, so a retry may succeed.
            let what = quoted(json["error_description"].as_str().or(json["error"].as_str()).unwrap_or_default());
            let status = answer.status;
            let after = answer.retry_after();
            let reason = format!("no token from Google ({status}): {what}; check push.fcm.service_account_file");
            return Err(match status.as_u16() {
                // No push can be sent without the token.
                429 | 503 => Outcome::Pause { scope: Scope::Service, after, reason },
                _ => Outcome::TryLater { after, reason },
            });
        };
        value.set_sensitive(true);
        // At most a day, so that the sum below cannot overflow.
        let good = Duration::from_secs(seconds.min(86_400)).saturating_sub(MARGIN);
        Ok(AccessToken { until: asked + good, value })
    }

    fn body(&self, target: &Target, message: &Message) -> Result<String, Outcome> {
        let Target::Fcm { token } = target else { return Err(wrong_target()) };
        let mut data = data(message, true);
        let size = |data: &Value| -> usize {
            let fields = data.as_object().into_iter().flatten();
            fields.map(|(name, value)| name.len() + value.as_str().unwrap_or_default().len()).sum()
        };
        if size(&data) > MAX_DATA {
            data = self::data(message, false);
        }
        let priority = if message.urgency == Urgency::High { "HIGH" } else { "NORMAL" };
        let mut android = json!({ "priority": priority, "ttl": format!("{}s", message.ttl_seconds()) });
        if self.account.collapse && message.collapse.is_some() {
            android["collapse_key"] = COLLAPSE.into();
        }
        let field = if is_installation_id(token) { "fid" } else { "token" };
        Ok(json!({ "message": { field: **token, "data": data, "android": android } }).to_string())
    }

    async fn deliver(&self, target: &Target, message: &Message) -> Result<Outcome, Outcome> {
        let body = self.body(target, message)?;
        let mut token = self.token(None).await?;
        let mut renewed = false;
        loop {
            let mut headers = HeaderMap::new();
            headers.insert(header::CONTENT_TYPE, HeaderValue::from_static("application/json"));
            headers.insert(header::AUTHORIZATION, token.clone());
            let post = Post { endpoint: self.account.send_url.clone(), headers, body: body.clone().into() };
            let answer = self.client.post(&post).await?;
            if answer.status != 401 || renewed {
                return Ok(read(&answer));
            }
            token = self.token(Some(&token)).await?;
            renewed = true;
        }
    }
}

/// Returns whether a target is a Firebase installation id, which has 22 characters of base64url. A
/// registration token, which Google has deprecated, is much longer.
fn is_installation_id(token: &str) -> bool {
    token.len() == 22 && token.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"-_".contains(&byte))
}

/// Returns the fields of a data message. All values are strings, `content` is JSON in a string.
fn data(message: &Message, with_excerpt: bool) -> Value {
    let mut data = message.to_json(with_excerpt);
    for (_, value) in data.as_object_mut().into_iter().flatten() {
        if !value.is_string() {
            *value = value.to_string().into();
        }
    }
    data["content"] = message.content().to_string().into();
    data
}

fn read(answer: &Answer) -> Outcome {
    let json = answer.json();
    let details = json["error"]["details"].as_array();
    let code = details.into_iter().flatten().find_map(|detail| detail["errorCode"].as_str()).unwrap_or_default();
    let message = quoted(json["error"]["message"].as_str().unwrap_or_default());
    let reason = format!("{} {message}", quoted(code));
    match (answer.status.as_u16(), code) {
        // A wrong project also returns 404, but without this code. It must not delete every
        // registration.
        (404, "UNREGISTERED") => Outcome::Gone,
        (404, _) => Outcome::later(format!("{reason}; check project_id in push.fcm.service_account_file")),
        (401, _) => Outcome::later(format!("{reason}; check push.fcm.service_account_file")),
        (429, _) => {
            // Google's front end gives this reason for the project's quota. Without it, the limit
            // may be that of one device, which must not delay the others.
            let is_project = details.into_iter().flatten().any(|detail| detail["reason"] == "RATE_LIMIT_EXCEEDED");
            let scope = if is_project { Scope::Service } else { Scope::Address };
            Outcome::Pause { scope, after: answer.retry_after().or(Some(QUOTA_PAUSE)), reason }
        }
        _ => Outcome::of(answer, reason.trim()),
    }
}

impl Gateway for Fcm {
    fn accepts(&self, _target: &Target) -> Result<(), String> {
        Ok(())
    }

    fn send<'a>(&'a self, target: &'a Target, message: &'a Message) -> BoxFuture<'a, Outcome> {
        self.deliver(target, message).map(|outcome| outcome.unwrap_or_else(|outcome| outcome)).boxed()
    }

    fn close(&self) {
        self.client.close();
    }
}
