//! The gateway to WebPush services (RFC 8030), for browsers and for UnifiedPush on Android.
//! Messages are encrypted for the device.

mod encrypt;
mod vapid;

use std::sync::Arc;
use std::time::SystemTime;

use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use futures::FutureExt as _;
use futures::future::BoxFuture;
use http::{HeaderMap, HeaderName, HeaderValue, header};

use crate::endpoint::Endpoint;
use crate::gateway::{Gateway, Outcome, quoted};
use crate::key::PushKey;
use crate::message::{Message, Urgency};
use crate::net::{Client, Post};
use crate::target::Target;
use encrypt::{MAX_PLAIN, encrypt};
use vapid::Vapid;

/// Apple's answer to a VAPID token that it refuses, with advice.
const BAD_TOKEN: &str = "BadJwtToken: check the clock, and that advertise or push.web.contact has a public name";

/// Sends to WebPush services.
pub(crate) struct WebPush {
    client: Client,
    vapid: Vapid,
    ports: Vec<u16>,
}

impl WebPush {
    pub(crate) fn new(client: Client, key: Arc<PushKey>, contact: String, ports: Vec<u16>) -> Self {
        Self { client, vapid: Vapid::new(key, contact), ports }
    }

    fn post(&self, target: &Target, message: &Message) -> Result<Post, Outcome> {
        let Target::WebPush { endpoint, p256dh, auth } = target else { return Err(wrong_target()) };
        check_port(endpoint, &self.ports).map_err(Outcome::Rejected)?;
        let mut plain = message.to_json(true).to_string();
        if plain.len() > MAX_PLAIN {
            plain = message.to_json(false).to_string();
        }
        // The key is not on the curve, so no browser can have this subscription.
        let body = encrypt(p256dh, auth, plain.as_bytes()).map_err(|_| Outcome::Gone)?;
        let authorization = self.vapid.authorization(endpoint, SystemTime::now());
        let authorization = authorization.ok_or_else(|| Outcome::later("the VAPID token cannot be signed"))?;
        let urgency = match message.urgency {
            Urgency::VeryLow => "very-low",
            Urgency::Low => "low",
            Urgency::Normal => "normal",
            Urgency::High => "high",
        };
        let mut headers = HeaderMap::new();
        headers.insert(header::AUTHORIZATION, authorization);
        headers.insert(header::CONTENT_TYPE, HeaderValue::from_static("application/octet-stream"));
        headers.insert(header::CONTENT_ENCODING, HeaderValue::from_static("aes128gcm"));
        headers.insert(HeaderName::from_static("ttl"), message.ttl_seconds().into());
        headers.insert(HeaderName::from_static("urgency"), HeaderValue::from_static(urgency));
        // 24 bytes are 32 characters, the maximum length of a topic.
        if let Some(topic) = message.collapse_id(target)
            && let Ok(topic) = HeaderValue::try_from(URL_SAFE_NO_PAD.encode(topic))
        {
            headers.insert(HeaderName::from_static("topic"), topic);
        }
        Ok(Post { endpoint: endpoint.clone(), headers, body: body.into() })
    }
}

impl Gateway for WebPush {
    fn accepts(&self, target: &Target) -> Result<(), String> {
        target.endpoint().map_or(Ok(()), |endpoint| check_port(endpoint, &self.ports))
    }

    fn send<'a>(&'a self, target: &'a Target, message: &'a Message) -> BoxFuture<'a, Outcome> {
        async move {
            let post = match self.post(target, message) {
                Ok(post) => post,
                Err(outcome) => return outcome,
            };
            match self.client.post(&post).await {
                Ok(answer) if matches!(answer.status.as_u16(), 404 | 410) => Outcome::Gone,
                Ok(answer) if answer.json()["reason"] == "BadJwtToken" => Outcome::of(&answer, BAD_TOKEN),
                Ok(answer) => Outcome::of(&answer, &quoted(&String::from_utf8_lossy(&answer.body))),
                Err(failure) => failure.into(),
            }
        }
        .boxed()
    }

    fn close(&self) {
        self.client.close();
    }
}

/// Checks that the operator allows the port of an endpoint.
pub(crate) fn check_port(endpoint: &Endpoint, ports: &[u16]) -> Result<(), String> {
    if ports.contains(&endpoint.port()) || ports.contains(&0) {
        return Ok(());
    }
    let allowed: Vec<String> = ports.iter().map(ToString::to_string).collect();
    Err(format!("port {} of the URL is not allowed here; allowed: {}", endpoint.port(), allowed.join(", ")))
}

/// Returns the outcome for a target of another service.
pub(crate) fn wrong_target() -> Outcome {
    Outcome::Rejected("the target belongs to another push service".to_owned())
}
