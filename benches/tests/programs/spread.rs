//! The counts of a spread cluster.

use crate::report::report;

#[test]
fn only_three_of_four_nodes_apply_a_post() {
    let report = report("--nodes 4 spread --posts 400 --pairs 20 --partitions 4 --missed 200");
    let figure = |name: &str| report["figures"][name].as_f64().unwrap();
    assert!((figure("applies") - 3.0).abs() < 0.001 && report["figures"]["snapshots"] == 0, "{report:#}");
    assert!(figure("fewest_events") <= 1.0 && figure("most_events") < 1.34, "{report:#}");
    assert!(figure("backup_share") > 0.0 && figure("backup_share") < 0.25, "{report:#}");
    assert!(figure("shared_growth") < 2.0 && figure("page_reads") <= 3.0, "{report:#}");
}
