//! Tests with short journals what the invariants of thin replicas allow, and where that ends.

use rove_protocol::ids::{NodeId, PartitionId};
use rove_sim::checker::check;
use rove_sim::journal::{Journal, Record, Stamped};

const PARTITION: PartitionId = PartitionId(1);

fn holds(records: &[Record]) -> bool {
    let records = records.iter().map(|record| Stamped { at_us: 0, record: record.clone() }).collect();
    check(&Journal { records }).is_empty()
}

#[test]
fn a_lost_copy_counts_only_for_an_earlier_question() {
    let rows = |node, history| Record::Rows { node: NodeId(node), partition: PARTITION, index: 1, shared: 0, history };
    let asks = Record::AsksWhole { node: NodeId(4), partition: PARTITION };
    let lost = Record::CopyLost { node: NodeId(1), partition: PARTITION };
    let may_drop_after = |records: &[Record]| {
        let whole = [1, 2, 3, 4].map(|node| rows(node, Some(0)));
        holds(&[&whole[..], records, &[rows(4, None)]].concat())
    };
    assert!(may_drop_after(&[]) && may_drop_after(&[asks.clone(), lost.clone()]));
    assert!(!may_drop_after(&[lost, asks.clone()]) && !may_drop_after(&[asks, rows(1, None)]));
}

#[test]
fn a_row_is_as_new_as_its_reader_or_newer() {
    let entry = |index, digest| {
        let changed = vec![(vec![1], Some(digest))];
        Record::Entry { partition: PARTITION, index, shared: 0, history: 0, changed, effects: Vec::new() }
    };
    let may_find = |index, digest: Option<u64>| {
        let rows = digest.map(|digest| (vec![1], digest)).into_iter().collect();
        let read =
            Record::HistoryRead { node: NodeId(4), partition: PARTITION, index, from: vec![0], to: vec![2], rows };
        holds(&[entry(2, 20), entry(4, 40), read])
    };
    let allowed = [1, 3, 4].map(|index| [None, Some(20), Some(40)].map(|digest| may_find(index, digest)));
    assert_eq!(allowed, [[true; 3], [false, true, true], [false, false, true]]);
}

#[test]
fn only_a_lost_voter_lets_another_replica_stay_whole() {
    let may_rest = |is_spread, whole: &[u64], filling: &[u64], thin: &[u64]| {
        let [voters, whole, filling, thin] =
            [&[1, 2, 3][..], whole, filling, thin].map(|nodes| nodes.iter().copied().map(NodeId).collect());
        holds(&[Record::Holdings { partition: PARTITION, is_spread, voters, whole, filling, thin }])
    };
    assert!(may_rest(true, &[1, 2, 3], &[], &[4]) && may_rest(true, &[1, 2, 4], &[], &[]));
    assert!(!may_rest(true, &[1, 2, 3, 4], &[], &[]) && !may_rest(true, &[1, 2, 4], &[], &[3]));
    assert!(!may_rest(true, &[1, 2, 3], &[4], &[]));
    assert!(may_rest(false, &[1, 2, 3, 4], &[], &[]) && !may_rest(false, &[1, 2, 3], &[], &[4]));
}
