//! Asks the outgoing proxy for a tunnel to each service that the configuration names.

use std::collections::BTreeSet;

use http::Uri;
use rove_push::Proxy;
use rove_server_services::config::{BackupSection, Config};

/// Installs the proxy, also for the later checks. Returns a text for each success and each fault,
/// and nothing without `[proxy]`.
pub(super) async fn probe(config: &Config) -> Vec<Result<String, String>> {
    if let Err(error) = config.use_proxy() {
        return vec![Err(error.to_string())];
    }
    let Some(proxy) = Proxy::installed() else { return Vec::new() };
    if let Err(why) = proxy.probe().await {
        return vec![Err(why)];
    }
    let check = |url: String| async move {
        let url = url.parse::<Uri>().ok().filter(|url| url.scheme_str() == Some("https"))?;
        let hop = Proxy::hop_to(&url)?;
        let host = url.host()?;
        Some(hop.check(&url).await.map(|()| format!("{hop} opens a tunnel to {host}")))
    };
    let found = futures::future::join_all(services(config).into_iter().map(check)).await;
    let found: Vec<_> = found.into_iter().flatten().collect();
    if found.is_empty() {
        return vec![Ok(format!("{proxy} accepts connections; the configuration names no host to try"))];
    }
    found
}

fn services(config: &Config) -> BTreeSet<String> {
    let mut urls: BTreeSet<_> = config.push.iter().flat_map(rove_push::Config::services).map(str::to_owned).collect();
    urls.extend(config.oidc.as_ref().map(|oidc| oidc.issuer.clone()));
    urls.extend(config.acme.as_ref().map(|acme| acme.directory.clone()));
    let backup = config.own_backup().ok().map(BackupSection::destination);
    for bucket in [&config.media.bucket, &config.media.old_bucket, &backup].into_iter().flatten() {
        let mut options = bucket.all_options().unwrap_or_default();
        let endpoint = options.remove("endpoint");
        if !options.contains_key("proxy_url") {
            urls.extend(endpoint);
        }
    }
    urls
}
