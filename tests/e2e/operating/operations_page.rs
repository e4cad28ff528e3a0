//! Checks the manual for operators: a script or a test runs each command, the server's source
//! contains each log message, and a node serves each metric that an alert uses.

#![allow(
    clippy::expect_used,
    clippy::unwrap_used,
    clippy::large_futures,
    reason = "a test fails if something that it needs is missing"
)]

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

use rove_tests::{Cluster, http3};

/// Commands of the page that scripts/demo/cluster.sh does not run, and the tests that run them.
const IN_TESTS: &[(&str, &str, &str)] = &[
    ("cluster replace --address", "nodes/members.rs", "a_node_is_rebuilt_on_an_empty_disk_and_its_old_disk_is_refused"),
    ("cluster add --address", "nodes/members.rs", "a_node_is_added_and_another_one_removed"),
    ("admin account", "users/accounts.rs", "an_owner_changes_a_password_and_recovers_a_forgotten_one"),
    ("admin set", "users/accounts.rs", "an_operator_closes_sign_up_with_one_command_and_for_good"),
    ("admin account --search --state", "users/accounts.rs", "an_operator_lists_and_shows_accounts"),
    ("admin report", "users/consent.rs", "a_block_survives_a_restart_and_a_report_reaches_the_operator"),
    ("admin invite", "users/accounts.rs", "sign_up_can_need_an_invitation_or_be_closed"),
    ("backup init", "backup/schedule.rs", "a_restored_node_writes_backups_only_after_it_takes_them_over"),
    ("backup run", "backup/schedule.rs", "a_restored_node_writes_backups_only_after_it_takes_them_over"),
    ("backup list", "backup/schedule.rs", "a_restored_node_writes_backups_only_after_it_takes_them_over"),
    ("backup verify", "backup/schedule.rs", "a_deleted_file_leaves_the_backups_when_they_expire"),
    ("backup run --alone", "backup/disaster.rs", "the_last_disk_of_a_cluster_becomes_a_new_cluster"),
    ("restore --dir --host --key", "backup/disaster.rs", "the_last_disk_of_a_cluster_becomes_a_new_cluster"),
    ("cluster accept-time", "backup/doubts.rs", "a_machine_that_was_off_for_a_year_comes_back"),
    ("cluster wait", "nodes/wait.rs", "wait_outlasts_the_start_of_a_node_and_a_drain"),
    ("cluster wait --nodes", "nodes/wait.rs", "wait_for_more_nodes_ends_when_the_new_one_votes"),
    ("doctor", "operating/doctor.rs", "doctor_finds_faults_in_the_settings_and_files_of_a_new_node"),
    ("cluster invite --replace", "nodes/join.rs", "lost_nodes_are_replaced_and_the_first_founds_no_second_cluster"),
    ("admin key --expires --scopes", "operating/keys.rs", "an_admin_key_opens_only_its_scopes_on_every_node"),
    ("admin explain", "operating/insight.rs", "explain_names_a_slow_moderator"),
    ("admin top", "operating/insight.rs", "top_finds_one_noisy_key_among_a_thousand_quiet_accounts"),
    ("admin group --at", "operating/undo.rs", "a_wrong_purge_is_cancelled_or_undone_from_a_backup"),
    ("admin group --files", "operating/undo.rs", "a_wrong_purge_is_cancelled_or_undone_from_a_backup"),
    ("cluster trust", "nodes/old_disk.rs", "an_operator_can_trust_a_disk_that_no_other_node_confirms"),
];
/// Commands that backup/rehearsal.rs and nodes/spread/backup.rs read from the page, and run.
const FROM_PAGE: [&str; 4] = [
    "restore --dir --key --rehearsal",
    "media",
    "restore --dir --host --key --nodes",
    "restore --dir --host --key --token",
];
/// `--force` appears only in the text of the page.
const FORCED: (&str, &str, &str) =
    ("cluster remove --force", "nodes/members.rs", "a_forced_removal_waits_for_a_majority_and_answers_in_json");
/// Flags that do not change the meaning of a command.
const WHERE: [&str; 3] = ["--config", "--listen", "--ready-file"];
/// The pages about nodes and clusters. Those about files, push and import have tests of their own.
const PAGES: [&str; 7] = ["install", "cluster", "accounts", "backup", "safeguards", "upgrade", "monitoring"];
const ALERTS: &str = "docs/alerts.yml";

fn root() -> PathBuf {
    rove_tests::folder().parent().expect("the folder of the workspace").to_owned()
}

fn read(path: impl AsRef<Path>) -> String {
    let path = root().join(path);
    std::fs::read_to_string(&path).unwrap_or_else(|error| panic!("{}: {error}", path.display()))
}

/// Returns the text of all [`PAGES`].
fn manual() -> String {
    PAGES.map(|page| read(format!("docs/operating/{page}.md"))).concat()
}

/// Returns the command of `rove-server` in a line of shell, with its flags in alphabetical order.
fn command(line: &str) -> Option<String> {
    let line = line.split(" #").next()?;
    let arguments = line.trim_start().strip_prefix("rove-server ")?;
    let ends = |word: &&str| !word.starts_with(['|', '&', '>', '<', ';']) && !word.starts_with("2>");
    let words: Vec<&str> = arguments.split_whitespace().take_while(ends).collect();
    let depth = if ["admin", "backup", "cluster", "pki"].contains(words.first()?) { 2 } else { 1 };
    let flags: BTreeSet<&str> =
        words.iter().copied().filter(|word| word.starts_with("--") && !WHERE.contains(word)).collect();
    Some(words.into_iter().take(depth).chain(flags).collect::<Vec<_>>().join(" "))
}

fn commands<'a>(lines: impl Iterator<Item = &'a str>) -> BTreeSet<String> {
    lines.filter_map(command).collect()
}

fn shell(page: &str) -> Vec<&str> {
    let mut inside = false;
    let mut lines = Vec::new();
    for line in page.lines() {
        match line {
            "```sh" => inside = true,
            "```" => inside = false,
            _ if inside => lines.push(line),
            _ => {}
        }
    }
    lines
}

fn body<'a>(source: &'a str, test: &str) -> &'a str {
    let (_, body) = source.split_once(&format!("async fn {test}()")).unwrap_or_else(|| panic!("no test {test}"));
    body.split_once("\n}\n").expect("it ends").0
}

#[test]
fn every_command_of_the_page_is_run_by_a_script_or_a_test() {
    let page = manual();
    let script = read("scripts/demo/cluster.sh");
    let on_page = shell(&page);
    let page_commands = commands(on_page.iter().copied());
    let run = commands(script.lines());
    assert!(page_commands.len() > 10 && run.len() > 10, "{page_commands:?} {run:?}");
    let tested: BTreeSet<_> =
        IN_TESTS.iter().map(|(command, ..)| *command).chain(FROM_PAGE).map(str::to_owned).collect();
    // These scripts run more than the page shows.
    let installs = read("packaging/test/run.sh") + &read("scripts/suites/test-install.sh");
    let installed = commands(installs.lines().filter_map(|line| line.get(line.find("rove-server ")?..)));
    let all_run = &(&run | &tested) | &(&installed & &page_commands);
    assert_eq!(page_commands, all_run, "commands on the page, and commands that are run");
    assert!(run.is_disjoint(&tested), "IN_TESTS lists a command that the script runs");
    assert!(page.contains("`--force`"));
    for (command, file, test) in IN_TESTS.iter().chain([&FORCED]) {
        let source = read(Path::new("tests/e2e").join(file));
        let quoted: Vec<_> =
            body(&source, test).split('"').skip(1).step_by(2).flat_map(|text| text.split(' ')).collect();
        assert!(command.split(' ').skip(1).all(|word| quoted.contains(&word)), "{test} does not run {command}");
    }
    // The page calls no other programs than these.
    for line in on_page.iter().filter(|line| command(line).is_none()) {
        if let Some((_, sql)) = line.strip_prefix("sqlite3 ").and_then(|rest| rest.split_once(' ')) {
            assert!(read("tests/e2e/backup/damage.rs").contains(sql.trim_matches('\'')), "no test runs {line}");
            continue;
        }
        let for_admin = line.contains("cat admin-key");
        let program = line.split(' ').take(2).collect::<Vec<_>>().join(" ");
        let for_install = !line.starts_with("curl ") && installs.contains(&program) || program == "rustup target";
        assert!(for_admin || for_install || line.starts_with("curl ") && line.ends_with("/readyz"), "{line}");
        assert!(script.contains("curl ") && script.contains("/readyz"));
    }
}

#[test]
fn commands_are_identified_by_name_and_flags() {
    let same =
        ["rove-server cluster status --json --config a", "    rove-server cluster status --config \"$(b)\" --json >c"];
    for line in same {
        assert_eq!(command(line).as_deref(), Some("cluster status --json"));
    }
    assert_eq!(command("rove-server pki ca --out ca --cluster chat").as_deref(), Some("pki ca --cluster --out"));
    assert_eq!(command("rove-server serve --config a --ready-file b &").as_deref(), Some("serve"));
    assert_eq!(command("rove-server cluster add 4 --config a   # not --address").as_deref(), Some("cluster add"));
    assert_eq!(command("# rove-server serve").or(command("cargo build --package rove-server --bins")), None);
}

/// Returns the code in the first cells of all tables that begin with `heading`.
fn first_cells<'a>(page: &'a str, heading: &str) -> Vec<&'a str> {
    let tables = page.split(heading).skip(1);
    let rows = tables.flat_map(|table| table.lines().skip(2).take_while(|line| line.starts_with('|')));
    let cells = rows.map(|row| row.split('|').nth(1).expect("a cell"));
    cells.flat_map(|cell| cell.split('`').skip(1).step_by(2)).collect()
}

/// Adds all source files below `dir`, without tests, to `found`. Joins strings that continue on the
/// next line.
fn sources(dir: &Path, found: &mut String) {
    for entry in std::fs::read_dir(dir).unwrap() {
        let path = entry.unwrap().path();
        if path.is_dir() && !path.ends_with("tests") {
            sources(&path, found);
        } else if path.extension().is_some_and(|end| end == "rs") && !path.ends_with("tests.rs") {
            let text = std::fs::read_to_string(&path).unwrap();
            for line in text.split("#[cfg(test)]\nmod tests {").next().unwrap().lines().map(str::trim_start) {
                match line.strip_suffix('\\') {
                    Some(continuation) => found.push_str(continuation),
                    None => found.extend([line, "\n"]),
                }
            }
        }
    }
}

#[test]
fn every_log_message_of_the_page_exists_in_the_server() {
    let page = read("docs/troubleshooting.md");
    let rows = first_cells(&page, "| Server message |");
    assert!(rows.len() > 50, "{rows:?}");
    let mut server = String::new();
    for dir in ["server/src", "server/api/src", "server/services/src", "server/node/src", "server/core/src"] {
        sources(&root().join(dir), &mut server);
    }
    // Only strings count, not comments and names.
    let lines = server.lines().filter(|line| !line.starts_with("//"));
    let strings: Vec<_> = lines.filter_map(|line| Some(line.split_once('"')?.1)).collect();
    let missing: Vec<_> = rows.into_iter().filter(|words| !strings.iter().any(|text| text.contains(words))).collect();
    assert!(missing.is_empty(), "the page explains log messages that the server does not have: {missing:#?}");
}

/// Returns the words of a text that begin with `prefix`.
fn words<'a>(text: &'a str, prefix: &str) -> BTreeSet<&'a str> {
    let words = text.split(|c: char| !c.is_ascii_alphanumeric() && c != '_');
    words.filter(|word| word.len() > prefix.len() && word.starts_with(prefix)).collect()
}

#[test]
fn every_alert_fires_in_a_test() {
    let rules = read(ALERTS);
    let tests = read("docs/alerts-test.yml");
    let alarms: BTreeSet<_> = rules.lines().filter_map(|line| line.trim_start().strip_prefix("- alert: ")).collect();
    assert!(alarms.len() > 10, "{alarms:?}");
    assert_eq!(words(&tests, "Rove"), alarms, "alerts that fire in a test, and in the rules");
}

#[tokio::test(flavor = "multi_thread")]
async fn every_metric_of_an_alert_is_served_by_a_node_of_a_cluster() {
    let rules = read(ALERTS);
    let expressions: String = rules.lines().filter(|line| line.trim_start().starts_with("expr: ")).collect();
    let names = words(&expressions, "rove_");
    assert!(names.len() > 10, "{names:?}");
    let dir = tempfile::tempdir().unwrap();
    let cluster = Cluster::start(dir.path());
    let text = http3::metrics(cluster.node(1)).await;
    let served =
        |name: &&str| text.lines().any(|line| line.strip_prefix(name).is_some_and(|rest| rest.starts_with(['{', ' '])));
    let missing: Vec<_> = names.iter().filter(|name| !served(name)).collect();
    assert!(missing.is_empty(), "{missing:?} are not in\n{text}");
}
