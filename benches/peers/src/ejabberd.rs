//! Measures ejabberd, an XMPP server.
//!
//! In each pair of accounts, one sends messages over TLS and the other receives them. This is
//! measured without an archive, and with each message in an archive (XEP-0313), in Mnesia or in
//! SQLite. Pairs that take turns are in `xmpp_pairs.rs`.
//!
//! Stanzas (<https://www.rfc-editor.org/rfc/rfc6120>) are found by their tags and not parsed. This
//! is enough for the messages of this load and the fixed form of the server's answers.

use std::net::{Ipv4Addr, SocketAddr};
use std::path::Path;
use std::time::Instant;

use anyhow::{Context as _, Result, bail};
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use bytes::BytesMut;

use crate::link::{Codec, Event, Pair, Wire, find, message, number};
use crate::process::{POLL_INTERVAL, START_TIMEOUT, Server, free_ports, output, stop};
use crate::results::{Results, Row};
use crate::syncs;
use crate::tls::{Stream, Tls};
use crate::work::{self, Done, Plan};
use crate::xmpp_pairs::{self, Person};

const WITHOUT: Row = Row { id: "ejabberd", name: "ejabberd, no archive, TLS" };
const MNESIA: Row = Row { id: "ejabberd-mnesia", name: "ejabberd, archive in Mnesia, TLS" };
const SQLITE: Row = Row { id: "ejabberd-sqlite", name: "ejabberd, archive in SQLite, TLS" };

const TURNS: Row = Row { id: "ejabberd-pairs", name: "ejabberd, pairs, no archive, only messages" };
const MARKERS: Row = Row { id: "ejabberd-markers", name: "ejabberd, pairs, no archive, markers and typing" };
const AT_RATE: Row = Row { id: "ejabberd-markers-rate", name: "ejabberd, the same at 500/s" };
const ARCHIVED: Row = Row { id: "ejabberd-markers-mnesia", name: "ejabberd, pairs, Mnesia, markers and typing" };

/// Pairs of a sender and a receiver, each with its own account and session.
const PAIRS: usize = 32;
/// Undelivered messages of a pair.
const WINDOW: usize = 16;
/// The same with an archive. It is lower because an archive is slow, and the last messages must
/// arrive in time.
const WINDOW_ARCHIVE: usize = 4;
/// Accounts, enough for all idle sessions at the same time and those opened before them.
const ACCOUNTS: usize = 540;

/// Erlang's idle schedulers spin before they sleep. That would count as the CPU time of messages.
const NO_SPINNING: &str = "+sbwt none +sbwtdcpu none +sbwtdio none";

const SCRIPT: &str = "/usr/sbin/ejabberdctl";

pub(crate) async fn round(plan: &Plan, results: &mut Results) -> Result<()> {
    results.version("ejabberd", &format!("ejabberd {}", version()?));
    let dir = work::fresh_dir(&plan.dir, "ejabberd")?;
    let tls = Tls::make(dir.path())?;
    let without = [(TURNS, None), (MARKERS, None), (AT_RATE, Some(work::PAIRS_RATE))];
    take_turns(plan, results, WITHOUT, &without, &tls).await?;
    take_turns(plan, results, MNESIA, &[(ARCHIVED, None)], &tls).await?;
    if !plan.only_aims {
        for row in [WITHOUT, MNESIA, SQLITE] {
            let dir = work::fresh_dir(&plan.dir, row.id)?;
            let outcome = measure(plan, results, row, dir.path(), &tls).await;
            outcome.with_context(|| row.name)?;
        }
    }
    Ok(())
}

/// Measures pairs that take turns, on a server with the archive of the row `archive`. Each load is
/// a row with its rate.
async fn take_turns(
    plan: &Plan,
    results: &mut Results,
    archive: Row,
    loads: &[(Row, Option<u32>)],
    tls: &Tls,
) -> Result<()> {
    let dir = work::fresh_dir(&plan.dir, archive.id)?;
    let (server, at) = start(archive, dir.path(), tls, NO_SPINNING).await?;
    register(tls, at, 2 * work::PAIRS).await?;
    for &(row, rate) in loads {
        // Each load has its own resource, so that late stanzas of the one before do not reach it.
        let person = async |number: usize| {
            let wire = log_in(tls, at, number, Some(row.id), Xmpp::default()).await?.with(());
            anyhow::Ok(Person::new(wire, format!("u{}@localhost/{}", number ^ 1, row.id), row != TURNS))
        };
        let mut pairs = Vec::new();
        for number in 0..work::PAIRS {
            pairs.push(tokio::try_join!(person(2 * number), person(2 * number + 1))?.into());
        }
        let report = xmpp_pairs::measure(plan, row.name, pairs, rate, &[server.pid()]).await.context(row.name)?;
        results.add(plan, row, &report);
    }
    stop(vec![server]).await;
    Ok(())
}

fn version() -> Result<String> {
    let printed = output("dpkg-query", &["--show", "--showformat", "${Version}", "ejabberd"])?;
    Ok(printed.trim().to_owned())
}

async fn measure(plan: &Plan, results: &mut Results, row: Row, dir: &Path, tls: &Tls) -> Result<()> {
    let (server, at) = start(row, dir, tls, "").await?;
    let what = row.name;
    let pid = server.pid();
    let archive = row != WITHOUT;
    register(tls, at, if archive { 2 * PAIRS } else { ACCOUNTS }).await?;
    let mut pairs = Vec::new();
    for number in 0..PAIRS {
        pairs.push(pair(tls, at, number).await?);
    }
    let window = if archive { WINDOW_ARCHIVE } else { WINDOW };
    results.add(plan, row, &work::throughput(plan, what, pairs, window, Done::Delivered, &[pid]).await?);
    if plan.round == 1 {
        let link = pair(tls, at, 0).await?;
        results.fsync(row, syncs::count(link, Done::Delivered, &[pid], dir).await?);
    }
    // With an archive, ejabberd handles fewer than 1,000 messages a second. At this rate only the
    // growing queue would be measured.
    if !archive {
        results.add(plan, row, &work::deliveries(plan, what, pair(tls, at, 0).await?, &[pid]).await?);
        let open = |number| session(tls, at, number % ACCOUNTS);
        results.add(plan, row, &work::connections(plan, what, open, pid).await?);
        results.add(plan, row, &work::idle(what, open, pid).await?);
    }
    stop(vec![server]).await;
    Ok(())
}

/// Starts ejabberd as its script does, but as an Erlang node without a name. Such a node does not
/// look for other nodes, and needs no `epmd`. `flags` are more flags for Erlang.
async fn start(row: Row, dir: &Path, tls: &Tls, flags: &str) -> Result<(Server, SocketAddr)> {
    let [port] = free_ports()?;
    let at = SocketAddr::from((Ipv4Addr::LOCALHOST, port));
    let config = dir.join("ejabberd.yml");
    let data = dir.join("data");
    std::fs::create_dir(&data)?;
    let archive = match row {
        MNESIA => "  mod_mam: {default: always, db_type: mnesia}\n".to_owned(),
        SQLITE => "  mod_mam: {default: always, db_type: sql}\n".to_owned(),
        _ => String::new(),
    };
    std::fs::write(
        &config,
        format!(
            "hosts: [localhost]\nloglevel: error\ncertfiles: [\"{}\"]\nauth_method: internal\nauth_password_format: plain\n\
             registration_timeout: infinity\ndefault_db: mnesia\nsql_type: sqlite\nsql_database: \"{}\"\n\
             listen:\n  - {{port: {port}, ip: \"127.0.0.1\", module: ejabberd_c2s, tls: true, max_stanza_size: 262144}}\n\
             modules:\n  mod_register: {{}}\n  mod_roster: {{}}\n{archive}",
            tls.both.display(),
            data.join("archive.sqlite").display(),
        ),
    )?;
    let script = std::fs::read_to_string(SCRIPT).with_context(|| format!("reading {SCRIPT}"))?;
    let libraries =
        script.lines().find_map(|line| line.strip_prefix("ERL_LIBS=")).context("no ERL_LIBS in the script")?;
    let envs = [
        ("ERL_LIBS", libraries.trim_matches(['\'', '"']).to_owned()),
        ("EJABBERD_CONFIG_PATH", config.display().to_string()),
        ("EJABBERD_LOG_PATH", dir.join("server.log").display().to_string()),
        ("ERL_CRASH_DUMP", dir.join("crash.dump").display().to_string()),
        ("ERL_FLAGS", flags.to_owned()),
        ("HOME", dir.display().to_string()),
    ];
    // The path is an Erlang string, in quotes. The limits are those of the script.
    let data = format!("\"{}\"", data.display());
    let args = ["-noinput", "+K", "true", "+P", "250000", "-mnesia", "dir", &data, "-s", "ejabberd"].map(str::to_owned);
    let mut server = Server::start("ejabberd", "erl", &args, &envs, dir)?;
    server.listens(at).await?;
    // ejabberd listens before it has loaded its certificate.
    let deadline = Instant::now() + START_TIMEOUT;
    while let Err(error) = tls.connect(at).await {
        server.alive()?;
        if Instant::now() > deadline {
            return Err(error);
        }
        tokio::time::sleep(POLL_INTERVAL).await;
    }
    Ok((server, at))
}

type Client = Wire<Stream, Xmpp>;

const OPEN: &str = "<?xml version='1.0'?><stream:stream to='localhost' xmlns='jabber:client' \
                    xmlns:stream='http://etherx.jabber.org/streams' version='1.0'>";
const FEATURES: &str = "</stream:features>";
const PASSWORD: &str = "a long enough password";
/// The resource of sessions that receive messages. The server names the resources of all others. So
/// a session that follows another one of the same account does not collide with the end of that
/// one.
const RESOURCE: &str = "r";

async fn connect(tls: &Tls, at: SocketAddr, codec: Xmpp) -> Result<Client> {
    let mut wire = Wire::new(tls.connect(at).await?, codec);
    wire.ask(OPEN.as_bytes(), until(FEATURES)).await.context("opening a stream")?;
    Ok(wire)
}

/// Registers the accounts `u0`, `u1`, …
async fn register(tls: &Tls, at: SocketAddr, accounts: usize) -> Result<()> {
    let mut wire = connect(tls, at, Xmpp::default()).await?;
    for number in 0..accounts {
        let request = format!(
            "<iq type='set' id='r{number}'><query xmlns='jabber:iq:register'><username>u{number}</username>\
             <password>{PASSWORD}</password></query></iq>"
        );
        wire.ask(request.as_bytes(), until("type='result'")).await.context("registering an account")?;
    }
    Ok(())
}

async fn session(tls: &Tls, at: SocketAddr, number: usize) -> Result<Client> {
    log_in(tls, at, number, None, Xmpp::default()).await
}

async fn log_in(tls: &Tls, at: SocketAddr, number: usize, resource: Option<&str>, codec: Xmpp) -> Result<Client> {
    let mut wire = connect(tls, at, codec).await?;
    let proof = STANDARD.encode(format!("\0u{number}\0{PASSWORD}"));
    let auth = format!("<auth xmlns='urn:ietf:params:xml:ns:xmpp-sasl' mechanism='PLAIN'>{proof}</auth>");
    wire.ask(auth.as_bytes(), until("<success")).await.context("logging in")?;
    wire.ask(OPEN.as_bytes(), until(FEATURES)).await.context("opening a stream after the log-in")?;
    let resource = resource.map(|name| format!("<resource>{name}</resource>")).unwrap_or_default();
    let bind = format!("<iq type='set' id='b'><bind xmlns='urn:ietf:params:xml:ns:xmpp-bind'>{resource}</bind></iq>");
    wire.ask(bind.as_bytes(), until("</iq>")).await.context("binding a resource")?;
    // The server sends presence to all sessions of the account, and so also to this one.
    wire.ask(b"<presence/>", until("<presence")).await.context("sending presence")?;
    Ok(wire)
}

async fn pair(tls: &Tls, at: SocketAddr, number: usize) -> Result<Pair<Client, Client>> {
    let sender = 2 * number;
    let receiver = 2 * number + 1;
    let receiving = log_in(tls, at, receiver, Some(RESOURCE), Xmpp::default()).await?;
    let to = format!("u{receiver}@localhost/{RESOURCE}");
    Ok(Pair { sender: log_in(tls, at, sender, Some(RESOURCE), Xmpp { to }).await?, receiver: receiving })
}

/// Returns a function that skips all input up to the end of `word`. It fails if the server reports
/// an error.
fn until(word: &str) -> impl FnMut(&mut BytesMut) -> Result<Option<()>> {
    move |input| {
        if let Some(place) = find(input, word.as_bytes()) {
            let _ = input.split_to(place + word.len());
            return Ok(Some(()));
        }
        if find(input, b"<failure").or(find(input, b"type='error'")).or(find(input, b"<stream:error")).is_some() {
            bail!("ejabberd: {}", String::from_utf8_lossy(input));
        }
        Ok(None)
    }
}

/// Chat messages to one session.
#[derive(Debug, Default)]
struct Xmpp {
    to: String,
}

const BODY: &[u8] = b"<body>";
const END: &[u8] = b"</message>";

impl Codec for Xmpp {
    fn encode(&mut self, number: u64, out: &mut Vec<u8>) {
        out.extend_from_slice(format!("<message type='chat' to='{}' id='m{number}'><body>", self.to).as_bytes());
        out.extend_from_slice(&message(number));
        out.extend_from_slice(b"</body></message>");
    }

    fn decode(&mut self, input: &mut BytesMut, _out: &mut Vec<u8>) -> Result<Option<Event>> {
        let Some(end) = find(input, END) else { return Ok(None) };
        let stanza = input.split_to(end + END.len());
        let body = find(&stanza, BODY).context("a message without a body")? + BODY.len();
        let number = number(&stanza[body..]).context("a message without a number")?;
        let refused = find(&stanza[..body], b"type='error'").is_some();
        Ok(Some(if refused { Event::Refused(number) } else { Event::Delivered(number) }))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn messages_are_found_among_other_stanzas_and_in_fragments() {
        let mut stanzas = b"<presence from='a'/>".to_vec();
        Xmpp { to: "u1@localhost/r".to_owned() }.encode(3, &mut stanzas);
        stanzas.extend_from_slice(b"<message type='error' id='m4'><body>");
        stanzas.extend_from_slice(&message(4));
        stanzas.extend_from_slice(b"</body><error/></message>");
        let mut input = BytesMut::new();
        let mut events = Vec::new();
        for byte in stanzas {
            input.extend_from_slice(&[byte]);
            events.extend(Xmpp::default().decode(&mut input, &mut Vec::new()).unwrap());
        }
        assert_eq!(events, [Event::Delivered(3), Event::Refused(4)]);
        assert!(input.is_empty());
    }

    #[test]
    fn until_finds_its_word_and_fails_on_errors() {
        let mut input = BytesMut::from(&b"<iq type='result' id='b'/>rest"[..]);
        assert!(until("id='b'/>")(&mut input).unwrap().is_some());
        assert_eq!(&input[..], b"rest");
        assert!(until("<success")(&mut BytesMut::from(&b"<failure/>"[..])).is_err());
        assert!(until("<success")(&mut BytesMut::from(&b"<succ"[..])).unwrap().is_none());
    }
}
