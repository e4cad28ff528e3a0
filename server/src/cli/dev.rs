//! `rove-server dev`: runs a node for development, with its own certificate and without rate
//! limits.

use std::fs;
use std::net::{Ipv4Addr, SocketAddr};
use std::os::unix::fs::DirBuilderExt as _;
use std::path::PathBuf;

use clap::Args;
use rove_server_api::http::EmbeddedPage;
use rove_server_services::config::{
    Accounts, Config, Consents, DEFAULT_PORT, Environment, LogFormat, PolicySection, SignUps, Source, WEB_PUSH_KEY,
    Written,
};
use rove_server_services::release::Release;

use super::CliError;
use super::init::{CREATE_KEY, InitError, certificate, push_key};
use crate::server::{self, Announce, Start};

#[derive(Debug, Args)]
#[command(after_help = "Examples:
  rove-server dev                                     data in ./rove-data, port 7683 on localhost
  rove-server dev --temporary --listen 127.0.0.1:0    any free port, and no files left behind
  rove-server dev --data-dir /tmp/rove --listen 0.0.0.0:7683
  rove-server dev --app                               for the chat in your own app
  rove-server dev --consent                           strangers must ask first, as in production
  ROVE_DATA_DIR=rove-data rove-server admin settings  a command for the running node

The web chat is at http://localhost:7683/. Only this machine can use the port without TLS.
Variables such as ROVE_POLICY_LEAVE=false set the keys of [policy].

Not for production: the certificate is self-signed, signup and /metrics are open, login attempts are
not limited, and without --consent everybody can talk to everybody without asking first.")]
pub(super) struct DevArgs {
    /// Address for both the UDP and the TCP port; port 0 picks a free port
    #[arg(long, value_name = "ADDRESS", default_value_t = SocketAddr::from((Ipv4Addr::LOCALHOST, DEFAULT_PORT)))]
    listen: SocketAddr,
    /// Directory for the data and the certificate
    #[arg(long, value_name = "DIR", default_value = "rove-data", conflicts_with = "temporary", value_parser = rove_input::path_parser())]
    data_dir: PathBuf,
    /// Keep the data and the certificate in a temporary directory, and delete it at exit
    #[arg(long)]
    temporary: bool,
    /// Use the settings of `init --app`. Webhooks may also call every port of this machine, if the
    /// receiver has the cert.pem and key.pem of the data directory
    #[arg(long)]
    app: bool,
    /// Make direct messages of strangers requests, and let groups invite them, as in production
    #[arg(long)]
    consent: bool,
    /// File to which the node also writes the line with its addresses
    #[arg(long, value_name = "FILE", value_parser = rove_input::path_parser())]
    ready_file: Option<PathBuf>,
    /// Directory with a web chat to serve in place of the one in this program. `reload` reads it
    /// again
    #[arg(long, value_name = "DIR", env = "ROVE_WEB_DIR", value_parser = rove_input::path_parser())]
    web_dir: Option<PathBuf>,
    /// Directory with translations of the web chat, such as de.json
    #[arg(long, value_name = "DIR", env = "ROVE_WEB_LANGUAGES_DIR", value_parser = rove_input::path_parser())]
    web_languages_dir: Option<PathBuf>,
    /// Format of log lines: `text` or `json`
    #[arg(long, value_name = "FORMAT", default_value = "text", value_parser = format)]
    log_format: LogFormat,
    /// Log level (error, warn, info, debug, trace), or directives such as `info,rove_server=debug`
    #[arg(long, value_name = "LEVEL", env = "ROVE_LOG", default_value = "info", value_parser = rove_input::trimmed)]
    log_level: String,
}

fn format(text: &str) -> Result<LogFormat, String> {
    match text.to_ascii_lowercase().as_str() {
        "text" => Ok(LogFormat::Text),
        "json" => Ok(LogFormat::Json),
        _ => Err("use text or json".to_owned()),
    }
}

/// A directory that is deleted on drop. It stays if the process is killed.
struct Scratch(Option<PathBuf>);

impl Drop for Scratch {
    fn drop(&mut self) {
        if let Some(dir) = &self.0 {
            // The directory is below the system's temporary directory, which cleans up what stays.
            let _ = fs::remove_dir_all(dir);
        }
    }
}

pub(super) fn run(args: &DevArgs, release: Release, page: EmbeddedPage) -> Result<(), CliError> {
    server::logging::detach()?;
    let log = server::logging::start(args.log_format, &args.log_level)?;
    let dir = if args.temporary {
        std::env::temp_dir().join(format!("rove-dev-{}", std::process::id()))
    } else {
        args.data_dir.clone()
    };
    fs::DirBuilder::new()
        .recursive(true)
        .mode(0o700)
        .create(&dir)
        .map_err(|source| InitError::Write { path: dir.clone(), source })?;
    let _scratch = Scratch(args.temporary.then(|| dir.clone()));
    certificate(&dir, &[]).map_err(InitError::from)?;
    let consent = if args.consent { Consents::Ask } else { Consents::Open };
    let mut config = Config {
        data_dir: dir.clone(),
        listen_quic: args.listen,
        listen_https: args.listen,
        tls_cert: dir.join("cert.pem"),
        tls_key: dir.join("key.pem"),
        accounts: Accounts { sign_up: SignUps::Open, rate_limits: false, consent, ..Accounts::default() },
        log_level: args.log_level.clone(),
        web_dir: args.web_dir.clone().unwrap_or_default(),
        web_languages_dir: args.web_languages_dir.clone().unwrap_or_default(),
        development: true,
        release,
        ..Config::default()
    };
    if args.app {
        prepare_app(&mut config)?;
    }
    config.policy = config.policy.with_variables(&Environment::of_process())?;
    let same = config.clone();
    let read_config = Box::new(move |_: &Written| Ok((same.clone(), Written::default())));
    server::run(
        &config,
        Start {
            ready_file: args.ready_file.clone(),
            announce: Announce::LineAndAddress,
            log,
            read_config,
            written: Written::default(),
            source: Source::default(),
            page,
        },
    )?;
    Ok(())
}

/// Adds the settings of `--app`, and prints the next steps.
fn prepare_app(config: &mut Config) -> Result<(), InitError> {
    push_key(&config.data_dir)?;
    (config.policy, config.accounts.sign_up) = (PolicySection::APP, SignUps::Closed);
    config.push = Some(rove_push::Config {
        key_file: config.data_dir.join(WEB_PUSH_KEY),
        preview: false,
        share_tokens: false,
        allow: vec!["127.0.0.0/8".to_owned(), "::1".to_owned()],
        web: None,
        apns: None,
        fcm: None,
        webhook: Some(rove_push::Webhook { enabled: true, ports: vec![0], ca_file: Some(config.tls_cert.clone()) }),
    });
    let [dir, cert, key] =
        [&config.data_dir, &config.tls_cert, &config.tls_key].map(|it| rove_server_node::output::word(it.display()));
    super::say(&format!("create an API key for your backend: ROVE_DATA_DIR={dir} {CREATE_KEY}"));
    super::say(&format!("a receiver of webhooks on this machine serves HTTPS with {cert} and {key}"));
    Ok(())
}
