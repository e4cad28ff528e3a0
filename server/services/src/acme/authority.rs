//! The requests to the certificate authority (RFC 8555).

use std::net::IpAddr;
use std::path::Path;
use std::time::Duration;

use bytes::Bytes;
use futures::future::BoxFuture;
use http_body_util::{BodyExt as _, Limited};
use instant_acme::{
    Account, AccountCredentials, AuthorizationStatus, BodyWrapper, BytesResponse, CertificateIdentifier, ChallengeType,
    Error, HttpClient, Identifier, NewAccount, NewOrder, Order, OrderStatus, Problem, RetryPolicy,
};
use rove_push::{Proxy, is_proxy_page};
use rove_server_node::tls::Identity;
use serde::{Deserialize, Serialize};
use x509_parser::extensions::ParsedExtension;

use super::advice::Window;
use super::decision::Names;
use super::record;
use crate::config::AcmeSection;

/// Limit of one request: 30 s. The authority checks names and signs between requests.
const REQUEST_WITHIN: Duration = Duration::from_secs(30);
/// Limit of a response: 1 MiB, far above an order with 100 names.
const RESPONSE_BYTES: usize = 1 << 20;
/// Limit of a chain: 32 KiB, so that it fits into an answer between nodes. Usual ones have 4 KiB.
const CHAIN_BYTES: usize = 32 * 1_024;
/// Polls an order for up to 2 min: the authority waits 30 s for a name that does not answer.
const POLLING: RetryPolicy = RetryPolicy::new().backoff(1.5).timeout(Duration::from_secs(120));

/// Why the authority has not issued a certificate.
#[derive(Debug)]
pub(super) struct Failure {
    /// For the operator.
    pub(super) reason: String,
    /// The names that the authority has blamed.
    pub(super) refused: Names,
}

impl From<String> for Failure {
    fn from(reason: String) -> Self {
        Self { reason, refused: Names::new() }
    }
}

/// The file with the account of this node. It has the account's private key.
#[derive(Serialize, Deserialize)]
struct SavedAccount {
    directory: String,
    email: String,
    credentials: AccountCredentials,
}

/// An account at the authority.
pub(super) struct Authority(Account);

impl Authority {
    /// Opens the account in `file`. Creates one if the settings have changed, or if the authority
    /// no longer accepts it.
    pub(super) async fn open(section: &AcmeSection, file: &Path) -> Result<Self, String> {
        let client = Client::new(section)?;
        let builder = || Account::builder_with_http(Box::new(client.clone()));
        let failed = |error: Error| match error {
            Error::Json(_) => {
                format!("{} does not answer like an ACME server; check acme.directory", section.directory)
            }
            error => format!("no account at {}: {}", section.directory, describe(&error)),
        };
        let contact = format!("mailto:{}", section.email);
        let contact = [contact.as_str()];
        let saved = record::read::<SavedAccount>(file);
        if let Some(saved) = saved.filter(|saved| saved.directory == section.directory && saved.email == section.email)
        {
            let account = builder().from_credentials(saved.credentials).await.map_err(failed)?;
            // Changes nothing, but shows whether the account exists.
            match account.update_contacts(&contact).await {
                Ok(()) => return Ok(Self(account)),
                Err(Error::Api(problem)) if is_about_a_lost_account(&problem) => {}
                Err(error) => return Err(failed(error)),
            }
        }
        let new = NewAccount { contact: &contact, terms_of_service_agreed: true, only_return_existing: false };
        let (account, credentials) = builder().create(&new, section.directory.clone(), None).await.map_err(failed)?;
        let saved = SavedAccount { directory: section.directory.clone(), email: section.email.clone(), credentials };
        record::write(file, &saved).await?;
        Ok(Self(account))
    }

    pub(super) fn thumbprint(&self) -> &str {
        self.0.key_thumbprint()
    }

    /// Asks when the certificate of `identity` should be renewed. `None` if the authority has no
    /// such information.
    pub(super) async fn window(&self, identity: &Identity) -> Result<Option<Window>, String> {
        let Some(id) = identifier(identity) else { return Ok(None) };
        let (info, pause) = match self.0.renewal_info(&id).await {
            Err(Error::Unsupported(_)) => return Ok(None),
            answer => answer.map_err(|error| describe(&error))?,
        };
        let window = info.suggested_window;
        let [start, end] = [window.start, window.end].map(|time| u64::try_from(time.unix_timestamp()).unwrap_or(0));
        Ok(Some(Window { times: start..end, ask_after: pause.as_secs() }))
    }

    /// Orders a certificate for the key of `identity`. Returns the chain in PEM.
    pub(super) async fn order(&self, names: &Names, identity: &Identity) -> Result<String, Failure> {
        let request = identity.signing_request(names.iter().cloned().collect()).map_err(|error| error.to_string())?;
        let failed = |error: Error| Failure { reason: describe(&error), refused: blamed(&error, names) };
        let identifiers: Vec<_> = names.iter().cloned().map(Identifier::Dns).collect();
        // An order that names its predecessor is free of rate limits. The authority refuses that
        // for the certificate of another account, or of other names.
        let mut order = Err(Error::Unsupported("a predecessor"));
        if let Some(id) = identifier(identity) {
            order = self.0.new_order(&NewOrder::new(&identifiers).replaces(id)).await;
        }
        if order.is_err() {
            order = self.0.new_order(&NewOrder::new(&identifiers)).await;
        }
        let mut order = order.map_err(failed)?;
        if let Err(error) = prove(&mut order).await {
            return Err(failed_challenges(&mut order).await.unwrap_or_else(|| failed(error)));
        }
        order.finalize_csr(&request).await.map_err(failed)?;
        let chain = order.poll_certificate(&POLLING).await.map_err(failed)?;
        if chain.len() > CHAIN_BYTES {
            return Err(format!("the chain of the authority has more than {CHAIN_BYTES} bytes").into());
        }
        Ok(chain)
    }
}

/// Returns the name of a certificate in RFC 9773. A self-signed one has none.
fn identifier(identity: &Identity) -> Option<CertificateIdentifier<'static>> {
    let (_, parsed) = x509_parser::parse_x509_certificate(identity.chain().first()?).ok()?;
    let key = parsed.extensions().iter().find_map(|extension| match extension.parsed_extension() {
        ParsedExtension::AuthorityKeyIdentifier(authority) => authority.key_identifier.as_ref(),
        _ => None,
    })?;
    Some(CertificateIdentifier::new(key.0.into(), parsed.raw_serial().into()))
}

/// Asks the authority to check all names, and waits for the result.
async fn prove(order: &mut Order) -> Result<(), Error> {
    let mut authorizations = order.authorizations();
    while let Some(authorization) = authorizations.next().await {
        let mut authorization = authorization?;
        if authorization.status == AuthorizationStatus::Pending {
            let mut challenge = authorization.challenge(ChallengeType::Http01).ok_or(Error::Unsupported("HTTP-01"))?;
            challenge.set_ready().await?;
        }
    }
    match order.poll_ready(&POLLING).await? {
        OrderStatus::Ready => Ok(()),
        _ => Err(Error::Other("the authority has rejected the order".into())),
    }
}

/// Returns the names whose check has failed, with the reasons. `None` if there are none.
async fn failed_challenges(order: &mut Order) -> Option<Failure> {
    let mut refused = Names::new();
    let mut reasons = Vec::new();
    let mut authorizations = order.authorizations();
    while let Some(authorization) = authorizations.next().await {
        let mut authorization = authorization.ok()?;
        let state = authorization.refresh().await.ok()?;
        if state.status == AuthorizationStatus::Invalid {
            let name = state.identifier().to_string();
            let problem = state.challenges.iter().find_map(|challenge| challenge.error.as_ref());
            reasons.push(format!("{name}: {}", problem.map_or_else(|| "no reason".to_owned(), text_of)));
            refused.insert(name);
        }
    }
    let advice = "each name must lead to acme.listen of a node, on port 80";
    (!refused.is_empty()).then(|| Failure { reason: format!("{advice}; {}", reasons.join("; ")), refused })
}

fn is_about_a_lost_account(problem: &Problem) -> bool {
    let kind = problem.r#type.as_deref().and_then(|kind| kind.strip_prefix("urn:ietf:params:acme:error:"));
    // A deactivated account is "unauthorized".
    matches!(kind, Some("accountDoesNotExist" | "unauthorized"))
}

/// Returns the names that an error is about. Authorities list several, and quote a single one.
fn blamed(error: &Error, names: &Names) -> Names {
    let Error::Api(problem) = error else { return Names::new() };
    let is_blamed = |name: &&String| {
        let listed = Some(Identifier::Dns((*name).clone()));
        problem.subproblems.iter().any(|part| part.identifier == listed)
            || problem.detail.as_ref().is_some_and(|detail| detail.contains(&format!("\"{name}\"")))
    };
    names.iter().filter(is_blamed).cloned().collect()
}

fn text_of(problem: &Problem) -> String {
    problem.to_string().trim_start_matches("API error: ").to_owned()
}

fn describe(error: &Error) -> String {
    match error {
        Error::Api(problem) => format!("the authority answers: {}", text_of(problem)),
        error => error.to_string(),
    }
}

/// Returns an error with its causes, which reqwest does not print.
fn with_causes(error: &(dyn std::error::Error + 'static)) -> String {
    let causes = std::iter::successors(Some(error), |error| error.source());
    causes.map(ToString::to_string).collect::<Vec<_>>().join(": ")
}

#[derive(Clone)]
struct Client {
    http: reqwest::Client,
    is_direct: bool,
}

impl Client {
    fn new(section: &AcmeSection) -> Result<Self, String> {
        // reqwest uses the provider of the process. An error means that it is installed already.
        let _ = rustls::crypto::ring::default_provider().install_default();
        let mut builder = reqwest::Client::builder().https_only(true).timeout(REQUEST_WITHIN);
        if let Some(roots) = section.roots().map_err(|error| error.to_string())? {
            let roots: Result<Vec<_>, _> = roots.iter().map(|root| reqwest::Certificate::from_der(root)).collect();
            builder = builder.tls_certs_only(roots.map_err(|error| with_causes(&error))?);
        }
        // The proxy in HTTPS_PROXY cannot reach this machine's loopback.
        let is_local = |host: &str| {
            host == "localhost" || host.trim_matches(['[', ']']).parse::<IpAddr>().is_ok_and(|ip| ip.is_loopback())
        };
        let proxy = Proxy::installed();
        let is_direct =
            proxy.is_none() && section.directory.parse::<http::Uri>().is_ok_and(|uri| uri.host().is_some_and(is_local));
        if let Some(proxy) = proxy {
            let all = reqwest::Proxy::all(proxy.secret_url()).map_err(|_| format!("{proxy} cannot be used"))?;
            builder = builder.proxy(all.no_proxy(reqwest::NoProxy::from_string(proxy.exceptions())));
        } else if is_direct {
            builder = builder.no_proxy();
        }
        builder.build().map(|http| Self { http, is_direct }).map_err(|error| with_causes(&error))
    }
}

impl HttpClient for Client {
    fn request(&self, request: http::Request<BodyWrapper<Bytes>>) -> BoxFuture<'static, Result<BytesResponse, Error>> {
        let client = self.http.clone();
        let url = request.uri().clone();
        let hop = if self.is_direct { None } else { Proxy::hop_to(&url) };
        Box::pin(async move {
            let (head, body) = request.into_parts();
            let Ok(body) = body.collect().await;
            let failed = |error: reqwest::Error| {
                let mut text = with_causes(&error);
                if text.contains("UnknownIssuer") {
                    text.push_str("; for a private authority, set acme.ca_file");
                }
                Error::Other(text.into())
            };
            let request = http::Request::from_parts(head, body.to_bytes()).try_into().map_err(failed)?;
            let response = match (client.execute(request).await, hop) {
                (Err(error), Some(hop)) => {
                    let text = failed(error).to_string();
                    return Err(Error::Other(hop.explain(&url, text).await.into()));
                }
                (Ok(page), Some(hop)) if is_proxy_page(page.status(), page.headers()) => {
                    return Err(Error::Other(hop.refusal(page.status(), url.host().unwrap_or_default()).into()));
                }
                (result, _) => http::Response::<reqwest::Body>::from(result.map_err(failed)?),
            };
            Ok(response.map(|body| Limited::new(body, RESPONSE_BYTES)).into())
        })
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn listed_and_quoted_names_are_blamed() {
        let names = Names::from(["a.test", "b.test", "x.a.test"].map(str::to_owned));
        let of = |problem| Vec::from_iter(blamed(&Error::Api(serde_json::from_value(problem).unwrap()), &names));
        assert_eq!(of(json!({"detail": "no certificate for \"x.a.test\""})), ["x.a.test"]);
        assert_eq!(of(json!({"subproblems": [{"identifier": {"type": "dns", "value": "b.test"}}]})), ["b.test"]);
        assert_eq!(of(json!({"detail": "the service is busy"})), [""; 0]);
    }
}
