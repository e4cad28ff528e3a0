//! The gateway to webhooks: signed JSON, posted to a user's own server.
//!
//! The header is `Rove-Signature: t=<seconds since 1970>,v1=<hex>`. `v1` is the HMAC-SHA256 of
//! `<t>.<body>` with the receiver's secret. Retries have the same `id` in the body and a new
//! signature.
//!
//! Each call also has the three headers of Standard Webhooks, so that its libraries verify it.

use std::time::{SystemTime, UNIX_EPOCH};

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use base64::engine::{DecodePaddingMode, GeneralPurpose, GeneralPurposeConfig};
use futures::FutureExt as _;
use futures::future::BoxFuture;
use http::{HeaderMap, HeaderName, HeaderValue, header};
use ring::{digest, hmac};

use crate::gateway::{Gateway, Outcome};
use crate::message::Message;
use crate::net::{Client, Post};
use crate::target::Target;
use crate::web_push::{check_port, wrong_target};

/// The beginning of a secret in the form of Standard Webhooks. Its key follows in base64.
pub const SECRET_PREFIX: &str = "whsec_";

/// Sends to users' own servers.
pub(crate) struct Webhook {
    client: Client,
    ports: Vec<u16>,
}

impl Webhook {
    pub(crate) fn new(client: Client, ports: Vec<u16>) -> Self {
        Self { client, ports }
    }

    fn post(&self, target: &Target, message: &Message, now: u64) -> Result<Post, Outcome> {
        let Target::Webhook { url, secret } = target else { return Err(wrong_target()) };
        check_port(url, &self.ports).map_err(Outcome::Rejected)?;
        let mut json = message.to_json(true);
        json["id"] = hex::encode(message.id()).into();
        let body = json.to_string();
        let headers = signed_headers(secret.as_bytes(), now, &body);
        Ok(Post { endpoint: url.clone(), headers, body: body.into() })
    }
}

pub(crate) fn signed_headers(secret: &[u8], now: u64, body: &str) -> HeaderMap {
    let mut headers = HeaderMap::new();
    headers.insert(header::CONTENT_TYPE, HeaderValue::from_static("application/json"));
    headers.insert(header::USER_AGENT, HeaderValue::from_static("rove"));
    // A retry with the same body has the same id.
    let id = format!("msg_{}", hex::encode(&digest::digest(&digest::SHA256, body.as_bytes()).as_ref()[..16]));
    for (name, value) in [
        ("rove-signature", signature(secret, now, body)),
        ("webhook-signature", standard_signature(secret, &id, now, body)),
        ("webhook-timestamp", now.to_string()),
        ("webhook-id", id),
    ] {
        if let Ok(value) = HeaderValue::try_from(value) {
            headers.insert(HeaderName::from_static(name), value);
        }
    }
    headers
}

/// Returns the key in a secret of Standard Webhooks. Its base64 may lack the padding.
pub fn decoded_secret(secret: &[u8]) -> Option<Vec<u8>> {
    let config = GeneralPurposeConfig::new().with_decode_padding_mode(DecodePaddingMode::Indifferent);
    let engine = GeneralPurpose::new(&base64::alphabet::STANDARD, config.with_decode_allow_trailing_bits(true));
    engine.decode(secret.strip_prefix(SECRET_PREFIX.as_bytes())?).ok()
}

/// A secret of another form is the key itself.
fn standard_signature(secret: &[u8], id: &str, now: u64, body: &str) -> String {
    let decoded = decoded_secret(secret);
    let key = hmac::Key::new(hmac::HMAC_SHA256, decoded.as_deref().unwrap_or(secret));
    format!("v1,{}", STANDARD.encode(hmac::sign(&key, format!("{id}.{now}.{body}").as_bytes())))
}

fn signature(secret: &[u8], now: u64, body: &str) -> String {
    let key = hmac::Key::new(hmac::HMAC_SHA256, secret);
    let tag = hmac::sign(&key, format!("{now}.{body}").as_bytes());
    format!("t={now},v1={}", hex::encode(tag))
}

impl Gateway for Webhook {
    fn accepts(&self, target: &Target) -> Result<(), String> {
        target.endpoint().map_or(Ok(()), |url| check_port(url, &self.ports))
    }

    fn send<'a>(&'a self, target: &'a Target, message: &'a Message) -> BoxFuture<'a, Outcome> {
        async move {
            let now = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default().as_secs();
            let post = match self.post(target, message, now) {
                Ok(post) => post,
                Err(outcome) => return outcome,
            };
            match self.client.post(&post).await {
                Ok(answer) if answer.status == 410 => Outcome::Gone,
                Ok(answer) => Outcome::of(&answer, ""),
                Err(failure) => failure.into(),
            }
        }
        .boxed()
    }

    fn close(&self) {
        self.client.close();
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_signature_covers_time_and_body() {
        let file: serde_json::Value = serde_json::from_str(include_str!("../../../spec/http.json")).unwrap();
        for vector in file["webhook_signatures"].as_array().unwrap() {
            let text = |key: &str| vector[key].as_str().unwrap();
            let headers = signed_headers(text("secret").as_bytes(), vector["time"].as_u64().unwrap(), text("body"));
            assert_eq!(headers["rove-signature"], text("header"));
            assert_eq!(headers["webhook-id"], text("webhook_id"));
            assert_eq!(headers["webhook-signature"], text("webhook_signature"));
        }
    }
}
