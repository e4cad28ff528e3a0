//! The outgoing proxy of the process, and the rules for which hosts it is used.

use std::net::IpAddr;
use std::sync::{Arc, LazyLock};

use http::Uri;
use hyper_util::client::proxy::matcher::Matcher;
use ipnet::IpNet;
use parking_lot::RwLock;
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, percent_decode_str, percent_encode};
use url::Url;

use super::Hop;

/// The services from which a machine in a cloud gets its keys. A proxy would get its own keys.
const METADATA: &str = "169.254.0.0/16,fd00:ec2::/32,metadata.google.internal";
const LOOPBACK: &str = "localhost,127.0.0.0/8,::1";
/// The library's `*` matches only names.
const EVERYTHING: &str = "*,0.0.0.0/0,::/0";
/// The push services of the large browsers. No user controls the addresses in these domains.
const BROWSERS: [&str; 4] = ["fcm.googleapis.com", "push.services.mozilla.com", "push.apple.com", "notify.windows.com"];

static INSTALLED: RwLock<Option<Arc<Proxy>>> = RwLock::new(None);
static ENVIRONMENT: LazyLock<Matcher> = LazyLock::new(|| {
    let read = |name: &str| std::env::var(name).or_else(|_| std::env::var(name.to_lowercase())).unwrap_or_default();
    let [all, http, https] = ["ALL_PROXY", "HTTP_PROXY", "HTTPS_PROXY"].map(|name| escape_credentials(&read(name)));
    Matcher::builder().all(all).http(http).https(https).no(read("NO_PROXY")).build()
});

/// A wrong key of `[proxy]`. It has no part of the URL, which may contain a password anywhere.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ProxyError {
    pub key: &'static str,
    pub value: String,
    pub advice: &'static str,
}

/// The checked values of `[proxy]`.
pub struct Proxy {
    /// With the user and the password.
    url: String,
    address: Uri,
    /// In the syntax of `NO_PROXY`.
    exceptions: String,
    matcher: Matcher,
    by_name: Vec<String>,
}

impl Proxy {
    /// Checks the values. `password` replaces one in the URL.
    pub fn new(url: &str, password: Option<&str>, except: &[String], by_name: &[String]) -> Result<Self, ProxyError> {
        let (address, url) =
            parse(url, password).map_err(|advice| ProxyError { key: "proxy.url", value: "…".to_owned(), advice })?;
        let wrong = |key, entry: &str, advice| ProxyError {
            key,
            value: entry.rsplit('@').next().unwrap_or_default().to_owned(),
            advice,
        };
        let mut exceptions = vec![METADATA.to_owned()];
        // A proxy on another machine would connect to its own loopback.
        exceptions.extend((!is_loopback(&address)).then(|| LOOPBACK.to_owned()));
        for entry in except {
            let advice = "give domains, addresses or networks without a port, such as corp.example or 10.0.0.0/8";
            exceptions.push(exception(entry).ok_or_else(|| wrong("proxy.except", entry, advice))?);
        }
        let advice = "give domains in which no user can create names, such as hooks.example";
        let by_name = by_name.iter().map(|entry| domain(entry).ok_or_else(|| wrong("proxy.by_name", entry, advice)));
        let exceptions = exceptions.join(",");
        let matcher = Matcher::builder().all(&url).no(&exceptions).build();
        Ok(Self { url, address, exceptions, matcher, by_name: by_name.collect::<Result<_, _>>()? })
    }

    /// Sets the proxy for all new connections of the process. With `None`, the environment counts.
    /// Returns whether the URL or the password has changed.
    pub fn install(proxy: Option<Self>) -> bool {
        let mut installed = INSTALLED.write();
        let changed = installed.as_ref().map(|old| &old.url) != proxy.as_ref().map(|new| &new.url);
        *installed = proxy.map(Arc::new);
        changed
    }

    pub fn installed() -> Option<Arc<Self>> {
        INSTALLED.read().clone()
    }

    /// Returns the URL with its password, for an HTTP library.
    pub fn secret_url(&self) -> &str {
        &self.url
    }

    /// Returns all hosts that are reached directly, in the syntax of `NO_PROXY`.
    pub fn exceptions(&self) -> &str {
        &self.exceptions
    }

    /// Checks that the port of the proxy is open.
    pub async fn probe(&self) -> Result<(), String> {
        Hop::new(self.address.clone(), None, Hop::SETTING).connect().await.map(drop)
    }

    /// Returns the proxy for `target`: the installed one, or else that of the environment.
    pub fn hop_to(target: &Uri) -> Option<Hop> {
        let variable = if target.scheme_str() == Some("http") { "HTTP_PROXY" } else { "HTTPS_PROXY" };
        Self::installed().map_or_else(|| hop(&ENVIRONMENT, target, variable), |proxy| proxy.hop(target))
    }

    /// Returns the proxy for `target` that a bucket has in its own options.
    pub fn hop_of_bucket(url: &str, exceptions: &str, target: &Uri) -> Option<Hop> {
        hop(&Matcher::builder().all(escape_credentials(url)).no(exceptions).build(), target, "the option proxy_url")
    }

    fn hop(&self, target: &Uri) -> Option<Hop> {
        hop(&self.matcher, target, Hop::SETTING)
    }
}

impl std::fmt::Display for Proxy {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "{}", Hop::new(self.address.clone(), None, Hop::SETTING))
    }
}

impl std::fmt::Debug for Proxy {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "{self}")
    }
}

fn hop(matcher: &Matcher, target: &Uri, source: &'static str) -> Option<Hop> {
    let found = matcher.intercept(target)?;
    Some(Hop::new(found.uri().clone(), found.basic_auth().cloned(), source))
}

/// Escapes the user and the password in a URL. The library would take a part of a password with
/// `@`, `#`, `/` or `?` for the host, which errors show.
fn escape_credentials(url: &str) -> String {
    const ESCAPED: &AsciiSet = &NON_ALPHANUMERIC.remove(b':').remove(b'%');
    let Some((head, place)) = url.rsplit_once('@') else { return url.to_owned() };
    let (scheme, credentials) = head.split_once("://").unwrap_or(("http", head));
    format!("{scheme}://{}@{place}", percent_encode(credentials.as_bytes(), ESCAPED))
}

/// Returns the text of a timeout, with the proxy that may have caused it.
pub(crate) fn late(url: &Uri, text: &str) -> String {
    match Proxy::hop_to(url) {
        Some(hop) if hop.is_setting() => format!("{text}, through {hop}"),
        Some(hop) => format!("{text}; to use only {hop}, set proxy.url"),
        None => text.to_owned(),
    }
}

/// Returns whether the proxy may resolve a name that a user has supplied.
pub(super) fn goes_by_name(proxy: Option<&Proxy>, host: &str) -> bool {
    let listed = proxy.into_iter().flat_map(|proxy| &proxy.by_name).map(String::as_str);
    let is_in = |domain: &str| host.strip_suffix(domain).is_some_and(|rest| rest.is_empty() || rest.ends_with('.'));
    listed.chain(BROWSERS).any(is_in)
}

/// Returns the host without the brackets of an IPv6 address.
pub(super) fn host_of(url: &Uri) -> &str {
    url.host().unwrap_or_default().trim_matches(['[', ']'])
}

pub(super) fn is_loopback(url: &Uri) -> bool {
    host_of(url) == "localhost" || host_of(url).parse().is_ok_and(|ip: IpAddr| ip.to_canonical().is_loopback())
}

/// Returns the URL without and with its credentials. These may have any character: only `%` must
/// be escaped.
fn parse(text: &str, password: Option<&str>) -> Result<(Uri, String), &'static str> {
    const FORM: &str = "give http://HOST:PORT, or http://USER@HOST:PORT with proxy.password_file";
    let rest = match text.split_once("://") {
        Some((scheme, rest)) if scheme.eq_ignore_ascii_case("http") => rest,
        Some(_) => return Err("use http://: the node speaks CONNECT to the proxy, and TLS inside of the tunnel"),
        None => text,
    };
    let (credentials, place) = rest.rsplit_once('@').unwrap_or(("", rest));
    let url = Url::parse(&format!("http://{place}")).map_err(|_| FORM)?;
    if url.path() != "/" || url.query().is_some() || url.fragment().is_some() || url.port() == Some(0) {
        return Err(FORM);
    }
    let place = format!("{}:{}", url.host_str().ok_or(FORM)?, url.port().unwrap_or(80));
    let (user, own) = credentials.split_once(':').map_or((credentials, None), |(user, own)| (user, Some(own)));
    let escaped = |bytes: &[u8]| percent_encode(bytes, NON_ALPHANUMERIC).to_string();
    let typed = |text: &str| escaped(&percent_decode_str(text).collect::<Vec<_>>());
    let full = match password.map(|password| escaped(password.as_bytes())).or_else(|| own.map(typed)) {
        Some(_) if user.is_empty() => return Err("a password needs a user: give http://USER@HOST:PORT"),
        Some(password) => format!("http://{}:{password}@{place}", typed(user)),
        // Attempts with an empty password could lock the user's account.
        None => format!("http://{place}"),
    };
    // The library would ignore a URL that it cannot parse, and connect directly.
    full.parse::<Uri>().map_err(|_| FORM)?;
    Ok((format!("http://{place}").parse().map_err(|_| FORM)?, full))
}

fn exception(entry: &str) -> Option<String> {
    match entry.trim_matches(['[', ']']) {
        "*" => Some(EVERYTHING.to_owned()),
        bare if bare.parse::<IpAddr>().is_ok() || bare.parse::<IpNet>().is_ok() => Some(bare.to_owned()),
        _ => domain(entry),
    }
}

fn domain(entry: &str) -> Option<String> {
    let name = entry.strip_prefix("*.").unwrap_or(entry).trim_matches('.');
    let is_name = name.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"-._".contains(&byte));
    (is_name && name.contains(|c: char| c.is_ascii_alphabetic())).then(|| name.to_ascii_lowercase())
}

#[cfg(test)]
mod tests {
    use base64::Engine as _;

    use super::*;

    fn proxy(url: &str, except: &str, by_name: &str) -> Result<Proxy, ProxyError> {
        let list = |text: &str| text.split_whitespace().map(str::to_owned).collect::<Vec<_>>();
        Proxy::new(url, None, &list(except), &list(by_name))
    }

    #[test]
    fn a_password_with_any_character_is_sent_and_never_shown() {
        let target = Uri::from_static("https://a.example");
        for password in (' '..='~').chain(['ü']).map(|c| format!("rope{c}rope")) {
            let wanted = base64::engine::general_purpose::STANDARD.encode(format!("me@corp:{password}"));
            let in_url = proxy(&format!("HTTP://me@corp:{password}@p.example:3128/"), "", "");
            for proxy in [in_url, Proxy::new("me%40corp:old@p.example:3128", Some(&password), &[], &[])] {
                let proxy = proxy.unwrap();
                let found = proxy.matcher.intercept(&target).unwrap();
                assert_eq!(found.basic_auth().unwrap().to_str().unwrap(), format!("Basic {wanted}"));
                assert!(!format!("{proxy:?} {:?}", proxy.hop(&target)).contains("rope"));
            }
        }
        for url in ["socks5://me:rope@p", "http://me:rope", "p:3128:me:rope", "http://:rope@p", "http://p/rope", ""] {
            assert!(!format!("{:?}", proxy(url, "", "").unwrap_err()).contains("rope"));
        }
    }

    #[test]
    fn no_part_of_an_unescaped_password_becomes_the_host() {
        let target = Uri::from_static("https://a.example");
        for c in (' '..='~').chain(['ü']) {
            for url in [format!("http://me:a@rope{c}1@p.example:3128/"), format!("me:2024{c}rope@p.example:3128")] {
                let shown = Proxy::hop_of_bucket(&url, "", &target).map(|hop| hop.to_string());
                assert_eq!(shown.as_deref(), Some("the proxy p.example:3128 (the option proxy_url)"), "{url}");
            }
        }
    }

    #[test]
    fn exceptions_and_the_own_machine_are_reached_directly() {
        for (url, except, host, is_direct) in [
            ("p:1", "*.Corp.example", "s3.corp.example", true),
            ("p:1", "corp.example", "notcorp.example", false),
            ("p:1", "192.0.2.0/24 [2001:db8::1]", "[2001:db8::1]", true),
            ("p:1", "*", "192.0.2.1", true),
            ("p:1", "", "127.0.0.2", true),
            ("localhost:1", "", "127.0.0.2", false),
        ] {
            let hop = proxy(url, except, "").unwrap().hop(&format!("https://{host}/").parse().unwrap());
            assert_eq!(hop.is_none(), is_direct, "{except} {host}");
        }
        for except in ["a.example:443", "10.0.0.0/33", "https://a.example", "10.*"] {
            assert_eq!(proxy("p:1", except, "").unwrap_err().key, "proxy.except");
        }
    }

    #[test]
    fn the_proxy_resolves_only_the_names_of_trusted_domains() {
        let listed = proxy("p:1", "", "hooks.example").unwrap();
        let hosts = ["a.hooks.example", "web.push.apple.com", "myhooks.example", "push.apple.com.example"];
        assert_eq!(hosts.map(|host| goes_by_name(Some(&listed), host)), [true, true, false, false]);
        assert_eq!(proxy("p:1", "", "*").unwrap_err().key, "proxy.by_name");
    }
}
