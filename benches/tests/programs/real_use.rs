//! The loads of real use, at tiny sizes. Each load fails by itself unless every message arrives
//! once.

use serde_json::Value;

use crate::report::{report, report_with};

fn count(report: &Value, times: &str) -> Option<u64> {
    report["distributions"][times]["count"].as_u64()
}

#[test]
fn pairs_on_different_nodes_get_every_message() {
    let report = report("--nodes 3 pairs --pairs 2 --rate 4 --seconds 3 --warm-up 0");
    assert_eq!(count(&report, "delivered"), Some(12), "{report:#}");
    assert!(report["figures"]["typing_notices"].as_u64() > Some(0), "{report:#}");
    for key in ["datagrams_to_servers", "datagrams_to_clients", "datagrams_between_nodes", "switches", "syncs"] {
        assert!(report["figures"][key].as_f64() > Some(0.0), "{key}: {report:#}");
    }
}

#[test]
fn a_post_reaches_all_lists_on_two_programs_in_turns() {
    let server = std::path::Path::new(env!("CARGO_BIN_EXE_rove-bench")).with_file_name("rove-server");
    let against = ["--against", server.to_str().unwrap()];
    let report = report_with("--turns 1 group --members 6 --posts 2", &against);
    // Two posts in the lists of five members.
    let counts = ["counted", "counted_other", "counted_ratio"].map(|key| report["figures"][key].as_f64());
    assert_eq!(counts, [Some(10.0), Some(10.0), Some(1.0)], "{report:#}");
}

#[test]
fn every_speaker_of_a_log_gets_the_lines_of_the_others() {
    let dir = tempfile::tempdir().unwrap();
    let log = "[10:00] <ana> is the mirror down?\n=== bo has joined\n[10:01] <bo> no\n[10:01] <bo> no\n\
               [10:02] <cy> it works for me, ana\n";
    std::fs::write(dir.path().join("day.txt"), log).unwrap();
    let report = report_with("logs --rate 20", &["--from", dir.path().to_str().unwrap()]);
    assert_eq!((&report["figures"]["messages"], count(&report, "delivered")), (&4.into(), Some(8)), "{report:#}");
}

#[test]
fn a_filled_store_is_used_again_and_does_not_change() {
    let dir = tempfile::tempdir().unwrap();
    let keep = ["--keep", dir.path().to_str().unwrap()];
    let contents = dir.path().join("contents.json");
    // The second run checks each seq, so it fails if the first one has changed the store.
    let accounts = [(); 2].map(|()| {
        let report = report_with("history --messages 400 --seconds 2 --warm-up 0", &keep);
        assert!(count(&report, "large") > Some(0) && count(&report, "empty") > Some(0), "{report:#}");
        std::fs::read_to_string(&contents).unwrap()
    });
    assert_eq!(accounts[0], accounts[1]);
}

#[test]
fn the_table_of_aims_has_the_loads_that_ran() {
    let report = report("--turns 1 aims --only connect,over-floor,idle --shrink 500 --seconds 1");
    let figures = &report["figures"];
    let loads = &report["figures"]["loads"];
    assert_eq!(figures["measured"], 5, "{report:#}");
    assert!(loads["connect.few_bytes"].as_f64() > Some(0.0), "{report:#}");
    assert!(loads["over-floor.floor_ms"].as_f64() > Some(0.0), "{report:#}");
}

#[test]
fn people_who_leave_or_vanish_get_every_text_after_their_return() {
    let report = report("endurance --groups 1 --rate 20 --seconds 4");
    for key in ["messages", "vanished", "memory_growth"] {
        assert!(report["figures"][key].as_f64() > Some(0.0), "{key}: {report:#}");
    }
}
