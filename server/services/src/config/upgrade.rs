//! The first start on data of a release up to 0.1.2, whose defaults were open.

use rove_server_node::storage::notes::has_data;

use super::{Config, Source, Written, keys};

/// The keys whose defaults have closed something, each with its effect and the way back. A key of
/// an optional table counts only with that table.
const CLOSED: [(&str, &str); 3] = [
    (
        "accounts.sign_up",
        "signup needs a code of `rove-server admin invite`. For a public server, run `rove-server admin set \
         accounts.sign_up open`",
    ),
    (
        "key_reset_needs_proof",
        "a reset of encryption keys needs the password. While apps of 0.1.0 are in use, run `rove-server admin set \
         key_reset_needs_proof false`",
    ),
    ("oidc.handle", "the ID token decides the handle of a new account. To let users choose, set oidc.handle = \"app\""),
];
const METRICS: &str = "/metrics at listen_https needs the token in metrics_token_file. Write one with `openssl rand \
                       -hex 32`, and give it to Prometheus";
const DOMAINS: &str = "a new handle keeps the domain of an address, except for members of an Entra tenant. List your \
                       own domains in oidc.handle_domains";
const BACKEND: &str = "the id of a backend's new user is not a `sub` of the OpenID provider. If a backend uses the \
                       provider's ids, name it in oidc.backend";

/// Returns what the last run has stored, and what this start closes that the last run had open.
pub fn recall(source: &Source, config: &Config) -> (Written, Vec<&'static str>) {
    let mut earlier = Written::recall(&config.data_dir);
    if earlier.has_closed_defaults || !has_data(&config.data_dir) {
        return (earlier, Vec::new());
    }
    let in_file = source.text().ok().and_then(|text| source.values(&text)).unwrap_or_default();
    let is_written = |key: &str| in_file.contains_key(key) || source.environment.value(key).is_some();
    // Those releases sent no Web Push with such a configuration.
    if is_written("push.key_file") && !is_written("push.web.contact") {
        earlier.keep("push.web.enabled", false.into());
    }
    let in_force = keys(config);
    let by_default = CLOSED.iter().filter(|(key, _)| in_force.contains_key(*key) && !is_written(key));
    let mut closed: Vec<_> = by_default.map(|(_, effect)| *effect).collect();
    closed.extend((!is_written("admin.public_metrics")).then_some(METRICS));
    if let Some(oidc) = &config.oidc {
        closed.extend(oidc.handle_domains.is_empty().then_some(DOMAINS));
        closed.extend(oidc.backend.is_none().then_some(BACKEND));
    }
    (earlier, closed)
}

#[cfg(test)]
mod tests {
    use super::*;

    const OIDC: &str = "[oidc]\nissuer = 'https://id.example'\nclient_ids = ['a']\nsign_up = true\n";

    /// Starts a node with this file, and stores its note.
    fn start(dir: &std::path::Path, text: &str) -> (Config, Vec<&'static str>) {
        let source = Source { file: Some(dir.join("rove.toml")), ..Source::default() };
        std::fs::write(dir.join("rove.toml"), text).unwrap();
        let (earlier, closed) = recall(&source, &source.read().unwrap());
        let (config, written) = source.read_after(&earlier, &[]).unwrap();
        std::fs::create_dir_all(config.data_dir.join("raft")).unwrap();
        written.store(&config.data_dir).unwrap();
        (config, closed)
    }

    fn of_earlier_release() -> tempfile::TempDir {
        let dir = tempfile::tempdir().unwrap();
        std::fs::create_dir_all(dir.path().join("data/raft")).unwrap();
        std::fs::write(dir.path().join("data/settings.json"), r#"{"has_settings":true}"#).unwrap();
        dir
    }

    #[test]
    fn only_the_first_start_after_an_upgrade_says_what_it_closes() {
        let [sign_up, key_resets, handles] = CLOSED.map(|(_, effect)| effect);
        for (text, closed) in [
            ("node_id = 1", vec![sign_up, key_resets, METRICS]),
            ("key_reset_needs_proof = true\naccounts.sign_up = 'open'", vec![METRICS]),
            (OIDC, vec![sign_up, key_resets, handles, METRICS, DOMAINS, BACKEND]),
        ] {
            let dir = of_earlier_release();
            assert_eq!(start(dir.path(), text).1, closed);
            assert_eq!(start(dir.path(), text).1, [""; 0]);
            assert_eq!(start(tempfile::tempdir().unwrap().path(), text).1, [""; 0]);
        }
    }

    #[test]
    fn an_upgrade_does_not_switch_web_push_on() {
        let text = "[push]\nkey_file = 'push.pem'\n";
        let is_on = |dir: &tempfile::TempDir, text: &str| start(dir.path(), text).0.push.unwrap().web.unwrap().enabled;
        let new = tempfile::tempdir().unwrap();
        assert_eq!([is_on(&new, text), is_on(&new, text)], [true; 2]);
        let upgraded = of_earlier_release();
        assert_eq!([is_on(&upgraded, text), is_on(&upgraded, text)], [false; 2]);
        assert!(is_on(&upgraded, &format!("{text}web.enabled = true\n")));
        assert!(is_on(&of_earlier_release(), &format!("{text}web.contact = 'mailto:a@b.example'\n")));
    }
}
