//! Clusters that are formed with `init`, `cluster invite` and `join`, and nodes that sign their own
//! certificates.

#![allow(
    clippy::expect_used,
    clippy::unwrap_used,
    clippy::large_futures,
    reason = "a test fails if something that it needs is missing"
)]

use std::fs;
use std::io::Write as _;
use std::net::UdpSocket;
use std::os::unix::process::ExitStatusExt as _;
use std::path::Path;
use std::process::{Command, Output, Stdio};
use std::sync::Arc;
use std::time::{Duration, SystemTime};

use rove_client::{Client, Conversation};
use rove_tests::cluster::edit;
use rove_tests::server::{binary, run};
use rove_tests::talk::{say, texts, wait_for_events};
use rove_tests::{Cluster, Server, certificates, http3, sign_up, until, within_timeout};
use serde_json::Value;
use tokio::task::block_in_place;
use tokio_rustls::rustls;
use tokio_rustls::rustls::pki_types::pem::PemObject as _;
use tokio_rustls::rustls::pki_types::{CertificateDer, PrivateKeyDer, ServerName};

fn error(output: &Output) -> String {
    String::from_utf8_lossy(&output.stderr).into_owned()
}

/// Runs a command that must succeed. Returns its standard error.
pub(crate) fn succeeds(command: &mut Command) -> String {
    let output = block_in_place(|| command.output().unwrap());
    assert!(output.status.success(), "{}", error(&output));
    error(&output)
}

pub(crate) fn fails(command: &mut Command, words: &str) {
    let output = block_in_place(|| command.output().unwrap());
    assert!(output.status.code() == Some(1) && error(&output).contains(words), "{words}: {output:?}");
    assert!(output.stdout.is_empty(), "{output:?}");
}

/// Waits until `node` sees `nodes` ready nodes, which all vote.
async fn settled(cluster: &Cluster, node: u64, nodes: usize) -> Value {
    let is_settled = |status: &Value| {
        let ready = status["nodes"].as_array().unwrap().iter().filter(|node| node["state"] == "ready");
        let votes = |group: &Value| group["settled"] == true && group["voters"].as_array().unwrap().len() == nodes;
        let groups = status["members"]["groups"].as_array().filter(|groups| !groups.is_empty());
        ready.count() == nodes && groups.is_some_and(|groups| groups.iter().all(votes))
    };
    cluster.status_until(node, "all nodes voting", is_settled).await
}

pub(crate) async fn talk(one: &Server, other: &Server) -> ([Client; 2], [Conversation; 2]) {
    let (alice, bob) = tokio::join!(sign_up(one, "alice"), sign_up(other, "bob"));
    let id = within_timeout("a conversation", alice.create_direct("bob")).await.unwrap();
    let (at_alice, at_bob) = tokio::join!(alice.open_conversation(id), bob.open_conversation(id));
    ([alice, bob], [at_alice.unwrap(), at_bob.unwrap()])
}

/// Starts the prepared nodes 2 and 3 together.
pub(crate) async fn start_both(cluster: &mut Cluster) {
    for starting in [2, 3].map(|node| cluster.start_in(cluster.home(node))) {
        block_in_place(|| cluster.joined(starting));
    }
    for node in 1..=3 {
        settled(cluster, node, 3).await;
    }
}

fn is_valid_for(home: &Path, name: &str) -> bool {
    let certificate = CertificateDer::from_pem_file(home.join("cert.pem")).unwrap();
    let parsed = rustls::server::ParsedCertificate::try_from(&certificate).unwrap();
    rustls::client::verify_server_name(&parsed, &ServerName::try_from(name).unwrap()).is_ok()
}

fn settings(server: &Server) -> Value {
    let (code, out, error) = block_in_place(|| server.admin(&["settings", "--json"]));
    assert_eq!(code, Some(0), "{error}");
    serde_json::from_str(&out).unwrap()
}

#[tokio::test(flavor = "multi_thread")]
async fn a_removed_node_keeps_no_key_of_the_cluster() {
    let dir = tempfile::tempdir().unwrap();
    let mut cluster = block_in_place(|| Cluster::found(dir.path(), "partitions = 1\n", ""));
    for (node, token) in (2..).zip(cluster.invite(1, &["2"])) {
        succeeds(&mut cluster.join(&token, node));
    }
    start_both(&mut cluster).await;
    let home = cluster.home(3);
    crate::backup::world::at(&home, &["backup", "init", "../backups"]).succeeded();
    let keys = || rove_tests::files::containing(&home, "PRIVATE KEY-----");
    assert!(keys().contains(&home.join("cluster-ca/ca.key")), "{:?}", keys());
    cluster.status_until(1, "news of the backups", |status| status["backup_node"] == 3).await;
    crate::backup::world::at(&cluster.home(1), &["cluster", "remove", "3"]).failed_with(&["writes the backups"]);
    assert_eq!(block_in_place(|| cluster.command(1, &["remove", "3", "--force"])).0, Some(0));
    assert_eq!(block_in_place(|| cluster.node_mut(3).ended()).code(), Some(3));
    assert!(keys().is_empty(), "{:?}", keys());
    assert!(home.join("backup.key").exists() && cluster.node(3).log().contains("backup.key stays"));
}

#[tokio::test(flavor = "multi_thread")]
async fn three_nodes_from_tokens_share_keys_and_survive_the_first() {
    let dir = tempfile::tempdir().unwrap();
    let push_key = dir.path().join("elsewhere.pem");
    fs::write(&push_key, certificates::private_key()).unwrap();
    let keys = "partitions = 2\nkeep_days = 400\nregion = \"north\"\n";
    let push = format!("[push]\nkey_file = \"{}\"\n[push.webhook]\nenabled = true\n", push_key.display());
    let mut cluster = block_in_place(|| Cluster::found(dir.path(), keys, &push));
    let tokens = cluster.invite(1, &["2"]);
    assert_eq!(tokens.len(), 2);

    // One token comes from a file of Windows, the other from standard input.
    let file = dir.path().join("token");
    fs::write(&file, format!("\u{feff}{}\r\n", tokens[0])).unwrap();
    succeeds(cluster.join(file.to_str().unwrap(), 2).args(["--host", "chat2.example"]));
    let mut third =
        cluster.join("-", 3).stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::null()).spawn().unwrap();
    writeln!(third.stdin.take().unwrap(), "{}", tokens[1]).unwrap();
    let printed = String::from_utf8(block_in_place(|| third.wait_with_output()).unwrap().stdout).unwrap();
    start_both(&mut cluster).await;
    let pinned = printed.trim().parse::<rove_client::ServerAddress>().unwrap();
    assert!(cluster.ids().all(|node| cluster.address(node).trust == pinned.trust));
    assert!(is_valid_for(&cluster.home(2), "chat2.example") && !is_valid_for(&cluster.home(1), "chat2.example"));
    let own = settings(cluster.node(3));
    assert_eq!((&own["keep_days"], &own["region"], &own["node_id"]), (&400.into(), &"".into(), &3.into()));
    assert_eq!(fs::read(own["push.key_file"].as_str().unwrap()).unwrap(), fs::read(&push_key).unwrap());

    let (_people, [at_alice, at_bob]) = talk(cluster.node(2), cluster.node(3)).await;
    say(&at_alice, "with three").await;
    // The token names all nodes, so it outlives the one that has made it.
    let spare = cluster.invite(1, &[]).remove(0);
    cluster.node_mut(1).kill();
    let last = say(&at_bob, "with two").await;
    wait_for_events(&at_alice, last).await;
    assert_eq!(texts(&at_alice).await, ["with three", "with two"]);
    assert!(succeeds(&mut cluster.join(&spare, 4)).contains("for node 4"));

    // The member map has all addresses.
    for node in [2, 3] {
        cluster.node_mut(node).kill();
        edit(&cluster.home(node), |text| {
            let tables = text.split("\n[").filter(|table| !table.starts_with("[cluster.peers]]"));
            tables.collect::<Vec<_>>().join("\n[")
        });
    }
    block_in_place(|| cluster.restart_all());
    let status = settled(&cluster, 3, 3).await;
    assert!(status["members"]["nodes"].as_array().unwrap().iter().all(|node| node["address"] != ""), "{status}");
}

#[tokio::test(flavor = "multi_thread")]
async fn two_machines_that_join_at_once_get_different_numbers() {
    let dir = tempfile::tempdir().unwrap();
    let cluster = block_in_place(|| Cluster::found(dir.path(), "partitions = 1\n", ""));
    let tokens = cluster.invite(1, &["2"]);
    // The last two have the same token.
    let joining = [(0, 2), (1, 3), (1, 4)].map(|(token, place)| {
        cluster.join(&tokens[token], place).stdout(Stdio::null()).stderr(Stdio::piped()).spawn().unwrap()
    });
    let said = joining.map(|child| error(&block_in_place(|| child.wait_with_output()).unwrap()));
    for words in ["for node 2", "for node 3", "already used"] {
        assert_eq!(said.iter().filter(|text| text.contains(words)).count(), 1, "{words}: {said:?}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_used_expired_damaged_or_foreign_token_is_refused_with_its_reason() {
    let dir = tempfile::tempdir().unwrap();
    let found = |name| block_in_place(|| Cluster::found(&dir.path().join(name), "partitions = 1\n", ""));
    let mut cluster = found("one");
    let other = found("other");
    let tokens = cluster.invite(1, &["2"]);
    let foreign = other.invite(1, &[]).remove(0);
    succeeds(&mut cluster.join(&tokens[0], 2));
    fails(&mut cluster.join(&tokens[0], 3), "already used, by node 2");
    fails(&mut cluster.join(&tokens[1], 2), "exists already");
    fails(&mut cluster.join(&tokens[1][..tokens[1].len() - 4], 3), "damaged");
    fails(&mut cluster.join(&tokens[1][1..], 3), "damaged");
    fails(&mut cluster.join(&tokens.join("\n"), 3), "2 tokens");
    fails(cluster.join(&foreign, 3).args(["--address", &cluster.peer_address(1)]), "from another cluster");
    let mut same_address = Command::new(binary("rove-server"));
    same_address.args(["join", &tokens[1], "--cluster-listen", &cluster.peer_address(1), "--dir"]).arg(cluster.home(3));
    fails(&mut same_address, "node 1 has the address");

    cluster.node_mut(1).kill();
    block_in_place(|| cluster.node_mut(1).restart_with_clock_ahead(Duration::from_secs(3_700)));
    fails(&mut cluster.join(&tokens[1], 3), "has expired");
    assert!(!cluster.home(3).exists(), "a refused join leaves no files");
    for (arguments, words) in [
        (&["invite", "0"][..], "at least one"),
        (&["invite", "9"], "at most 9 nodes"),
        (&["invite", "--valid-s", "0"], "valid for 1 to"),
        (&["invite", "--replace", "7"], "not a member"),
        (&["invite", "--replace", "1"], "still runs"),
    ] {
        let (code, out, error) = block_in_place(|| cluster.command(1, arguments));
        assert!(code == Some(1) && out.is_empty() && error.contains(words), "{arguments:?}: {out}{error}");
    }
    assert!(tokens.iter().all(|token| !cluster.node(1).log().contains(token)));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_server_with_another_authority_never_gets_the_secret() {
    let dir = tempfile::tempdir().unwrap();
    let cluster = block_in_place(|| Cluster::found(dir.path(), "partitions = 1\n", ""));
    let token = cluster.invite(1, &[]).remove(0);
    // The certificate of the real authority is public, so the server shows it after its own.
    let ca = dir.path().join("ca");
    let real = cluster.home(1).join("cluster-ca");
    let name = fs::read_to_string(real.join("ca.cluster")).unwrap();
    run(&["pki", "ca", "--cluster", name.trim(), "--out", ca.to_str().unwrap()]);
    run(&["pki", "node", "--ca", ca.to_str().unwrap(), "--node", "1", "--out", ca.to_str().unwrap()]);
    let chain = [ca.join("node-1.pem"), real.join("ca.pem")].map(|path| CertificateDer::from_pem_file(path).unwrap());
    let mut tls = rustls::ServerConfig::builder_with_provider(rove_quic::provider())
        .with_protocol_versions(&[&rustls::version::TLS13])
        .unwrap()
        .with_no_client_auth()
        .with_single_cert(chain.to_vec(), PrivateKeyDer::from_pem_file(ca.join("node-1.key")).unwrap())
        .unwrap();
    tls.alpn_protocols = vec![b"rove-join/1".to_vec()];
    let crypto = Arc::new(quinn::crypto::rustls::QuicServerConfig::try_from(tls).unwrap());
    let server = quinn::Endpoint::server(quinn::ServerConfig::with_crypto(crypto), "127.0.0.1:0".parse().unwrap());
    let server = server.unwrap();
    let address = server.local_addr().unwrap().to_string();
    let handshake = tokio::spawn(async move { server.accept().await.unwrap().await.is_ok() });

    fails(cluster.join(&token, 2).args(["--address", &address]), "another certificate authority");
    assert!(!within_timeout("the end of the handshake", handshake).await.unwrap(), "the handshake was completed");
    succeeds(&mut cluster.join(&token, 2));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_join_that_is_killed_at_any_step_can_be_repeated() {
    let dir = tempfile::tempdir().unwrap();
    let mut cluster = block_in_place(|| Cluster::found(dir.path(), "partitions = 1\n", ""));
    let kept = dir.path().join("kept");
    for step in 1.. {
        let token = cluster.invite(1, &[]).remove(0);
        let join = || {
            let mut command = cluster.join(&token, 2);
            command.args(["--host", "chat2.example"]);
            command
        };
        let first = block_in_place(|| join().env("ROVE_KILL_JOIN_AT", step.to_string()).output().unwrap());
        if first.status.signal().is_none() {
            assert!(first.status.success() && step > 10, "step {step}: {first:?}");
            break;
        }
        // The repeat gets the number of the first attempt, and keeps no file twice.
        let said = succeeds(&mut join());
        assert!(said.contains(&format!("for node {},", step + 1)) && !said.contains("former"), "step {step}: {said}");
        assert!(is_valid_for(&cluster.home(2), "chat2.example"), "step {step}");
        // At this step, the cluster has answered, and some files are written.
        if step == 6 {
            fs::rename(cluster.home(2), &kept).unwrap();
        } else {
            fs::remove_dir_all(cluster.home(2)).unwrap();
        }
    }
    let starting = cluster.start_in(kept);
    block_in_place(|| cluster.joined(starting));
    settled(&cluster, 1, 2).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_second_join_with_other_flags_corrects_the_first() {
    let dir = tempfile::tempdir().unwrap();
    let mut cluster = block_in_place(|| Cluster::found(dir.path(), "partitions = 1\n", ""));
    let token = cluster.invite(1, &[]).remove(0);
    succeeds(&mut cluster.join(&token, 2));
    let said = succeeds(cluster.join(&token, 2).args(["--host", "chat2.example"]));
    assert!(said.contains("for node 2,") && said.contains("rove.toml.old-1"), "{said}");
    assert!(is_valid_for(&cluster.home(2), "chat2.example"));

    let starting = cluster.start_in(cluster.home(2));
    block_in_place(|| cluster.joined(starting));
    fails(cluster.join(&token, 2).args(["--host", "other.example"]), "has the data of a node");
    settled(&cluster, 1, 2).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_token_works_in_quotes_and_in_a_file_in_utf_16() {
    let dir = tempfile::tempdir().unwrap();
    let cluster = block_in_place(|| Cluster::found(dir.path(), "partitions = 1\n", ""));
    let token = cluster.invite(1, &[]).remove(0);
    let file = dir.path().join("token.txt");
    for bytes_of in [u16::to_le_bytes, u16::to_be_bytes] {
        let bytes: Vec<u8> = format!("\u{feff}{token}\r\n").encode_utf16().flat_map(bytes_of).collect();
        fs::write(&file, bytes).unwrap();
        succeeds(&mut cluster.join(file.to_str().unwrap(), 2));
    }
    for quoted in [format!("\"{token}\""), format!("\u{201c}{token}\u{201d}")] {
        succeeds(&mut cluster.join(&quoted, 2));
    }
    fails(cluster.join("-", 3).stdin(Stdio::null()), "no token was given");
}

#[tokio::test(flavor = "multi_thread")]
async fn lost_nodes_are_replaced_and_the_first_founds_no_second_cluster() {
    let dir = tempfile::tempdir().unwrap();
    let mut cluster = block_in_place(|| Cluster::found(dir.path(), "partitions = 1\n", ""));
    for (token, place) in cluster.invite(1, &["2"]).iter().zip(2..) {
        succeeds(&mut cluster.join(token, place));
    }
    start_both(&mut cluster).await;
    let (_people, [at_alice, at_bob]) = talk(cluster.node(2), cluster.node(2)).await;
    say(&at_alice, "before").await;

    let (starting, _) = cluster.lose_disk(1);
    cluster.status_until(2, "node 1 waiting", |status| status["members"]["waiting"][0]["empty"] == true).await;
    let (code, _, error) = block_in_place(|| cluster.command(2, &["replace", "1"]));
    assert_eq!(code, Some(0), "{error}");
    block_in_place(|| cluster.wait_for_node(1, starting));
    settled(&cluster, 1, 3).await;

    // The machine of node 3 is gone. The new one has other addresses.
    let old_home = cluster.node(3).dir().to_owned();
    cluster.node_mut(3).kill();
    cluster.status_until(1, "node 3 being missed", |status| status["nodes"][2]["state"] == "unreachable").await;
    let (_, token, error) = block_in_place(|| cluster.command(1, &["invite", "--replace", "3"]));
    assert_eq!(token.lines().count(), 1, "{error}");
    assert!(succeeds(&mut cluster.join(&token, 4)).contains("for node 3"));
    let starting = cluster.start_in(cluster.home(4));
    block_in_place(|| cluster.wait_for_node(3, starting));
    let status = settled(&cluster, 3, 3).await;
    assert_eq!(status["members"]["nodes"][2]["address"], cluster.peer_address(4));
    settled(&cluster, 2, 3).await;

    let old_machine = cluster.start_in(old_home.clone());
    let has_advice = |_: &Value| {
        let error = crate::backup::world::at(&old_home, &["cluster", "status"]).error;
        error.contains("the node has been replaced: stop the process") && !error.contains("cluster trust")
    };
    cluster.status_until(1, "the advice on the old machine", has_advice).await;
    drop(old_machine);

    cluster.node_mut(1).kill();
    let last = say(&at_alice, "after").await;
    wait_for_events(&at_bob, last).await;
    assert_eq!(texts(&at_bob).await, ["before", "after"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn nodes_sign_missing_expired_and_expiring_certificates_themselves() {
    let dir = tempfile::tempdir().unwrap();
    let ca = dir.path().join("ca");
    let hour = Duration::from_secs(3_600);
    let with_key = |home: &Path| {
        edit(home, |text| text.replace("\n[cluster]\n", "\n[cluster]\nca_key = \"../ca/ca.key\"\n"));
        if home.ends_with("node-2") {
            certificates::write(&ca, certificates::CLUSTER, 2, SystemTime::now() - hour, home);
        } else if home.ends_with("node-3") {
            edit(home, |text| text.replace("certificate = \"node-3.pem\"\nkey = \"node-3.key\"\n", ""));
        }
    };
    let mut cluster = block_in_place(|| Cluster::start_after(dir.path(), 3, "partitions = 1\n", with_key));
    settled(&cluster, 3, 3).await;
    assert!(cluster.home(3).join("data/node.pem").exists());

    // The certificate of the running node 1 comes near its end.
    certificates::write(&ca, certificates::CLUSTER, 1, SystemTime::now() + hour, &cluster.home(1));
    cluster.node(1).wait_for_log("has signed its own certificate").await;
    let next_year = (SystemTime::UNIX_EPOCH.elapsed().unwrap() + 365 * 24 * hour).as_secs();
    until("the new certificate being in use", async || {
        // A reload updates the metric at once.
        cluster.node(1).hang_up();
        http3::metric(cluster.node(1), "rove_node_certificate_expires").await > next_year
    })
    .await;
    cluster.node_mut(2).kill();
    block_in_place(|| cluster.node_mut(2).restart());
    let status = settled(&cluster, 2, 3).await;
    assert_eq!(status["nodes"][0]["boot"], 1, "{status}");
}

#[tokio::test(flavor = "multi_thread")]
async fn the_cluster_port_is_closed_until_the_first_invitation() {
    let dir = tempfile::tempdir().unwrap();
    let mut cluster = block_in_place(|| Cluster::found(dir.path(), "partitions = 1\n", ""));
    // Another server of this machine has the port.
    let taken = UdpSocket::bind(cluster.peer_address(1)).unwrap();
    cluster.node_mut(1).kill();
    block_in_place(|| cluster.node_mut(1).restart());
    let (code, _, error) = block_in_place(|| cluster.command(1, &["invite"]));
    assert!(code == Some(1) && error.contains("cluster.listen"), "{error}");
    assert_eq!(cluster.status(1)["members"], Value::Null);

    drop(taken);
    until("an invitation", async || block_in_place(|| cluster.command(1, &["invite"])).0 == Some(0)).await;
    assert!(UdpSocket::bind(cluster.peer_address(1)).is_err());
}

#[tokio::test(flavor = "multi_thread")]
async fn init_takes_several_names_and_warns_if_a_kept_certificate_lacks_one() {
    let dir = tempfile::tempdir().unwrap();
    let init = |name: &str, hosts: &[&str]| {
        let mut command = Command::new(binary("rove-server"));
        command.args(["init", "--dir", name]).current_dir(dir.path());
        succeeds(command.args(hosts.iter().flat_map(|host| ["--host", host])))
    };
    let hosts = ["chat1.example", "Chat2.example", "10.1.2.3"];
    assert!(!init("1", &hosts).contains("warning"));
    assert!(hosts.iter().all(|host| is_valid_for(&dir.path().join("1"), host)));
    for (name, host, warns) in [("2", "chat2.example", false), ("3", "chat3.example", true)] {
        let first = dir.path().join("1");
        let home = dir.path().join(name);
        fs::create_dir(&home).unwrap();
        for file in ["cert.pem", "key.pem"] {
            fs::copy(first.join(file), home.join(file)).unwrap();
        }
        let said = init(name, &[host]);
        assert_eq!(said.contains(&format!("is not valid for {host}")), warns, "{said}");
        assert_eq!(fs::read(home.join("cert.pem")).unwrap(), fs::read(first.join("cert.pem")).unwrap());
    }
}
