//! Tests of the decisions about files, and a seeded simulation of nodes that follow them.

use rove_protocol::file::{FileHash, FileRef};
use rove_protocol::ids::{AccountId, NodeId};
use xxhash_rust::xxh3::xxh3_64_with_seed;

use super::*;

const SIZE: u64 = 12;
const NODES: u64 = 4;
const SEEDS: u64 = 400;
const STEPS: u64 = 1_500;

/// A wrong way to use the decisions. The simulation must find each.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Bug {
    ResumesAtWhatTheAnswersHaveInCommon,
    AcknowledgesOneCopy,
    PostsWithOneCopy,
    DeletesWithoutCatchingUp,
    ReleasesWithoutAsking,
}

#[derive(Clone, Copy)]
struct Node {
    is_up: bool,
    /// The bytes of the upload that were written, and the part that a crash leaves.
    written: Holding,
    synced: Holding,
    has_file: bool,
    /// Whether the node's replica has the row. It may lag.
    has_row: bool,
}

/// The request that a node is serving. Each step of it is one message.
enum Request {
    Look(Survey),
    Spread { from: NodeId, goal: Holding, survey: Survey },
    Hold(Survey),
}

/// One file: a client uploads and posts it, votes move, and its message may be deleted.
struct World {
    seed: u64,
    draws: u64,
    bug: Option<Bug>,
    nodes: Vec<Node>,
    voters: Vec<NodeId>,
    request: Option<(NodeId, Request)>,
    /// The last offset that the client was told.
    told: Holding,
    is_posted: bool,
    is_deleted: bool,
}

impl World {
    fn new(seed: u64, bug: Option<Bug>) -> Self {
        let written = Holding::Nothing;
        let synced = Holding::Nothing;
        let nodes =
            (0..NODES).map(|_| Node { is_up: true, written, synced, has_file: false, has_row: false }).collect();
        let voters = (0..3).map(NodeId).collect();
        Self { seed, draws: 0, bug, nodes, voters, request: None, told: synced, is_posted: false, is_deleted: false }
    }

    fn below(&mut self, end: u64) -> u64 {
        self.draws += 1;
        xxh3_64_with_seed(&self.draws.to_le_bytes(), self.seed) % end
    }

    fn node(&mut self, node: NodeId) -> &mut Node {
        &mut self.nodes[usize::try_from(node.0).unwrap()]
    }

    fn survey(&self) -> Survey {
        Survey::new(self.voters.iter().copied())
    }

    /// Returns whether a message to a node is answered.
    fn reaches(&mut self, node: NodeId) -> bool {
        self.node(node).is_up && self.below(5) > 0
    }

    fn voters_with(&mut self, has: impl Fn(&Node) -> bool) -> usize {
        self.voters.clone().into_iter().filter(|voter| has(self.node(*voter))).count()
    }

    fn look(&mut self, node: NodeId) -> Holding {
        let node = self.node(node);
        node.synced = node.written;
        node.synced
    }

    fn step(&mut self) -> Result<(), &'static str> {
        let node = NodeId(self.below(NODES));
        match self.below(40) {
            0 => self.crash(node),
            1..=4 => self.node(node).is_up = true,
            // The client moves to another node, or its request is cut.
            5 if !self.is_posted => self.request = Some((node, Request::Look(self.survey()))),
            6 => self.node(node).has_row = self.is_posted && !self.is_deleted,
            7 if self.is_posted => self.disturb(node),
            _ if self.is_posted => return self.repair(node),
            _ if self.reaches(node) => return self.serve(node),
            _ => {}
        }
        Ok(())
    }

    fn crash(&mut self, id: NodeId) {
        let node = self.node(id);
        (node.is_up, node.written) = (false, node.synced);
        self.request.take_if(|(taker, _)| *taker == id);
    }

    /// Deletes the message. Or moves a vote or empties a disk, if the last such event is repaired.
    fn disturb(&mut self, node: NodeId) {
        match self.below(8) {
            0 => self.is_deleted = true,
            _ if self.voters_with(|voter| voter.has_file) < 3 => {}
            _ if self.voters.contains(&node) => self.node(node).has_file = false,
            draw => self.voters[usize::try_from(draw % 3).unwrap()] = node,
        }
    }

    /// Delivers the next message of the running request to `node`.
    fn serve(&mut self, node: NodeId) -> Result<(), &'static str> {
        let Some((taker, request)) = self.request.take().filter(|(taker, _)| self.node(*taker).is_up) else {
            return Ok(());
        };
        let next = match request {
            Request::Look(mut survey) => {
                survey.note(node, self.look(node));
                match survey.furthest() {
                    Some((from, mut goal)) => {
                        if self.bug == Some(Bug::ResumesAtWhatTheAnswersHaveInCommon) {
                            goal = survey.stored().unwrap();
                        }
                        Some(Request::Spread { from, goal: goal.checked(SIZE), survey: self.survey() })
                    }
                    None => Some(Request::Look(survey)),
                }
            }
            Request::Spread { from, goal, mut survey } => {
                let holding = self.copy(node, from, goal);
                survey.note(node, holding);
                if survey.stored() >= Some(goal) || (self.bug == Some(Bug::AcknowledgesOneCopy) && holding >= goal) {
                    self.tell(goal)?;
                    Some(self.send_piece(taker, from))
                } else {
                    Some(Request::Spread { from, goal, survey })
                }
            }
            Request::Hold(mut survey) => {
                let holding = self.look(node);
                self.node(node).has_file |= holding == Holding::Complete;
                survey.note(node, holding);
                let is_enough = self.bug == Some(Bug::PostsWithOneCopy) && holding == Holding::Complete;
                self.is_posted = survey.is_stored() || is_enough;
                if self.is_posted && self.voters_with(|voter| voter.has_file) < 2 {
                    return Err("a posted file is not on a majority");
                }
                Some(Request::Hold(survey))
            }
        };
        self.request = next.map(|next| (taker, next));
        Ok(())
    }

    /// Makes a node copy a few bytes towards `goal`, and returns its answer.
    fn copy(&mut self, node: NodeId, from: NodeId, goal: Holding) -> Holding {
        if self.reaches(from) && goal > Holding::Nothing {
            let end = self.node(from).written.min(goal).offset(SIZE);
            let node = self.node(node);
            let copied = Holding::Part(end.min(node.written.offset(SIZE) + 2));
            node.written = node.written.max(copied.checked(SIZE));
        }
        self.look(node)
    }

    fn tell(&mut self, offset: Holding) -> Result<(), &'static str> {
        if offset < self.told {
            return Err("the offset has fallen");
        }
        self.told = offset;
        if self.voters_with(|voter| voter.synced >= offset) < 2 {
            return Err("an acknowledged offset is not on a majority");
        }
        Ok(())
    }

    /// Lets the client send its next piece, or its post.
    fn send_piece(&mut self, taker: NodeId, from: NodeId) -> Request {
        let told = self.told;
        if told == Holding::Complete {
            return Request::Hold(self.survey());
        }
        if self.copy(taker, from, told) < told {
            return Request::Look(self.survey());
        }
        let goal = Holding::Part(SIZE.min(told.offset(SIZE) + 1 + self.below(4))).checked(SIZE);
        let node = self.node(taker);
        node.written = node.written.max(goal);
        Request::Spread { from: taker, goal, survey: self.survey() }
    }

    fn repair(&mut self, id: NodeId) -> Result<(), &'static str> {
        let node = *self.node(id);
        if !node.is_up {
            return Ok(());
        }
        let mut survey = self.survey();
        for other in (0..NODES).map(NodeId) {
            if self.reaches(other) {
                survey.note(other, if self.node(other).has_file { Holding::Complete } else { Holding::Nothing });
            }
        }
        let has_row = self.is_posted && !self.is_deleted;
        let has_file = match repair_step(node.has_row, self.voters.contains(&id), node.has_file) {
            RepairStep::Keep => node.has_file,
            RepairStep::Copy => survey.sources().next().is_some(),
            RepairStep::Release => !survey.is_on_all_voters() && self.bug != Some(Bug::ReleasesWithoutAsking),
            RepairStep::Delete => {
                if self.bug != Some(Bug::DeletesWithoutCatchingUp) {
                    self.node(id).has_row = has_row;
                }
                node.has_file && self.node(id).has_row
            }
        };
        self.node(id).has_file = has_file;
        let copies = self.nodes.iter().filter(|node| node.has_file).count();
        if has_row && node.has_file && !has_file && copies < 3 { Err("a needed copy was deleted") } else { Ok(()) }
    }

    /// Runs with faults, then heals them. Returns whether the file was posted.
    fn run(mut self) -> Result<bool, &'static str> {
        (0..STEPS).try_for_each(|_| self.step())?;
        if !self.is_posted {
            return Ok(false);
        }
        let has_row = !self.is_deleted;
        self.nodes.iter_mut().for_each(|node| (node.is_up, node.has_row) = (true, has_row));
        (0..50 * NODES).try_for_each(|turn| self.repair(NodeId(turn % NODES)))?;
        for id in (0..NODES).map(NodeId) {
            if self.node(id).has_file != (has_row && self.voters.contains(&id)) {
                return Err("the file is not on exactly the voters in the end");
            }
        }
        Ok(true)
    }
}

#[test]
fn a_posted_file_is_on_a_majority_and_the_offset_never_falls() {
    let run = |seed: &u64| World::new(*seed, None).run().unwrap_or_else(|error| panic!("seed {seed}: {error}"));
    let posted = (0..SEEDS).filter(run).count() as u64;
    assert!(posted > SEEDS * 3 / 4, "only {posted} runs got as far as the post");
}

#[test]
fn the_simulation_finds_planted_bugs() {
    for (bug, error) in [
        (Bug::ResumesAtWhatTheAnswersHaveInCommon, "the offset has fallen"),
        (Bug::AcknowledgesOneCopy, "an acknowledged offset is not on a majority"),
        (Bug::PostsWithOneCopy, "a posted file is not on a majority"),
        (Bug::DeletesWithoutCatchingUp, "a needed copy was deleted"),
        (Bug::ReleasesWithoutAsking, "a needed copy was deleted"),
    ] {
        assert!((0..SEEDS).any(|seed| World::new(seed, Some(bug)).run() == Err(error)), "{bug:?}");
    }
}

#[test]
fn a_node_without_a_vote_is_a_source_but_makes_no_majority() {
    let mut survey = Survey::new([1, 2, 3].map(NodeId));
    survey.note(NodeId(4), Holding::Complete);
    survey.note(NodeId(1), Holding::Complete);
    assert_eq!((survey.stored(), survey.furthest()), (None, None));
    survey.note(NodeId(2), Holding::Part(7));
    assert_eq!((survey.stored(), survey.sources().count()), (Some(Holding::Part(7)), 2));
    let unknown_voters = Survey::new([]);
    assert!(!unknown_voters.is_stored() && !unknown_voters.is_on_all_voters() && !unknown_voters.is_nowhere());
}

#[test]
fn uploads_stop_at_ten_reserves_and_copies_at_two() {
    let copy = Upload::copy_of(Scope::Avatar(AccountId(7)), FileRef::default());
    let upload = Upload { account: AccountId(7), ..copy };
    assert_eq!([1_005, 1_004].map(|free| has_room(&upload, 5, free, 100)), [true, false]);
    assert_eq!([205, 204].map(|free| has_room(&copy, 5, free, 100)), [true, false]);
    assert!(!has_room(&upload, u64::MAX, 1 << 40, 100));
}

#[test]
fn each_file_is_hashed_on_one_day_of_the_month() {
    const DAY_S: u64 = 86_400;
    let mut files_per_day = [0; 30];
    for number in 0..3_000_u64 {
        let mut sha256 = FileHash::default();
        sha256.0[..8].copy_from_slice(&xxh3_64_with_seed(&[], number).to_be_bytes());
        let is_due = |day: &u64| is_due_for_hashing(sha256, (20_000 + day) * DAY_S, (20_001 + day) * DAY_S, 30 * DAY_S);
        let [day] = (0..30).filter(is_due).collect::<Vec<_>>()[..] else { panic!("{sha256} is not due once") };
        files_per_day[usize::try_from(day).unwrap()] += 1;
    }
    assert!(files_per_day.iter().all(|files| (50..150).contains(files)), "{files_per_day:?}");
}

#[test]
fn the_bytes_of_questions_and_answers_never_change() {
    let file = FileRef { sha256: FileHash([9; 32]), size: 5 };
    let upload = Upload { scope: Scope::Avatar(AccountId(7)), file, account: AccountId(7) };
    let copy = Question::Copy { upload, from: NodeId(3), goal: Holding::Part(4) };
    assert_eq!(copy.encode(), [&[1, 2, 1, 7][..], &[9; 32], &[5, 7, 3, 1, 4]].concat());
    assert_eq!((Question::decode(&[1, 9]), Question::decode(&[1, 10])), (Some(Question::Settled), None));
    assert_eq!((decode_answer(&[1, 2]), decode_answer::<Holding>(&[])), (Some(Holding::Complete), None));
}
