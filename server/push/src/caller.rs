//! Makes signed calls whose answers matter, to the few servers that the operator has named.
//!
//! Unlike pushes, these calls keep their connections also with HTTP/1.1, and wait in no queue.

use std::sync::Arc;
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use bytes::Bytes;
use http::{StatusCode, Uri};
use rustls::ClientConfig;

use crate::endpoint::Endpoint;
use crate::net::{Answer, Connector, Failure, Https, Reach, late, post};
use crate::target::Target;
use crate::web_push::check_port;
use crate::webhook::signed_headers;

/// Idle time after which a connection is closed. Many load balancers forget one after 60 s.
const IDLE: Duration = Duration::from_secs(50);
/// Limit of the idle HTTP/1.1 connections to one host: the open checks of one backend.
const IDLE_CONNECTIONS: usize = 256;
/// The part of a reply that is read. It holds the longest message with every byte escaped in JSON.
const MAX_REPLY: usize = 128 * 1_024;
/// Interval and timeout of HTTP/2 pings. All calls to a host fail while its connection is dead.
const PING: Duration = Duration::from_secs(5);

/// Why a call has no answer. The text may be logged.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum CallError {
    /// This node cannot or must not make the call.
    #[error("{0}")]
    Impossible(String),
    /// The network or the receiver has failed.
    #[error("{0}")]
    Failed(String),
}

impl From<Failure> for CallError {
    fn from(failure: Failure) -> Self {
        match failure {
            Failure::Refused(why) => Self::Impossible(why),
            Failure::Later(why) => Self::Failed(why),
        }
    }
}

/// A response with any status.
#[derive(Debug)]
pub struct Reply {
    pub status: StatusCode,
    /// At most 128 KiB.
    pub body: Bytes,
    pub retry_after: Option<Duration>,
}

/// The kind of a call. Each has its own connections, so a small call never waits for a large one.
#[derive(Debug, Clone, Copy)]
pub enum Traffic {
    Urgent,
    Bulk,
}

/// An HTTPS client that follows `[push.webhook]` and `push.allow`.
pub struct Caller {
    connector: Connector,
    ports: Vec<u16>,
    http: [Https; 2],
}

impl Caller {
    pub(crate) fn new(tls: Arc<ClientConfig>, reach: Reach, ports: Vec<u16>) -> Self {
        let connector = Connector::new(tls, "push.webhook.ca_file", reach);
        let client = || {
            Https::new(&connector, |pool| {
                pool.pool_idle_timeout(IDLE).pool_max_idle_per_host(IDLE_CONNECTIONS);
                pool.http2_keep_alive_interval(PING).http2_keep_alive_timeout(PING)
            })
        };
        let http = [client(), client()];
        Self { connector, ports, http }
    }

    /// Checks the port and the present addresses of a URL, without a connection. A name that cannot
    /// be resolved yet is accepted, because each connection is checked again.
    pub async fn accepts(&self, endpoint: &Endpoint) -> Result<(), CallError> {
        self.url(endpoint)?;
        match self.connector.addresses(endpoint.host()).await {
            Err(refused @ Failure::Refused(_)) => Err(refused.into()),
            _ => Ok(()),
        }
    }

    /// Posts signed JSON to a [`Target::Webhook`]. The receiver may get it twice.
    pub async fn call(
        &self,
        target: &Target,
        body: String,
        traffic: Traffic,
        within: Duration,
    ) -> Result<Reply, CallError> {
        let Target::Webhook { url, secret } = target else {
            return Err(CallError::Impossible("the address is no webhook".to_owned()));
        };
        let now = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default().as_secs();
        let url = self.url(url)?;
        let headers = signed_headers(secret.as_bytes(), now, &body);
        let request = post(url, headers, body.into());
        let send = || self.http[traffic as usize].send(&request);
        let exchange = async {
            let response = match send().await {
                // The host may have closed an old connection before it saw the request.
                Err(error) if error.is_broken => send().await,
                first => first,
            };
            let answer = Answer::read_up_to(response.map_err(|error| error.failure)?, MAX_REPLY).await;
            Ok(Reply { status: answer.status, retry_after: answer.retry_after(), body: answer.body })
        };
        let late = |_| Err(CallError::Failed(late(request.uri(), &format!("no answer within {within:?}"))));
        tokio::time::timeout(within, exchange).await.unwrap_or_else(late)
    }

    fn url(&self, endpoint: &Endpoint) -> Result<Uri, CallError> {
        check_port(endpoint, &self.ports)
            .map_err(|why| CallError::Impossible(format!("{why} (push.webhook.ports)")))?;
        Ok(self.connector.url(endpoint)?)
    }
}

#[cfg(test)]
mod tests {
    use rove_push_fakes::{Fault, Webhook};

    use super::*;
    use crate::net::{Allowed, Http, Roots};

    fn caller(hook: &Webhook, allow: &[&str], port: u16) -> Caller {
        let file = tempfile::NamedTempFile::new().unwrap();
        std::fs::write(file.path(), hook.server.certificate()).unwrap();
        let tls = Roots::system().client(Some(file.path()), Http::Any).unwrap();
        Caller::new(tls, Reach::Public(Arc::new(Allowed::parse(allow).unwrap())), vec![port])
    }

    async fn call(caller: &Caller, target: &Target) -> Result<Reply, CallError> {
        caller.call(target, "{}".to_owned(), Traffic::Urgent, Duration::from_secs(60)).await
    }

    #[tokio::test]
    async fn calls_keep_connections_read_little_and_follow_no_redirect() {
        for http in [rove_push_fakes::Http::One, rove_push_fakes::Http::Any] {
            let hook = Webhook::start(http).await;
            let caller = caller(&hook, &["127.0.0.1"], hook.server.port());
            let target = Target::webhook(&hook.url(), hook.secret()).unwrap();
            for _ in 0..20 {
                assert_eq!(call(&caller, &target).await.unwrap().status, 204);
            }
            // A connection returns to the pool a moment after its response.
            assert!(hook.server.connections() < 10);
            let faults =
                [(Fault::Hangup, 204, 0), (Fault::Redirect(hook.url()), 307, 0), (Fault::EndlessBody, 200, MAX_REPLY)];
            for (fault, status, bytes) in faults {
                hook.server.next(fault);
                let reply = call(&caller, &target).await.unwrap();
                assert_eq!((reply.status.as_u16(), reply.body.len()), (status, bytes));
            }
        }
    }

    #[tokio::test]
    async fn an_address_that_is_not_allowed_is_neither_set_nor_called() {
        let hook = Webhook::start(rove_push_fakes::Http::Any).await;
        let port = hook.server.port();
        for caller in [caller(&hook, &[], port), caller(&hook, &["127.0.0.1", "localhost"], 443)] {
            for host in ["127.0.0.1", "localhost"] {
                let target = Target::webhook(&format!("https://{host}:{port}/"), hook.secret()).unwrap();
                assert!(caller.accepts(target.endpoint().unwrap()).await.is_err());
                assert!(matches!(call(&caller, &target).await, Err(CallError::Impossible(_))));
            }
        }
        assert_eq!(hook.server.connections(), 0);
    }
}
