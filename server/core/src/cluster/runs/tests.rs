//! Disks are compared with the memory of peers, and a small model of a cluster loses no post.

use super::*;
use crate::cluster::formation::StoreId;

fn boot(number: u64, nonce: u64) -> Boot {
    Boot { store: StoreId([1; 16]), number, nonce }
}

fn run(number: u64, seconds: u64) -> Run {
    Run { boot: boot(number, 100 + number), seconds, stopped: false }
}

/// A directory with ended runs of these lengths, which was just started again.
fn disk(ended: &[u64]) -> Runs {
    let mut runs = Runs::default();
    for (number, seconds) in (1..).zip(ended) {
        runs.begin(boot(number, 100 + number));
        (0..*seconds).for_each(|_| runs.count_second());
    }
    let number = ended.len() as u64 + 1;
    runs.begin(boot(number, 100 + number));
    runs
}

#[test]
fn a_peer_confirms_a_disk_that_it_knew_until_its_end() {
    let disk = disk(&[50, 20]);
    assert_eq!(disk.compare(Some(run(2, 20))), Testimony::Confirmed);
    assert_eq!(disk.compare(Some(run(2, 17))), Testimony::Confirmed, "the last seconds were not reported");
    assert_eq!(disk.compare(Some(run(2, 16))), Testimony::Unknown);
    assert_eq!(disk.compare(Some(run(1, 50))), Testimony::Unknown);
    assert_eq!(disk.compare(Some(run(3, 0))), Testimony::Unknown, "the present run proves nothing");
    assert_eq!(disk.compare(None), Testimony::Unknown);
    let replaced = Run { boot: Boot { store: StoreId([2; 16]), ..boot(9, 9) }, ..run(9, 90) };
    assert_eq!(disk.compare(Some(replaced)), Testimony::Unknown, "the lost disk of a rebuilt node");
}

#[test]
fn a_disk_without_a_run_or_second_that_a_peer_remembers_went_back() {
    let disk = disk(&[50, 20]);
    let other = |number| Run { boot: boot(number, 7), ..run(number, 0) };
    for missing in [run(2, 21), run(4, 0), other(2), other(3)] {
        assert_eq!(disk.compare(Some(missing)), Testimony::WentBack, "{missing:?}");
    }
}

#[test]
fn a_graceful_stop_needs_no_peer_that_was_there() {
    let mut disk = disk(&[50]);
    disk.stop();
    disk.begin(boot(3, 103));
    assert_eq!(disk.compare(Some(run(1, 10))), Testimony::Confirmed);
    assert_eq!(disk.compare(None), Testimony::Confirmed);
    assert_eq!(disk.compare(Some(run(4, 0))), Testimony::WentBack);
    // The node is restarted while it waits for the others.
    disk.begin(boot(4, 104));
    assert_eq!(disk.compare(None), Testimony::Confirmed);
}

#[test]
fn the_runs_of_a_peer_cannot_overflow() {
    let largest = |number| Run { seconds: u64::MAX, ..run(number, 0) };
    let runs = Runs(vec![largest(1), largest(2), run(3, 0)]);
    assert_eq!(runs.compare(Some(run(1, 5))), Testimony::Unknown);
}

#[test]
fn many_short_runs_do_not_make_a_disk_unknown() {
    let ended: Vec<u64> = std::iter::once(50).chain(vec![0; KEPT - 2]).collect();
    assert_eq!(disk(&ended).compare(Some(run(1, 50))), Testimony::Confirmed);
    let more: Vec<u64> = std::iter::once(50).chain(vec![0; 2 * KEPT]).collect();
    assert_eq!(disk(&more).compare(Some(run(1, 50))), Testimony::Confirmed, "runs without contact are dropped first");
    assert_eq!(disk(&more).0.len(), KEPT);
    assert_eq!(disk(&[1; 2 * KEPT]).0.len(), KEPT);
}

#[test]
fn a_disk_waits_until_one_peer_confirms_it_or_all_are_present() {
    let others = |two, three| BTreeMap::from([(NodeId(2), two), (NodeId(3), three)]);
    let known = Some(Testimony::Confirmed);
    let unknown = Some(Testimony::Unknown);
    let disk = disk(&[50]);
    assert_eq!(verdict(&disk, &others(None, None)), Verdict::WaitFor(vec![NodeId(2), NodeId(3)]));
    assert_eq!(verdict(&disk, &others(unknown, None)), Verdict::WaitFor(vec![NodeId(3)]));
    assert_eq!(verdict(&disk, &others(unknown, unknown)), Verdict::Start);
    assert_eq!(verdict(&disk, &others(known, None)), Verdict::Start);
    assert_eq!(verdict(&disk, &others(known, Some(Testimony::WentBack))), Verdict::WentBack(NodeId(3)));
    let mut new = Runs::default();
    for number in 1..=2 {
        new.begin(boot(number, number));
        assert_eq!(verdict(&new, &others(None, None)), Verdict::Start, "a new disk has acknowledged nothing");
    }
}

#[test]
fn a_disk_is_not_new_once_its_replicas_have_started() {
    let mut copy = Runs::default();
    copy.begin(boot(1, 101));
    copy.start_replicas();
    copy.start_replicas();
    assert_eq!(copy.present(), Some(run(1, 1)));
    copy.begin(boot(2, 7));
    let others = |testimony| BTreeMap::from([(NodeId(2), testimony), (NodeId(3), None)]);
    assert_eq!(verdict(&copy, &others(None)), Verdict::WaitFor(vec![NodeId(2), NodeId(3)]));
    let later = copy.compare(Some(run(1, 13)));
    assert_eq!(verdict(&copy, &others(Some(later))), Verdict::WentBack(NodeId(2)));
}

/// The disk of one node.
#[derive(Clone, Default)]
struct Disk {
    runs: Runs,
    peers: BTreeMap<usize, Run>,
    /// Some of the acknowledged posts, in their order.
    posts: Vec<u64>,
}

/// Three nodes that acknowledge a post each second with a majority. One disk goes back once.
struct Model {
    random: u64,
    disks: [Disk; 3],
    /// The nodes whose processes run, and those whose replicas run too.
    up: [bool; 3],
    voting: [bool; 3],
    /// The nodes whose disks are marked as old copies, durably.
    quarantined: [bool; 3],
    acknowledged: Vec<u64>,
    next: u64,
}

impl Model {
    fn below(&mut self, limit: u64) -> u64 {
        // An LCG is random enough to choose faults.
        self.random = self.random.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407);
        (self.random >> 33) % limit
    }

    fn start(&mut self, node: usize) {
        if self.quarantined[node] {
            return;
        }
        let number = self.disks[node].runs.present().map_or(1, |run| run.boot.number + 1);
        let nonce = self.below(u64::MAX);
        self.disks[node].runs.begin(boot(number, nonce));
        (self.up[node], self.voting[node]) = (true, false);
    }

    /// Starts the replicas of the nodes whose disks are confirmed.
    fn confirm(&mut self) {
        for node in (0..3).filter(|node| self.up[*node] && !self.voting[*node]).collect::<Vec<_>>() {
            let runs = &self.disks[node].runs;
            let others = (0..3).filter(|other| *other != node);
            let others = others.map(|other| {
                let testimony = self.up[other].then(|| runs.compare(self.disks[other].peers.get(&node).copied()));
                (NodeId(other as u64), testimony)
            });
            match verdict(runs, &others.collect()) {
                Verdict::Start => self.voting[node] = true,
                Verdict::WentBack(_) => (self.up[node], self.quarantined[node]) = (false, true),
                Verdict::WaitFor(_) => {}
            }
        }
    }

    /// One second: a majority elects a leader with the longest log, which acknowledges a post.
    fn pass(&mut self) {
        self.confirm();
        let voting: Vec<usize> = (0..3).filter(|node| self.voting[*node]).collect();
        if voting.len() >= 2 {
            let log = voting.iter().map(|node| &self.disks[*node].posts).max_by_key(|posts| posts.len());
            let mut log = log.cloned().unwrap_or_default();
            log.push(self.next);
            for node in &voting {
                self.disks[*node].posts.clone_from(&log);
            }
            self.acknowledged.push(self.next);
            self.next += 1;
        }
        for node in &voting {
            let others = voting.iter().copied().filter(|other| other != node);
            let reports: Vec<_> = others.filter_map(|other| Some((other, self.disks[other].runs.present()?))).collect();
            if !reports.is_empty() {
                self.disks[*node].runs.count_second();
            }
            self.disks[*node].peers.extend(reports);
        }
    }

    fn lost(&self) -> bool {
        let voting = (0..3).filter(|node| self.voting[*node]);
        let posts: Vec<_> = voting.map(|node| &self.disks[node].posts).collect();
        posts.len() >= 2 && posts.iter().all(|posts| **posts != self.acknowledged)
    }
}

/// The result of a random story in which a disk goes back.
struct Story {
    lost: bool,
    /// Set if the copy was made close to the end of a process, or while its node had no contact to
    /// another one. These old copies remain undetected.
    in_window: bool,
}

/// Runs a random story. Without `checks`, each node trusts its disk.
fn story(seed: u64, checks: bool) -> Story {
    let mut model = Model {
        random: seed,
        disks: Default::default(),
        up: [false; 3],
        voting: [false; 3],
        quarantined: [false; 3],
        acknowledged: Vec::new(),
        next: 0,
    };
    (0..3).for_each(|node| model.start(node));
    let old = usize::try_from(model.below(3)).unwrap();
    let copied_at = 10 + model.below(60);
    let restored_at = 80 + model.below(60);
    let mut copy = None;
    // The posts at the moment of the copy, and whenever a process ended. There is one for each
    // second with contact.
    let mut copied = 0;
    let mut ended = Vec::new();
    let mut no_contact = false;
    for second in 0..200 {
        if second == copied_at {
            (copied, copy) = (model.next, Some(model.disks[old].clone()));
            no_contact = !model.voting[old] || model.voting.iter().filter(|voting| **voting).count() < 2;
        }
        let faulty = if let Some(disk) = copy.take_if(|_| second == restored_at) {
            (model.disks[old], model.up[old]) = (disk, false);
            Some(old)
        } else {
            let node = usize::try_from(model.below(3)).unwrap();
            (model.below(12) == 0).then_some(node)
        };
        match faulty {
            Some(node) if model.up[node] => {
                (model.up[node], model.voting[node]) = (false, false);
                ended.push(model.next);
            }
            Some(node) => model.start(node),
            None => {}
        }
        if !checks {
            model.voting = model.up;
        }
        model.pass();
        if model.lost() {
            let in_window = no_contact || ended.iter().any(|ended| ended.abs_diff(copied) <= RECENT + 1);
            return Story { lost: true, in_window };
        }
    }
    Story { lost: false, in_window: false }
}

#[test]
fn a_disk_that_goes_back_loses_no_post_outside_the_stated_window() {
    let lost = |checks| {
        let stories = (0..3_000).map(|seed| story(seed, checks));
        stories.filter(|story| story.lost && !story.in_window).count()
    };
    assert_eq!(lost(true), 0);
    assert!(lost(false) > 30, "the model must contain the fault");
}
