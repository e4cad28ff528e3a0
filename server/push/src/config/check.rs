//! Validates the configuration and loads all key files at start, before the first push needs them.

use std::collections::BTreeMap;
use std::path::Path;
use std::sync::Arc;

use ring::signature::RsaKeyPair;
use rustls_pki_types::PrivatePkcs8KeyDer;
use rustls_pki_types::pem::PemObject as _;
use serde::Deserialize;

use super::{Apns, Config, Fcm, Web, Webhook};
use crate::caller::Caller;
use crate::endpoint::Endpoint;
use crate::gateway::Gateway;
use crate::key::{PushKey, p256};
use crate::net::{Allowed, Client, Http, Reach, Roots, RootsError};
use crate::target::{Environment, Service, Target};
use crate::{apns, fcm, web_push, webhook};

const APPLE: &str = "https://api.push.apple.com";
const APPLE_SANDBOX: &str = "https://api.sandbox.push.apple.com";
const GOOGLE: &str = "https://fcm.googleapis.com";
/// The contact of a node without a public name. It gets no warning, because no operator wrote it.
const NO_CONTACT: &str = "mailto:rove@localhost";
const CA_ADVICE: &str = "give a file with certificates in PEM, or leave it out for public services";

/// An error in the configuration, with advice.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{key} = {value:?}: {what}; {advice}")]
pub struct ConfigError {
    pub key: &'static str,
    pub value: String,
    pub what: String,
    pub advice: &'static str,
}

/// The gateways of all configured services, for [`Sender::start`](crate::Sender::start).
pub struct Gateways {
    key: Arc<PushKey>,
    all: BTreeMap<Service, Arc<dyn Gateway>>,
    caller: Option<Arc<Caller>>,
}

impl Gateways {
    pub fn new(key: PushKey) -> Self {
        Self { key: Arc::new(key), all: BTreeMap::new(), caller: None }
    }

    #[must_use]
    pub fn with(mut self, service: Service, gateway: Arc<dyn Gateway>) -> Self {
        self.all.insert(service, gateway);
        self
    }

    pub fn key(&self) -> &Arc<PushKey> {
        &self.key
    }

    /// Returns `None` unless webhooks are enabled.
    pub fn caller(&self) -> Option<&Arc<Caller>> {
        self.caller.as_ref()
    }

    pub(crate) fn all(&self) -> &BTreeMap<Service, Arc<dyn Gateway>> {
        &self.all
    }
}

impl std::fmt::Debug for Gateways {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_set().entries(self.all.keys()).finish()
    }
}

/// A configuration value, for error messages.
struct Entry<'a> {
    key: &'static str,
    value: &'a dyn std::fmt::Display,
    advice: &'static str,
}

impl Entry<'_> {
    fn wrong(&self, what: impl std::fmt::Display) -> ConfigError {
        ConfigError { key: self.key, value: self.value.to_string(), what: what.to_string(), advice: self.advice }
    }
}

impl Config {
    /// Returns the values that [`Config::check`] accepts, but with which some pushes fail.
    pub fn warnings(&self) -> Vec<ConfigError> {
        let refused =
            self.web.iter().filter(|web| web.enabled && web.contact != NO_CONTACT && !has_domain(&web.contact));
        let what = "Apple refuses a contact without a dot in its domain, so Safari gets no notifications";
        refused.map(|web| web.entry().wrong(what)).collect()
    }

    /// Returns the URLs of the services that have a fixed address.
    pub fn services(&self) -> impl Iterator<Item = &str> {
        let apple = self.apns.iter().map(|apns| apns.url.as_deref().unwrap_or(APPLE));
        apple.chain(self.fcm.iter().map(|fcm| fcm.url.as_deref().unwrap_or(GOOGLE)))
    }

    /// Reads all files and checks all values. Sends nothing.
    pub fn check(&self) -> Result<Gateways, ConfigError> {
        let entry = Entry {
            key: "push.key_file",
            value: &self.key_file.display(),
            advice: "if devices have registered with a key, put your copy of it back; otherwise \
                     make one with `openssl genpkey -algorithm EC -pkeyopt ec_paramgen_curve:P-256 -out FILE` \
                     and copy it to every node",
        };
        let key = PushKey::load(&self.key_file).map_err(|error| entry.wrong(error))?;
        let allow = self.allow.join(", ");
        let entry = Entry { key: "push.allow", value: &allow, advice: "give networks or host names" };
        let reach = Reach::Public(Arc::new(Allowed::parse(&self.allow).map_err(|error| entry.wrong(error))?));
        let roots = Roots::system();
        let mut gateways = Gateways::new(key);
        // Web Push is on by default, so a system without authorities must not prevent the start.
        let web = self.web.as_ref().filter(|web| web.enabled);
        if roots.is_empty() && web.is_some_and(|web| web.ca_file.is_none()) {
            tracing::warn!("Web Push is off: {}", RootsError::None);
        } else if let Some(web) = web {
            let gateway = web.gateway(&roots, reach.clone(), gateways.key.clone())?;
            gateways = gateways.with(Service::WebPush, Arc::new(gateway));
        }
        if let Some(apns) = &self.apns {
            gateways = gateways.with(Service::Apns, Arc::new(apns.gateway(&roots)?));
        }
        if let Some(fcm) = &self.fcm {
            gateways = gateways.with(Service::Fcm, Arc::new(fcm.gateway(&roots)?));
        }
        if let Some(webhook) = self.webhook.as_ref().filter(|webhook| webhook.enabled) {
            gateways = gateways.with(Service::Webhook, Arc::new(webhook.gateway(&roots, reach.clone())?));
            gateways.caller = Some(Arc::new(webhook.caller(&roots, reach)?));
        }
        Ok(gateways)
    }
}

/// Returns a client that trusts the system's authorities and those in `ca_file`.
fn client(
    key: &'static str,
    ca_file: Option<&Path>,
    roots: &Roots,
    http: Http,
    reach: Reach,
) -> Result<Client, ConfigError> {
    let file = ca_file.unwrap_or(Path::new("")).display();
    let entry = Entry { key, value: &file, advice: CA_ADVICE };
    Ok(Client::new(roots.client(ca_file, http).map_err(|error| entry.wrong(error))?, key, reach))
}

fn check_ports(key: &'static str, ports: &[u16]) -> Result<(), ConfigError> {
    let advice = "leave it out for 443, the port of every public service";
    let entry = Entry { key, value: &"[]", advice };
    if ports.is_empty() { Err(entry.wrong("no port is allowed")) } else { Ok(()) }
}

/// Parses the base URL of a service. It has no path.
fn base(key: &'static str, url: &str) -> Result<Endpoint, ConfigError> {
    let entry = Entry { key, value: &url, advice: "give https://HOST or https://HOST:PORT, or leave it out" };
    let endpoint = Endpoint::parse(url).map_err(|error| entry.wrong(error))?;
    match endpoint.url().path_and_query().map_or("/", http::uri::PathAndQuery::as_str) {
        "/" => Ok(endpoint),
        _ => Err(entry.wrong("the URL must not have a path")),
    }
}

/// Returns whether the domain of a `mailto:` or `https:` URL has a dot between two labels.
fn has_domain(contact: &str) -> bool {
    let rest = contact.strip_prefix("https://").unwrap_or(contact);
    let authority = rest.split(['/', '?', '#']).next().unwrap_or_default();
    let host = authority.rsplit('@').next().unwrap_or_default();
    host.split(':').next().unwrap_or_default().trim_matches('.').contains('.')
}

impl Web {
    /// Returns the contact of a node whose operator has named none. `advertise` is its `host:port`,
    /// and may be empty.
    pub fn default_contact(advertise: &str) -> String {
        let own = format!("https://{}", advertise.rsplit_once(':').map_or(advertise, |(host, _)| host));
        if has_domain(&own) { own } else { NO_CONTACT.to_owned() }
    }

    fn entry(&self) -> Entry<'_> {
        Entry {
            key: "push.web.contact",
            value: &self.contact,
            advice: "give an address that push services can write to, such as mailto:admin@chat.example",
        }
    }

    fn gateway(&self, roots: &Roots, reach: Reach, key: Arc<PushKey>) -> Result<web_push::WebPush, ConfigError> {
        let rest = self.contact.strip_prefix("mailto:").or_else(|| self.contact.strip_prefix("https://"));
        if !rest.is_some_and(|rest| rest.contains(['@', '.']) && !rest.contains(char::is_whitespace)) {
            return Err(self.entry().wrong("it is neither mailto:… nor https://…"));
        }
        check_ports("push.web.ports", &self.ports)?;
        let client = client("push.web.ca_file", self.ca_file.as_deref(), roots, Http::Any, reach)?;
        Ok(web_push::WebPush::new(client, key, self.contact.clone(), self.ports.clone()))
    }
}

impl Apns {
    fn gateway(&self, roots: &Roots) -> Result<apns::Apns, ConfigError> {
        let entry = Entry {
            key: "push.apns.key_file",
            value: &self.key_file.display(),
            advice: "create a key for APNs at developer.apple.com (Certificates, Identifiers & Profiles, Keys) \
                     and give the .p8 file",
        };
        let key = rove_input::pem::private_key(&self.key_file).map_err(|error| entry.wrong(error))?;
        let key = p256(key.secret_der()).map_err(|error| entry.wrong(error))?;
        for (key, value) in [("push.apns.key_id", &self.key_id), ("push.apns.team_id", &self.team_id)] {
            let advice = "copy the 10 characters from developer.apple.com: the key's id is shown beside the key, \
                          the team's under Membership";
            if value.len() != 10 || !value.bytes().all(|byte| byte.is_ascii_alphanumeric()) {
                return Err(Entry { key, value, advice }.wrong("it is not 10 letters and digits"));
            }
        }
        let advice = "give the bundle id of the app, such as org.example.chat";
        let entry = Entry { key: "push.apns.topic", value: &self.topic, advice };
        Target::apns("00", &self.topic, Environment::Production).map_err(|error| entry.wrong(error))?;
        for topic in &self.more_topics {
            let entry = Entry { key: "push.apns.more_topics", value: topic, advice };
            Target::apns("00", topic, Environment::Production).map_err(|error| entry.wrong(error))?;
        }

        let url = |usual| base("push.apns.url", self.url.as_deref().unwrap_or(usual));
        let urls = (url(APPLE)?, url(APPLE_SANDBOX)?);
        let client = client("push.apns.ca_file", self.ca_file.as_deref(), roots, Http::Two, Reach::Anything)?;
        let account = apns::Account {
            key,
            key_id: self.key_id.clone(),
            team_id: self.team_id.clone(),
            topics: [&self.topic].into_iter().chain(&self.more_topics).cloned().collect(),
            sandbox: self.sandbox,
        };
        Ok(apns::Apns::new(client, account, urls, self.placeholder.clone()))
    }
}

/// The fields used from a service account's key file.
#[derive(Deserialize)]
struct ServiceAccount {
    project_id: String,
    private_key_id: String,
    private_key: String,
    client_email: String,
    token_uri: String,
}

impl Fcm {
    fn gateway(&self, roots: &Roots) -> Result<fcm::Fcm, ConfigError> {
        let entry = Entry {
            key: "push.fcm.service_account_file",
            value: &self.service_account_file.display(),
            advice: "create a key at console.firebase.google.com (Project settings, Service accounts) \
                     and give the JSON file",
        };
        let json = rove_input::read_text(&self.service_account_file, rove_input::SETTINGS_LIMIT);
        let json = json.map_err(|error| entry.wrong(error))?;
        // The parser's error could contain parts of the key.
        let account: ServiceAccount =
            serde_json::from_str(&json).map_err(|_| entry.wrong("it is not the JSON file of a service account"))?;
        let wrong_key = || entry.wrong("private_key is not an RSA key in PEM");
        let der = PrivatePkcs8KeyDer::from_pem_slice(account.private_key.as_bytes()).map_err(|_| wrong_key())?;
        let key = RsaKeyPair::from_pkcs8(der.secret_pkcs8_der()).map_err(|_| wrong_key())?;
        let token_url =
            Endpoint::parse(&account.token_uri).map_err(|error| entry.wrong(format!("token_uri: {error}")))?;
        let send_url = base("push.fcm.url", self.url.as_deref().unwrap_or(GOOGLE))?
            .at(&format!("/v1/projects/{}/messages:send", account.project_id))
            .map_err(|error| entry.wrong(format!("project_id: {error}")))?;
        let client = client("push.fcm.ca_file", self.ca_file.as_deref(), roots, Http::Any, Reach::Anything)?;
        let account = fcm::Account {
            key,
            key_id: account.private_key_id,
            email: account.client_email,
            token_url,
            send_url,
            collapse: self.collapse,
        };
        Ok(fcm::Fcm::new(client, account))
    }
}

impl Webhook {
    fn gateway(&self, roots: &Roots, reach: Reach) -> Result<webhook::Webhook, ConfigError> {
        check_ports("push.webhook.ports", &self.ports)?;
        let client = client("push.webhook.ca_file", self.ca_file.as_deref(), roots, Http::Any, reach)?;
        Ok(webhook::Webhook::new(client, self.ports.clone()))
    }

    fn caller(&self, roots: &Roots, reach: Reach) -> Result<Caller, ConfigError> {
        let file = self.ca_file.as_deref().unwrap_or(Path::new("")).display();
        let entry = Entry { key: "push.webhook.ca_file", value: &file, advice: CA_ADVICE };
        let tls = roots.client(self.ca_file.as_deref(), Http::Any).map_err(|error| entry.wrong(error))?;
        Ok(Caller::new(tls, reach, self.ports.clone()))
    }
}
