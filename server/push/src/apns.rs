//! The gateway to APNs, Apple's push service.
//!
//! APNs requires HTTP/2 and a provider token that is renewed every 20 to 60 minutes. Each
//! notification has `mutable-content`, so that the app's notification service extension can fetch
//! the message and replace the placeholder.

use std::time::{Duration, SystemTime, UNIX_EPOCH};

use futures::FutureExt as _;
use futures::future::BoxFuture;
use http::{HeaderMap, HeaderName, HeaderValue, header};
use parking_lot::Mutex;
use ring::signature::EcdsaKeyPair;
use serde_json::{Value, json};

use crate::endpoint::Endpoint;
use crate::gateway::{Gateway, Outcome, Scope, quoted};
use crate::jwt;
use crate::message::{Message, Urgency};
use crate::net::{Answer, Client, Post};
use crate::target::{Environment, Target};
use crate::web_push::wrong_target;

const MAX_PAYLOAD: usize = 4_096;
/// The age at which a token is replaced: 50 min. APNs refuses tokens older than an hour.
const RENEW: Duration = Duration::from_secs(50 * 60);
/// The age before which a token is never replaced: 20 min. APNs refuses providers that renew more
/// often.
const KEEP: Duration = Duration::from_secs(20 * 60);

const WRONG_ENVIRONMENT: &str = "the app has probably registered for the wrong environment. A build from Xcode must \
    register for the sandbox, which needs push.apns.sandbox; one from TestFlight or the App Store must not";
const LIMITED_KEY: &str = "the key in push.apns.key_file is limited to Apple's other environment; create a key for \
    \"Sandbox & Production\"";

/// The operator's account at Apple.
pub(crate) struct Account {
    pub(crate) key: EcdsaKeyPair,
    pub(crate) key_id: String,
    pub(crate) team_id: String,
    /// The bundle ids of the apps.
    pub(crate) topics: Vec<String>,
    /// Whether apps started from Xcode are served.
    pub(crate) sandbox: bool,
}

pub(crate) struct Apns {
    client: Client,
    account: Account,
    production: Endpoint,
    sandbox: Endpoint,
    /// The text of a notification until the app's extension replaces it.
    placeholder: String,
    token: Mutex<Option<ProviderToken>>,
}

#[derive(Clone)]
struct ProviderToken {
    signed: SystemTime,
    value: HeaderValue,
}

impl Apns {
    pub(crate) fn new(
        client: Client,
        account: Account,
        (production, sandbox): (Endpoint, Endpoint),
        placeholder: String,
    ) -> Self {
        Self { client, account, production, sandbox, placeholder, token: Mutex::default() }
    }

    /// Returns the provider token. Signs a new one if the current one is older than `age`.
    fn token(&self, age: Duration) -> Option<HeaderValue> {
        let now = SystemTime::now();
        let mut token = self.token.lock();
        if let Some(token) = token.as_ref().filter(|token| now.duration_since(token.signed).is_ok_and(|old| old < age))
        {
            return Some(token.value.clone());
        }
        let value = self.sign(now)?;
        *token = Some(ProviderToken { signed: now, value: value.clone() });
        Some(value)
    }

    fn sign(&self, now: SystemTime) -> Option<HeaderValue> {
        let header = json!({ "alg": "ES256", "kid": self.account.key_id });
        let claims = json!({ "iss": self.account.team_id, "iat": now.duration_since(UNIX_EPOCH).ok()?.as_secs() });
        let token = jwt::es256(&self.account.key, &header, &claims).ok()?;
        let mut value = HeaderValue::try_from(format!("bearer {token}")).ok()?;
        value.set_sensitive(true);
        Some(value)
    }

    fn post(&self, target: &Target, message: &Message) -> Result<Post, Outcome> {
        let Target::Apns { token, topic, environment } = target else { return Err(wrong_target()) };
        self.accepts(target).map_err(Outcome::Rejected)?;
        let host = match environment {
            Environment::Production => &self.production,
            Environment::Sandbox => &self.sandbox,
        };
        let endpoint = host
            .at(&format!("/3/device/{}", hex::encode(&**token)))
            .map_err(|error| Outcome::Rejected(error.to_string()))?;
        let mut body = self.payload(message, true).to_string();
        if body.len() > MAX_PAYLOAD {
            body = self.payload(message, false).to_string();
        }
        let priority = match message.urgency {
            Urgency::High => "10",
            Urgency::Normal | Urgency::Low => "5",
            Urgency::VeryLow => "1",
        };
        let mut headers = HeaderMap::new();
        let mut set = |name: &'static str, value: String| {
            if let Ok(value) = HeaderValue::try_from(value) {
                headers.insert(HeaderName::from_static(name), value);
            }
        };
        set("apns-topic", topic.clone());
        set("apns-push-type", "alert".to_owned());
        set("apns-priority", priority.to_owned());
        set("apns-expiration", expiration(message.ttl_seconds(), SystemTime::now()).to_string());
        set("apns-id", uuid(message.id()));
        // iOS replaces a notification that is on the screen by the next one with its collapse id.
        // So only a repeat of the same push may have it, or unread texts would vanish.
        if message.collapse.is_some() {
            set("apns-collapse-id", hex::encode(message.id()));
        }
        Ok(Post { endpoint, headers, body: body.into() })
    }

    fn payload(&self, message: &Message, with_excerpt: bool) -> Value {
        let alert = match message.excerpt.as_ref() {
            Some(excerpt) if with_excerpt => json!({ "title": excerpt.title(), "body": excerpt.body() }),
            // iOS calls the extension only if there is a text.
            _ => json!({ "body": self.placeholder }),
        };
        let mut aps = json!({ "alert": alert, "mutable-content": 1 });
        if message.sound {
            aps["sound"] = "default".into();
        }
        if let Some(badge) = message.badge {
            aps["badge"] = badge.into();
        }
        json!({ "aps": aps, "content": message.content() })
    }

    async fn deliver(&self, target: &Target, message: &Message) -> Outcome {
        let mut post = match self.post(target, message) {
            Ok(post) => post,
            Err(outcome) => return outcome,
        };
        let mut outcome = Outcome::later("the APNs token cannot be signed");
        for age in [RENEW, KEEP] {
            let Some(token) = self.token(age) else { return outcome };
            if post.headers.get(header::AUTHORIZATION) == Some(&token) {
                // The token is too new to be replaced.
                return outcome;
            }
            post.headers.insert(header::AUTHORIZATION, token);
            let answer = match self.client.post(&post).await {
                Ok(answer) => answer,
                Err(failure) => return failure.into(),
            };
            let remedy;
            (outcome, remedy) = read(&answer);
            match remedy {
                Some(Remedy::NewToken) => continue,
                Some(Remedy::NewConnection) => self.client.reconnect(&post.endpoint),
                None => {}
            }
            break;
        }
        outcome
    }
}

/// The change that a push needs before it is repeated.
enum Remedy {
    NewToken,
    NewConnection,
}

fn read(answer: &Answer) -> (Outcome, Option<Remedy>) {
    let json = answer.json();
    let reason = quoted(json["reason"].as_str().unwrap_or_default());
    let outcome = match (answer.status.as_u16(), reason.as_str()) {
        (410, _) => Outcome::Gone,
        (400, "BadDeviceToken") => Outcome::Unknown(format!("{reason}: {WRONG_ENVIRONMENT}")),
        // Both spellings occur.
        (403, "BadEnvironmentKeyInToken" | "BadEnvironmentKeyIdInToken") => {
            Outcome::Rejected(format!("{reason}: {LIMITED_KEY}"))
        }
        (403, "ExpiredProviderToken") => {
            return (Outcome::later("ExpiredProviderToken: check the clock of this server"), Some(Remedy::NewToken));
        }
        // These are about the connection, not about the push.
        (400, "IdleTimeout") | (403, "UnrelatedKeyIdInToken") | (503, "Shutdown") => {
            return (Outcome::TryLater { after: answer.retry_after(), reason }, Some(Remedy::NewConnection));
        }
        // A fault of the configuration, so a retry may succeed.
        (403, "InvalidProviderToken") => {
            Outcome::later("InvalidProviderToken: check push.apns.key_file, key_id and team_id")
        }
        // All pushes have the same provider token.
        (429, "TooManyProviderTokenUpdates") => {
            Outcome::Pause { scope: Scope::Service, after: answer.retry_after(), reason }
        }
        _ => Outcome::of(answer, &reason),
    };
    (outcome, None)
}

/// Returns the time when APNs discards the message. 0: it tries only once.
fn expiration(ttl: u64, now: SystemTime) -> u64 {
    if ttl == 0 { 0 } else { now.duration_since(UNIX_EPOCH).unwrap_or_default().as_secs() + ttl }
}

/// Formats an id as a UUID (RFC 9562).
fn uuid(id: [u8; 16]) -> String {
    let hex = hex::encode(id);
    [&hex[..8], &hex[8..12], &hex[12..16], &hex[16..20], &hex[20..]].join("-")
}

impl Gateway for Apns {
    fn accepts(&self, target: &Target) -> Result<(), String> {
        let Target::Apns { topic, environment, .. } = target else { return Ok(()) };
        if !self.account.topics.contains(topic) {
            return Err(format!("this server pushes to the app {} only", self.account.topics.join(" or ")));
        }
        if *environment == Environment::Sandbox && !self.account.sandbox {
            return Err("this server does not push to apps started from Xcode (push.apns.sandbox)".to_owned());
        }
        Ok(())
    }

    fn send<'a>(&'a self, target: &'a Target, message: &'a Message) -> BoxFuture<'a, Outcome> {
        self.deliver(target, message).boxed()
    }

    fn close(&self) {
        self.client.close();
    }
}

#[cfg(test)]
mod tests {
    use rove_push_fakes::Apns as Service;

    use super::*;
    use crate::key::p256;
    use crate::net::{Http, Reach, Roots};

    fn gateway(service: &Service) -> (Apns, Target) {
        let file = tempfile::NamedTempFile::new().unwrap();
        std::fs::write(file.path(), service.server.certificate()).unwrap();
        let tls = Roots::system().client(Some(file.path()), Http::Two).unwrap();
        let account = Account {
            key: p256(rove_input::pem::private_key_in(service.key().as_bytes()).unwrap().secret_der()).unwrap(),
            key_id: "ABC123DEFG".to_owned(),
            team_id: "DEF123GHIJ".to_owned(),
            topics: vec![service.topic().to_owned()],
            sandbox: false,
        };
        let url = Endpoint::parse(&service.server.url()).unwrap();
        let gateway = Apns::new(Client::new(tls, "", Reach::Anything), account, (url.clone(), url), "New".to_owned());
        let target = Target::apns(&service.register(), service.topic(), Environment::Production).unwrap();
        (gateway, target)
    }

    #[tokio::test]
    async fn an_expired_token_is_replaced_and_the_message_retried() {
        let service = Service::start().await;
        let (gateway, target) = gateway(&service);
        service.expire_tokens_after(25 * 60);
        let signed = SystemTime::now() - Duration::from_secs(30 * 60);
        let value = gateway.sign(signed).unwrap();
        *gateway.token.lock() = Some(ProviderToken { signed, value });
        let message = Message::new([0; 16], Value::Null).unwrap();
        assert_eq!(gateway.deliver(&target, &message).await, Outcome::Delivered);
        assert_eq!(service.server.requests(), 2);
    }

    #[tokio::test]
    async fn a_new_token_is_kept_even_if_the_service_calls_it_expired() {
        let service = Service::start().await;
        let (gateway, target) = gateway(&service);
        service.expire_tokens_after(0);
        let message = Message::new([0; 16], Value::Null).unwrap();
        let outcome = gateway.deliver(&target, &message).await;
        assert!(matches!(outcome, Outcome::TryLater { reason, .. } if reason.contains("clock")));
        assert_eq!(service.server.requests(), 1);
    }
}
