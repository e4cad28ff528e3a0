//! Each part of `backend` passes its own checks, and has a result.

use crate::report::report;

#[test]
fn all_parts_of_the_load_of_a_back_end_have_figures() {
    let sizes = "--conversations 100 --sessions 3 --streams 4 --rate 100 --rounds 1 --seconds 2 --warm-up 0";
    let report = report(&format!("--nodes 3 backend {sizes}"));
    for key in ["table_ratio", "backlog_events_per_second", "conversations_ratio", "pieces_per_second"] {
        assert!(report["figures"][key].as_f64() > Some(0.0), "{key}: {report:#}");
    }
}
