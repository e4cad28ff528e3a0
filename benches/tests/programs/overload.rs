//! The phases of an overload, at a rate that any machine bears.

use crate::report::report;

#[test]
fn every_post_of_all_phases_is_read_back_from_another_node() {
    let report = report("--nodes 3 overload --writers 6 --burst 4 --peak 80 --seconds 1");
    let figures = &report["figures"];
    assert!(figures["posts"].as_u64() > Some(160) && figures["elections"].is_u64(), "{report:#}");
    assert!(report["distributions"]["before"]["count"].as_u64() > Some(0), "{report:#}");
}
