//! The backend of an app, which creates users and conversations over HTTP/3.

use std::time::{Duration, Instant};

use bytes::Bytes;
use futures::future::try_join_all;
use http::{Method, Request, StatusCode};
use rove_protocol::ids::ConversationId;
use serde_json::{Map, Value, json};

use super::accounts::{Credentials, signed_up};
use super::error::LoadError;
use super::http::{Http, Sender};
use super::service::Service;

/// The handle of the backend's bot.
pub const HANDLE: &str = "rides";
/// How long a call is repeated. A new cluster must first agree on its version.
const RETRY_FOR: Duration = Duration::from_secs(30);
const RETRY_AFTER: Duration = Duration::from_millis(100);

/// A key with all scopes, and a connection to each node. Users and conversations have numbers,
/// which also select the node of a request.
pub struct Backend {
    authorization: String,
    nodes: Vec<Http>,
}

impl Backend {
    pub async fn create(service: &Service) -> Result<Self, LoadError> {
        service.ready().await?;
        let started = Instant::now();
        let key = loop {
            match service.admin(0, &["bot", "key", "create", HANDLE, "--scopes", "all"]).await {
                Err(_) if started.elapsed() < RETRY_FOR => tokio::time::sleep(RETRY_AFTER).await,
                outcome => break outcome?,
            }
        };
        let mut backend = Self { authorization: format!("Bearer {key}"), nodes: Vec::new() };
        backend.reconnect(service).await?;
        Ok(backend)
    }

    pub async fn reconnect(&mut self, service: &Service) -> Result<(), LoadError> {
        self.nodes = try_join_all(service.nodes().iter().map(Http::connect)).await?;
        Ok(())
    }

    /// Returns the same backend with connections of its own.
    pub async fn another(&self, service: &Service) -> Result<Self, LoadError> {
        let mut other = Self { authorization: self.authorization.clone(), nodes: Vec::new() };
        other.reconnect(service).await?;
        Ok(other)
    }

    /// Sends a piece or the end of a streamed message of a conversation, and returns the answer.
    pub async fn stream(&self, number: usize, message: u32, piece: &Value) -> Result<Value, LoadError> {
        self.call(number, Method::POST, &format!("conversations/ride-{number}/streams/answer-{message}"), piece).await
    }

    /// Posts a text to a conversation, and returns the answer.
    pub async fn post(&self, number: usize, text: &str) -> Result<Value, LoadError> {
        self.call(number, Method::POST, &format!("conversations/ride-{number}/messages"), &json!({ "text": text }))
            .await
    }

    pub async fn put_user(&self, user: usize) -> Result<(), LoadError> {
        self.call(user, Method::PUT, &format!("users/user-{user}"), &json!({})).await.map(drop)
    }

    /// Logs in a new device of a user.
    pub async fn log_in(&self, user: usize) -> Result<Credentials, LoadError> {
        let answer = self.call(user, Method::POST, &format!("users/user-{user}/token"), &json!({})).await?;
        let body = json!({ "id_token": answer["token"] }).to_string();
        let (status, answer) = self.sender(user).post_json("/v1/log-in/oidc", body.into()).await?;
        signed_up(status, &answer)
    }

    /// Creates a conversation with a title, data and these users.
    pub async fn put_conversation(&self, number: usize, users: &[usize]) -> Result<ConversationId, LoadError> {
        let members: Map<_, _> = users.iter().map(|user| (format!("user-{user}"), json!("member"))).collect();
        let body = json!({ "title": format!("Ride {number}"), "data": { "ride": number }, "members": members });
        let answer = self.call(number, Method::PUT, &format!("conversations/ride-{number}"), &body).await?;
        let id = answer["id"].as_str().and_then(|id| id.parse().ok());
        match id {
            Some(id) if answer["member_count"] == users.len() && answer["data"] == body["data"] => Ok(id),
            _ => Err(LoadError::Server(format!("the new conversation differs from {body}: {answer}"))),
        }
    }

    fn sender(&self, number: usize) -> Sender {
        self.nodes[number % self.nodes.len()].sender()
    }

    async fn call(&self, number: usize, method: Method, path: &str, body: &Value) -> Result<Value, LoadError> {
        let body = Bytes::from(body.to_string());
        let started = Instant::now();
        loop {
            let request = Request::builder().method(&method).uri(format!("https://localhost/v1/app/{path}"));
            let request = request.header("authorization", &self.authorization);
            let (status, answer) = self.sender(number).ask(request, body.clone()).await?;
            if status == StatusCode::SERVICE_UNAVAILABLE && started.elapsed() < RETRY_FOR {
                tokio::time::sleep(RETRY_AFTER).await;
                continue;
            }
            return match serde_json::from_slice(&answer) {
                Ok(value) if status.is_success() => Ok(value),
                _ => Err(LoadError::Server(format!("{method} {path}: {status}: {}", String::from_utf8_lossy(&answer)))),
            };
        }
    }
}
