//! The command `rove demo`. It has three forms:
//!
//! - **On a terminal**, it starts a server and opens the chat. The user is Alice, and Bob answers.
//! - **Without a terminal**, both follow a script. Alice changes her UDP socket twice, and the demo
//!   then checks that no message was lost, duplicated or out of order.
//! - **With `--at`**, both use a running cluster, while a command stops and starts nodes.

mod companion;
mod failover;
mod script;
mod server;
mod web_build;

use std::io::IsTerminal as _;
use std::path::PathBuf;
use std::process::ExitCode;

use rove_client::{Client, Options, ServerAddress, StoreLocation};

use server::DemoServer;

/// The accounts exist only during the demo, so this password protects nothing.
const PASSWORD: &str = "a demo password";

#[derive(Debug, clap::Args)]
pub struct DemoArgs {
    /// The rove-server program [default: in the same directory as rove]
    #[arg(long, value_name = "FILE", value_parser = rove_input::path_parser())]
    server_binary: Option<PathBuf>,

    /// Run the scripted conversation, also on a terminal
    #[arg(long)]
    script: bool,

    /// Keep the data directory, and print its path
    #[arg(long)]
    keep: bool,

    /// Run this command with sh during the interactive chat, and then serve the web chat that it
    /// has written to `$ROVE_WEB_DIR`
    #[arg(long, value_name = "COMMAND", conflicts_with = "at")]
    build_web: Option<String>,

    /// Use a running cluster: give --at twice, with an address for alice and one for bob
    #[arg(long, value_name = "ADDRESS", num_args = 1, conflicts_with_all = ["server_binary", "script", "keep"])]
    at: Vec<ServerAddress>,

    /// Run this command with sh while both people write, for example to kill and start a node
    #[arg(long, value_name = "COMMAND", requires = "at")]
    meanwhile: Option<String>,
}

#[derive(Debug, thiserror::Error)]
pub enum DemoError {
    #[error("{0} does not exist: run `make build`, or give the path with --server-binary")]
    NoBinary(PathBuf),
    #[error("the demo failed: {0}")]
    Server(String),
    #[error("{what}: {error}")]
    Io { what: &'static str, error: std::io::Error },
    #[error(transparent)]
    Client(#[from] rove_client::Error),
    #[error("the terminal chat failed: {0}")]
    Chat(String),
    #[error("{0}")]
    Web(String),
}

/// Runs the demo. The exit code is 0 only if all checks succeed. An error means that there was
/// nothing to check.
pub async fn run(args: DemoArgs) -> Result<ExitCode, DemoError> {
    if let [first, .., second] = args.at.as_slice() {
        let held = failover::play(first, second, args.meanwhile.as_deref()).await?;
        return Ok(if held { ExitCode::SUCCESS } else { ExitCode::FAILURE });
    }
    if !args.at.is_empty() {
        return Err(DemoError::Server("give --at twice, with an address for alice and one for bob".to_owned()));
    }
    let binary = args.server_binary.map_or_else(server::beside_this_program, Ok)?;
    let scripted = args.script || !std::io::stdout().is_terminal();
    let build_web = if scripted { None } else { args.build_web.as_deref() };
    let server = DemoServer::start(&binary, args.keep, build_web.is_some()).await?;
    let outcome = Box::pin(with_server(&server, scripted, build_web)).await;
    // Stop the server and delete its data, also after an error.
    let stopped = server.stop().await;
    let held = outcome?;
    stopped?;
    Ok(if held { ExitCode::SUCCESS } else { ExitCode::FAILURE })
}

async fn with_server(server: &DemoServer, scripted: bool, build_web: Option<&str>) -> Result<bool, DemoError> {
    let (alice, bob) = tokio::try_join!(sign_up(server, "alice"), sign_up(server, "bob"))?;
    let conversation = alice.create_direct("bob").await?;
    let held = if scripted {
        if let Some(page) = server.page() {
            tell!("The web chat is at {page} while the demo runs.");
        }
        script::play(&alice, &bob, conversation).await?
    } else {
        Box::pin(companion::chat(&alice, &bob, conversation, server, build_web)).await?
    };
    alice.close().await;
    bob.close().await;
    Ok(held)
}

async fn sign_up(server: &DemoServer, handle: &str) -> Result<Client, DemoError> {
    let store = StoreLocation::File(server.dir().join(format!("{handle}.db")));
    let options = Options { name: "rove demo".to_owned(), ..Options::new(store) };
    Ok(Client::sign_up(server.address(), handle, PASSWORD, options).await?)
}
