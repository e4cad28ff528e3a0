//! Turns facts into findings. All limits are here, and no I/O.

mod sign_on;

use std::io::ErrorKind;
use std::time::Duration;

use rove_core::backup::MISSED;
use rove_core::media::kept_from_uploads;
use rove_quic::config::UDP_BUFFER;
use rove_server_node::output::{span, word};
use rove_server_node::storage::space::Space;
use rove_server_node::tls::Validity;
use rove_server_services::backup::{size, time};
use rove_server_services::cluster::notes::FOREIGN_NODE;
use rove_server_services::config::ClusterSection;

use super::facts::{Backups, Certificate, Facts, FileFacts, FileKind, NodeState, Peer, User};
use super::{Finding, Level};

const DAY: u64 = 86_400;
/// The time before the expiry of a certificate at which advice begins, as in the alerts.
const EXPIRY_ADVICE: u64 = 30 * DAY;
/// The time at which this becomes a fault: a weekly check then still finds it in time.
const EXPIRY_FAULT: u64 = 7 * DAY;
/// The difference to the other nodes' clocks from which the alerts fire too.
const CLOCK_FAULT_MS: u64 = 2_000;
/// Data may be newer than the clock by this many seconds. A file server has its own clock.
const CLOCK_BACK_FAULT: u64 = 60;
/// Every post waits for a sync. An SSD needs about a millisecond, a hard disk ten or more.
const SYNC_ADVICE: Duration = Duration::from_millis(10);
/// With such syncs, a post takes about a second, and a leader may count as stalled.
const SYNC_FAULT: Duration = Duration::from_millis(250);
/// The stores get less than a quarter of the open files, and need several hundred.
const FILES_FAULT: u64 = 2_048;
/// Accounts at one address that suggest a proxy. Fewer are a household, or a first trial.
const CROWD_ADVICE: u64 = 5;

/// The findings so far, and the check that adds the next ones.
struct Findings {
    check: &'static str,
    all: Vec<Finding>,
}

impl Findings {
    fn add(&mut self, level: Level, what: impl Into<String>, action: Option<String>) {
        self.all.push(Finding { check: self.check, level, what: what.into(), action });
    }

    /// Reports that all is well, unless the check has found something.
    fn otherwise_ok(&mut self, what: impl Into<String>) {
        if self.all.last().is_none_or(|last| last.check != self.check) {
            self.add(Level::Ok, what, None);
        }
    }

    fn advice(&mut self, what: impl Into<String>, action: impl Into<String>) {
        self.add(Level::Advice, what, Some(action.into()));
    }

    fn fault(&mut self, what: impl Into<String>, action: impl Into<String>) {
        self.add(Level::Fault, what, Some(action.into()));
    }
}

type Check = fn(&Facts, &mut Findings);

const CHECKS: [(&str, Check); 15] = [
    ("configuration", configuration),
    ("node", node),
    ("files", files),
    ("certificates", certificates),
    ("clock", clock),
    ("sync", sync),
    ("space", space),
    ("open_files", open_files),
    ("udp_buffers", udp_buffers),
    ("addresses", addresses),
    ("peers", peers),
    ("proxy", proxy),
    ("sign_on", sign_on::check),
    ("backup", backup),
    ("key_resets", key_resets),
];

pub(super) fn all(facts: &Result<Facts, String>) -> Vec<Finding> {
    let mut found = Findings { check: "configuration", all: Vec::new() };
    match facts {
        Ok(facts) => {
            for (name, check) in CHECKS {
                found.check = name;
                check(facts, &mut found);
            }
        }
        Err(error) => found.fault(error, "correct this, and run the doctor again: all other checks need the settings"),
    }
    found.all
}

impl Facts {
    fn metric(&self, name: &str) -> Option<u64> {
        self.metrics.get(name).map(|value| value.unsigned_abs())
    }
}

fn configuration(facts: &Facts, found: &mut Findings) {
    for error in &facts.config_errors {
        found.fault(error, "correct the setting or its file; the node does not start like this");
    }
    for warning in &facts.config_warnings {
        found.advice(warning, "change the setting, and restart the node");
    }
    for variable in &facts.unknown_variables {
        found.advice(format!("{variable} in the environment is no setting"), "correct its spelling, or remove it");
    }
    match &facts.file {
        Some(file) => found.otherwise_ok(format!("{} is valid", file.display())),
        None if facts.has_file_nearby || facts.clients_certificate.is_err() => {
            found.advice("no configuration file was read", "name the node's file with --config");
        }
        None => found.otherwise_ok("no file; the settings of the environment are valid"),
    }
}

fn key_resets(facts: &Facts, found: &mut Findings) {
    if !facts.key_reset_needs_proof.unwrap_or(facts.config.key_reset_needs_proof) {
        found.advice(
            "key resets need no proof: a stolen session can replace an account's keys and delete its archive",
            "once no app of version 0.1.0 is in use, run `rove-server admin set key_reset_needs_proof true`",
        );
    }
    found.otherwise_ok("a reset of encryption keys needs the password or a new ID token");
}

fn node(facts: &Facts, found: &mut Findings) {
    if let Some(reason) = &facts.quarantine {
        let action = "start the node with an empty data_dir, and run `rove-server cluster replace` on another node";
        found.fault(format!("the data directory is quarantined: {reason}"), action);
    } else if let (Some(reason), NodeState::Stopped) = (&facts.refusal, &facts.node) {
        let action = "follow this message, and start the node; the fault ends when a start succeeds";
        found.fault(format!("the last start has ended with an error: {reason}"), action);
    }
    if facts.is_half_restored {
        found.fault("a restore to data_dir is not finished", "run the same `rove-server restore` again");
    }
    if facts.metric("rove_state_damaged") == Some(1) {
        found.fault("stored data is damaged, and no other node has a copy", "check the disk, and restore a backup");
    }
    if let Some(mark) = &facts.lost_data {
        let action = format!("mount its disk, or restore a backup; for a new, empty server, delete {}", mark.display());
        found.fault("data_dir is empty, but this node has had data", action);
    }
    let id = facts.config.node_id;
    match &facts.node {
        NodeState::Running(_) => found.otherwise_ok(format!("node {id} runs")),
        NodeState::Stopped => {
            found.add(Level::Skipped, format!("node {id} does not run, or is still opening its data"), None);
        }
        NodeState::Waiting(why) => {
            found.fault(why, "follow the node's log; `rove-server cluster wait` returns when the node is ready");
        }
        NodeState::Silent(why) => found.fault(why, "run the doctor as the node's user; if you do, read the node's log"),
    }
}

fn files(facts: &Facts, found: &mut Findings) {
    for one in &facts.files {
        file(one, &facts.user, found);
    }
    found.otherwise_ok(format!("user {} can use all files, and no other user can read a secret", facts.user.name));
}

fn file(FileFacts { key, path, kind, inode, error }: &FileFacts, user: &User, found: &mut Findings) {
    let subject = format!("{} ({key})", path.display());
    let path = word(path.display());
    let name = &user.name;
    let is_written = matches!(kind, FileKind::Directory | FileKind::Data);
    let chown = format!("chown {}{name} {path}", if *kind == FileKind::Data { "-R " } else { "" });
    match error {
        None => {}
        Some(ErrorKind::PermissionDenied) => {
            let (verb, mode) = if is_written { ("write", "u+rwX") } else { ("read", "u+r") };
            let action = match inode {
                Some((owner, _)) if *owner == user.id => format!("chmod {mode} {path}"),
                Some(_) => chown,
                None => format!("let {name} enter every directory above it"),
            };
            return found.fault(format!("user {name} cannot {verb} {subject}"), action);
        }
        Some(error) => return found.fault(format!("{subject}: {error}"), "correct the path, or repair what it names"),
    }
    let Some((owner, mode)) = *inode else { return };
    let is_private = matches!(kind, FileKind::Secret | FileKind::Data);
    // Root may provide a secret, and let the node read it through a group.
    if is_private && owner != user.id && (owner != 0 || is_written) {
        found.fault(format!("{subject} belongs to user {owner}, but the node runs as {name}"), chown);
    }
    // In a sticky directory, such as /tmp, others cannot replace the node's files.
    if mode & 0o002 != 0 && mode & 0o1000 == 0 {
        let mode = if is_private { "go=" } else { "o-w" };
        found.fault(format!("every user can change {subject}"), format!("chmod {mode} {path}"));
    } else if is_private && mode & 0o004 != 0 {
        found.fault(format!("every user can read {subject}: its mode is {mode:o}"), format!("chmod go= {path}"));
    } else if *kind == FileKind::Secret && owner == user.id && mode & 0o060 != 0 {
        found.advice(format!("its group has access to {subject}"), format!("chmod go= {path}"));
    }
}

fn certificates(facts: &Facts, found: &mut Findings) {
    let mut fine = String::new();
    match &facts.clients_certificate {
        Ok(certificate) => {
            clients_certificate(facts, certificate, found);
            fine = format!("valid for {} until {}", certificate.host, date(certificate.validity.until));
        }
        Err(error) => found.fault(error, "correct tls_cert and tls_key; the node does not start like this"),
    }
    match &facts.cluster_certificates {
        Ok(all) => {
            for (key, validity) in all {
                let renew = if *key == "cluster.ca" {
                    "create a new authority with `rove-server pki ca`, and add it to cluster.ca on all nodes"
                } else {
                    "create a new one with `rove-server pki node`, and replace the node's files"
                };
                period(key, *validity, facts.now, (EXPIRY_ADVICE, EXPIRY_FAULT), renew, found);
            }
        }
        Err(error) => found.fault(error, "correct the files of [cluster]; other nodes refuse this one like this"),
    }
    if facts.config.cluster.as_ref().is_some_and(ClusterSection::signs)
        && let Some(until) = facts.metric("rove_node_certificate_expires").filter(|until| *until > 0)
    {
        let validity = Validity { from: 0, until };
        let renew = "the node's log says why it cannot sign a new one";
        period("the node's own certificate", validity, facts.now, (EXPIRY_ADVICE, EXPIRY_FAULT), renew, found);
    }
    found.otherwise_ok(fine);
}

fn clients_certificate(facts: &Facts, certificate: &Certificate, found: &mut Findings) {
    const ORDER: &str = "start the nodes; if they run, their logs say why the order fails";
    let Certificate { validity, is_self_signed, is_ordered, names, host, is_for_host } = certificate;
    let config = &facts.config;
    if *is_ordered {
        // The nodes renew it when a third of its life is left.
        let life = validity.until.saturating_sub(validity.from);
        period("the ACME certificate", *validity, facts.now, (life / 4, life / 6), ORDER, found);
    } else {
        let action = "replace the file of tls_cert, then run `rove-server reload`";
        period("tls_cert", *validity, facts.now, (EXPIRY_ADVICE, EXPIRY_FAULT), action, found);
        let served = facts.metric("rove_certificate_expires").filter(|served| ![0, validity.until].contains(served));
        if let Some(served) = served {
            let level = if served < facts.now + EXPIRY_FAULT { Level::Fault } else { Level::Advice };
            let what = format!("the node still serves another certificate, which ends at {}", date(served));
            found.add(level, what, Some("run `rove-server reload`".to_owned()));
        }
    }
    if config.acme.is_some() && !is_ordered {
        found.advice("the node has no certificate from the ACME authority yet", ORDER);
    } else if !is_for_host {
        // The nodes of a cluster share one self-signed certificate, whose key clients pin.
        let is_shared = *is_self_signed && config.cluster.as_ref().is_some_and(|it| !it.is_alone());
        let level = if is_shared || config.advertise.is_empty() { Level::Advice } else { Level::Fault };
        let names = names.join(", ");
        let what = format!("the certificate is for {names}, not for {host}: only clients with a pin accept it");
        found.add(level, what, Some(format!("use a certificate for {host}, or set advertise to one of its names")));
    }
}

/// Judges the period of a certificate. `warn` has the seconds before its end at which advice and a
/// fault begin.
fn period(name: &str, validity: Validity, now: u64, warn: (u64, u64), renew: &str, found: &mut Findings) {
    let Validity { from, until } = validity;
    if now < from {
        found.fault(format!("{name} is not valid before {}", date(from)), format!("set the clock, or {renew}"));
    } else if now > until {
        found.fault(format!("{name} has expired at {}", date(until)), renew);
    } else if until - now < warn.0 {
        let level = if until - now < warn.1 { Level::Fault } else { Level::Advice };
        found.add(
            level,
            format!("{name} expires in {}, at {}", span(until - now), date(until)),
            Some(renew.to_owned()),
        );
    }
}

fn clock(facts: &Facts, found: &mut Findings) {
    const SET: &str = "set the clock, and synchronize it with chrony or systemd-timesyncd";
    if let Some(written) = facts.last_write.filter(|written| *written > facts.now + CLOCK_BACK_FAULT) {
        found.fault(format!("the clock is {} behind the last write to data_dir", span(written - facts.now)), SET);
    }
    let is_running = matches!(facts.node, NodeState::Running(_));
    let action = format!("if it is wrong, {SET}; otherwise run `rove-server cluster accept-time` while the node runs");
    if facts.metric("rove_clock_doubted") == Some(1) {
        found.fault("the node doubts its clock, which is far from its last known time", action);
    } else if let Some(doubt) = facts.gap.filter(|doubt| doubt.is_long() && !is_running) {
        let length = span(doubt.ahead_ms.unsigned_abs() / 1_000);
        // A node that has been off for long is no fault.
        let (level, side) = if doubt.ahead_ms > 0 { (Level::Advice, "after") } else { (Level::Fault, "before") };
        found.add(level, format!("the clock is {length} {side} the node's last known time"), Some(action));
    }
    if let Some(ahead) = facts.metric("rove_log_ahead_seconds").filter(|ahead| *ahead > CLOCK_BACK_FAULT) {
        let action =
            format!("{SET}. If it is right, an earlier clock was wrong: restore a backup from before, or wait");
        found.fault(format!("the log is {} ahead of the clock, and new messages get its time", span(ahead)), action);
    }
    // Two nodes cannot tell which of their clocks is wrong.
    let is_compared = matches!(&facts.node, NodeState::Running(status)
        if status.nodes.iter().filter(|node| node.state != "unreachable").count() >= 3);
    match facts.metric("rove_clock_off_milliseconds") {
        Some(off) if off > CLOCK_FAULT_MS => {
            found.fault(format!("the clock differs from the other nodes by {off} ms"), SET);
        }
        Some(off) if is_compared => found.otherwise_ok(format!("differs from the other nodes by {off} ms")),
        _ => found.otherwise_ok(format!("{}; not compared, which needs three running nodes", date(facts.now))),
    }
}

fn sync(facts: &Facts, found: &mut Findings) {
    const FASTER: &str = "put data_dir on a local SSD that no other program keeps busy";
    if facts.data_in_memory {
        found.advice("data_dir is in memory (tmpfs): a reboot erases it", "put data_dir on a disk");
    }
    match &facts.sync {
        Ok(time) => {
            let what = format!("a synced write to data_dir takes {:.1} ms", time.as_secs_f64() * 1e3);
            match *time {
                time if time >= SYNC_FAULT => found.fault(what, FASTER),
                time if time >= SYNC_ADVICE => found.advice(format!("{what}, and every post waits for one"), FASTER),
                _ => found.otherwise_ok(what),
            }
        }
        Err(error) => {
            let action = "check the owner of data_dir, its free space, and the disk (`dmesg`, `smartctl`)";
            found.fault(format!("a synced write to data_dir fails: {error}"), action);
        }
    }
}

fn space(facts: &Facts, found: &mut Findings) {
    const MORE: &str = "free some space, use a larger disk, or lower disk_reserve";
    let reserve = facts.config.disk_reserve << 20;
    for (key, space, needed, refused) in [
        ("data_dir", &facts.data_space, reserve, "messages"),
        ("the files", &facts.media_space, kept_from_uploads(reserve), "uploads"),
    ] {
        match space {
            Err(error) => found.fault(format!("the free space is unknown: {error}"), "check the path and its mount"),
            Ok(Space { read_only: true, .. }) => {
                found.fault(format!("the disk of {key} is read-only"), "mount it for writing; check `dmesg` first");
            }
            Ok(Space { free, .. }) if *free <= needed => {
                let free = size(*free);
                let needed = size(needed);
                found.fault(format!("the disk of {key} has {free} free; {refused} need more than {needed}"), MORE);
            }
            Ok(_) => {}
        }
    }
    if let Ok(Space { free, total, .. }) = facts.data_space {
        let what = format!("{} of {} are free on the disk of data_dir", size(free), size(total));
        if free > reserve && free < total / 10 {
            found.advice(what, "free some space, or use a larger disk");
        } else {
            found.otherwise_ok(what);
        }
    }
}

fn open_files(facts: &Facts, found: &mut Findings) {
    let (whose, limit) = match facts.metric("process_max_fds") {
        Some(limit) => ("the node", limit),
        None => ("a node started from this shell", facts.own_max_files),
    };
    let open = facts.metric("process_open_fds").unwrap_or(0);
    let streams = facts.config.notification_streams as u64;
    let what = format!("{whose} may open {limit} files");
    let wanted = streams.saturating_mul(2).max(open * 2).max(65_536);
    let raise = format!("raise the limit to {wanted} (LimitNOFILE in systemd, or `ulimit -Hn`), and restart the node");
    if limit < FILES_FAULT {
        found.fault(format!("{what}, too few for its stores and connections"), raise);
    } else if open > limit / 10 * 9 {
        found.fault(format!("{what}, and has {open} open"), raise);
    } else if limit / 2 < streams {
        found.advice(format!("{what}, enough for {} of {streams} notification_streams", limit / 2), raise);
    }
    found.otherwise_ok(what);
}

fn udp_buffers(facts: &Facts, found: &mut Findings) {
    match &facts.udp_buffer {
        Ok(bytes) if *bytes >= UDP_BUFFER => found.otherwise_ok(format!("a socket gets {}", size(*bytes as u64))),
        Ok(bytes) => found.advice(
            format!("a socket gets {} of {}, so bursts lose packets", size(*bytes as u64), size(UDP_BUFFER as u64)),
            format!(
                "sysctl -w net.core.rmem_max={UDP_BUFFER} net.core.wmem_max={UDP_BUFFER}; keep both in \
                 /etc/sysctl.d/, and restart the node"
            ),
        ),
        Err(error) => found.fault(format!("no UDP socket can be opened: {error}"), "allow this user to use UDP"),
    }
}

/// Gives only advice: an office has one address too, and any client can send a forwarded one.
fn addresses(facts: &Facts, found: &mut Findings) {
    let named = &facts.config.forwarding_proxies;
    if let Some(all) = named.iter().find(|network| network.prefix_len() == 0) {
        found.advice(
            format!("forwarding_proxies has {all}, so every client can choose its address"),
            "name only your proxies",
        );
    }
    let Some(crowd) = facts.metric("rove_accounts_at_one_address") else {
        return found.add(Level::Skipped, "only a running node knows the addresses of its users", None);
    };
    if let Some(count) = facts.metric("rove_unnamed_proxy_requests_total").filter(|count| *count > 0) {
        found.advice(
            format!("a proxy that is not in forwarding_proxies forwards addresses; the node has ignored {count}"),
            "the node's log names the proxy; if it is yours, add it to forwarding_proxies, and restart the node",
        );
    }
    if crowd >= CROWD_ADVICE {
        let action = if named.is_empty() {
            "name a proxy that ends TLS in forwarding_proxies, or a load balancer in trusted_proxies"
        } else {
            "let the proxy set X-Forwarded-For, name every proxy of a chain, and let UDP pass beside them"
        };
        found.advice(
            format!("almost all recent users ({crowd} accounts) seem to have one address, and share its limits"),
            format!("unless they are in one office, {action}; see docs/operating/reverse-proxy.md"),
        );
    }
    found.otherwise_ok("no proxy seems to hide the addresses of users");
}

fn peers(facts: &Facts, found: &mut Findings) {
    const STATUS: &str = "`rove-server cluster status` has the details; run the doctor on the node that it names";
    if let NodeState::Running(status) = &facts.node {
        let outages = status.outages();
        for outage in &outages {
            let action = if outage.contains("disk") {
                "check the disk of that node"
            } else {
                "start the nodes that are down, or open their UDP ports"
            };
            found.fault(outage, format!("{action}. {STATUS}"));
        }
        for problem in status.problems().into_iter().filter(|problem| !outages.contains(problem)) {
            let level = if problem.contains(FOREIGN_NODE) { Level::Fault } else { Level::Advice };
            found.add(level, problem, Some(STATUS.to_owned()));
        }
        return found.otherwise_ok(match status.member_ids().len() {
            1 => "this node is alone, and ready".to_owned(),
            nodes => format!("all {nodes} nodes are ready"),
        });
    }
    for Peer { node, address, answers } in &facts.peers {
        match answers {
            Ok(true) => {}
            Ok(false) => {
                // Before the first start, the other nodes may not run yet.
                let level = if facts.last_write.is_some() { Level::Fault } else { Level::Advice };
                let action =
                    "start that node, open its UDP port in the firewall, or correct its address in cluster.peers";
                found.add(level, format!("node {node} does not answer at {address}"), Some(action.to_owned()));
            }
            Err(error) => {
                found.fault(format!("node {node}: {address}: {error}"), "correct the address, or add the name to DNS");
            }
        }
    }
    if facts.peers.is_empty() {
        found.add(Level::Skipped, "this node knows no other node", None);
    }
    found.otherwise_ok("all other nodes answer");
}

fn proxy(facts: &Facts, found: &mut Findings) {
    for result in &facts.proxy {
        match result {
            Ok(what) => found.add(Level::Ok, what, None),
            Err(why) => found.fault(why, "correct [proxy], allow the host at the proxy, or list it in proxy.except"),
        }
    }
}

fn backup(facts: &Facts, found: &mut Findings) {
    const RUN: &str = "run `rove-server backup run`; if it fails, it prints the reason";
    // The writer itself knows more, from the repository.
    if facts.backups.is_none() && !facts.stopped_backups.is_empty() {
        return facts.stopped_backups.iter().for_each(|(what, action)| found.fault(what, action));
    }
    if facts.config.rehearsal {
        return found.add(Level::Skipped, "a rehearsal writes no backups", None);
    }
    let Some(section) = &facts.config.backup else {
        let action = "run `rove-server backup init URL`, unless another node writes them";
        return found.advice("this node writes no backups", action);
    };
    if let NodeState::Running(status) = &facts.node
        && let Some(error) = status.backup.as_ref().and_then(|backup| backup.error.as_ref())
    {
        found.fault(format!("the last backup has failed: {error}"), RUN);
    }
    if let NodeState::Running(status) = &facts.node
        && let Some(error) = status.backup.as_ref().and_then(|backup| backup.last.as_ref()?.prune_error.as_ref())
    {
        found.fault(error, RUN);
    }
    match &facts.backups {
        None => found.add(Level::Skipped, format!("node {} writes the backups", section.node), None),
        Some(Err(error)) => {
            found.fault(error, "check backup.url and backup.key_file, then run `rove-server backup run`");
        }
        Some(Ok(Backups { since, newest })) => {
            let age = facts.now.saturating_sub(newest.unwrap_or(*since));
            let what = match newest {
                Some(_) => format!("the newest backup is {} old", span(age)),
                None => format!("there is no backup, {} after `backup init`", span(age)),
            };
            if age > MISSED * section.every_s {
                found.fault(format!("{what}; backup.every_s is {}", section.every_s), RUN);
            } else if newest.is_none() {
                found.advice(what, RUN);
            } else {
                found.otherwise_ok(what);
            }
        }
    }
}

fn date(seconds: u64) -> String {
    time(seconds.saturating_mul(1_000))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn levels(judge: impl FnOnce(&mut Findings)) -> Vec<Level> {
        let mut found = Findings { check: "", all: Vec::new() };
        judge(&mut found);
        found.all.iter().map(|finding| finding.level).collect()
    }

    #[test]
    fn a_certificates_last_month_is_advice_and_its_last_week_a_fault() {
        let validity = Validity { from: DAY, until: 100 * DAY };
        for (now, expected) in [
            (DAY - 1, &[Level::Fault][..]),
            (70 * DAY, &[]),
            (70 * DAY + 1, &[Level::Advice]),
            (93 * DAY, &[Level::Advice]),
            (93 * DAY + 1, &[Level::Fault]),
            (100 * DAY + 1, &[Level::Fault]),
        ] {
            assert_eq!(levels(|found| period("", validity, now, (EXPIRY_ADVICE, EXPIRY_FAULT), "", found)), expected);
        }
    }

    #[test]
    fn the_kind_of_a_file_decides_which_owners_and_modes_are_safe() {
        let user = User { id: 7, name: "rove".to_owned() };
        for (kind, inode, expected) in [
            (FileKind::Secret, (7, 0o600), &[][..]),
            (FileKind::Secret, (0, 0o640), &[]),
            (FileKind::Secret, (7, 0o640), &[Level::Advice]),
            (FileKind::Secret, (7, 0o604), &[Level::Fault]),
            (FileKind::Secret, (8, 0o640), &[Level::Fault]),
            (FileKind::Public, (8, 0o644), &[]),
            (FileKind::Public, (7, 0o666), &[Level::Fault]),
            (FileKind::Directory, (0, 0o1777), &[]),
            (FileKind::Directory, (7, 0o777), &[Level::Fault]),
            (FileKind::Data, (7, 0o770), &[]),
            (FileKind::Data, (0, 0o660), &[Level::Fault]),
        ] {
            let facts = FileFacts { key: String::new(), path: "a".into(), kind, inode: Some(inode), error: None };
            assert_eq!(levels(|found| file(&facts, &user, found)), expected, "{kind:?} {inode:?}");
        }
    }
}
