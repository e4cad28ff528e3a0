//! A backup after a few new messages in every conversation is small.

use crate::report::report;

#[test]
fn a_second_backup_reads_and_writes_a_small_part_of_the_first() {
    let report = report("backup --messages 16000 --conversations 16 --rate 40 --seconds 1");
    let figure = |key: &str| report["figures"][key].as_f64().unwrap();
    assert!(figure("first_mb") > 1.0 && figure("second_percent") <= 5.0, "{report:#}");
    assert!(figure("second_read_mb") * 5.0 < figure("state_mb") && figure("second_time_percent") > 0.0, "{report:#}");
    assert!(report["distributions"]["during"]["count"].as_u64() > Some(0), "{report:#}");
}
