//! Compares backups that read only changes with full ones.

use std::sync::Arc;

use xxhash_rust::xxh3::xxh3_64_with_seed;

use super::*;
use crate::backup::chunks::Sizes;
use crate::backup::cut::{FULL_READ_MS, cut_in};
use crate::command::GroupChange;
use crate::conversation::{purge_step, read};

/// A few rows in each chunk, so that most changes meet the end of one.
const SMALL: Sizes = Sizes { layer_chunk: 1 << 10, current_chunk: 300, ..Sizes::REAL };

/// A repository, and what the replica remembers between its backups.
struct Backups {
    sizes: Sizes,
    stems: usize,
    objects: BTreeMap<ChunkId, Vec<u8>>,
    previous: Previous,
    map: Option<Arc<ChunkMap>>,
}

impl Backups {
    fn new(sizes: Sizes, stems: usize) -> Self {
        Self { sizes, stems, objects: BTreeMap::new(), previous: Previous::default(), map: None }
    }

    /// Writes a backup, and checks that it has the rows of a full one.
    fn write(&mut self, state: &mut State, now_ms: u64) -> Cut {
        let [mut written, mut later] = [1, 2].map(|seed| Written::with_limit(ONE, seed, self.stems));
        let keys: Vec<_> = state.keys.drain(..).filter(|key| key[..2] == ONE.0.to_be_bytes()).collect();
        for (at, key) in keys.iter().enumerate() {
            if at < keys.len() / 2 { written.add(key) } else { later.add(key) }
        }
        written.merge(later);
        let basis = self.map.take().and_then(|map| Basis::new(map, &written));
        let mut emit = |chunk: &[u8]| {
            self.objects.insert(name_of(chunk), chunk.to_vec());
            Some(name_of(chunk))
        };
        let done = cut_in(self.sizes, (&state.store, ONE), (&self.previous, basis.as_ref()), now_ms, &mut emit);
        let (done, map) = done.unwrap().unwrap();
        assert!(done.kept.iter().all(|id| self.previous.chunks.contains(id)));

        let chunks = [&done.kept[..], &done.read].concat();
        let rows = rows_in(chunks.iter().map(|id| &self.objects[id]));
        let (full, _) = cut(&state.store, &[]);
        assert!(rows == rows_in(&full) && rows == scanned(&state.store, false, usize::MAX), "the rows differ");
        assert_eq!(done.kept_bytes + done.read_bytes, full.iter().map(|chunk| chunk.len() as u64).sum::<u64>());
        (self.previous, self.map) = (Previous { layers: done.layers.clone(), chunks }, map.map(Arc::new));
        done
    }
}

struct Model {
    seed: u64,
    state: State,
    groups: Vec<ConversationId>,
    /// The events that have expired, and those that were purged.
    erased: [usize; 2],
}

impl Model {
    fn below(&mut self, end: usize) -> usize {
        self.seed = xxh3_64_with_seed(b"next", self.seed);
        usize::try_from(self.seed % end as u64).unwrap()
    }

    fn bytes(&mut self, below: usize) -> Vec<u8> {
        (0..self.below(below)).map(|_| [0, 1, b'a', 254, 255][self.below(5)]).collect()
    }

    fn command(&mut self) {
        let at = self.below(self.groups.len());
        let index = self.state.log.len();
        let group = self.groups[at];
        let head = read::conversation(&self.state.store, ONE, group).unwrap().map_or(0, |row| row.head.0);
        let target = Seq(1 + self.below(usize::try_from(head).unwrap().max(1)) as u64);
        let text = vec![b'a'; 1 + self.below(200)];
        let about = |model: &mut Self, kind, body| {
            Vec::from([model.state.post_with(group, (kind, target), body, Extensions::default())])
        };
        let commands = match self.below(40) {
            0..16 => {
                let seconds = self.below(200) as u64;
                let posts = [1, 3, 40][self.below(3)];
                let extensions = Extensions::default().with_expiry((1..40).contains(&seconds).then_some(seconds));
                let post =
                    |_| self.state.post_with(group, (EventKind::Message, Seq(0)), text.clone(), extensions.clone());
                (0..posts).map(post).collect()
            }
            16..21 => about(self, EventKind::Edit, text),
            21..25 => about(self, EventKind::Reaction, b"+".to_vec()),
            25..32 => about(self, EventKind::Deletion, Vec::new()),
            32..35 => {
                let due = read::expired(&self.state.store, ONE, time_of(index as u64), 30).unwrap();
                self.erased[0] += due.len();
                vec![ConversationCommand::Expire { due }]
            }
            35..37 => {
                let before_ms = time_of(self.below(index) as u64 / 2);
                let command = purge_step(&self.state.store, ONE, before_ms, None).unwrap().command;
                self.erased[1] += usize::from(command.is_some());
                Vec::from_iter(command)
            }
            37 if self.groups.len() > 3 => {
                let change = GroupChange::Delete { by: AccountId(0) };
                vec![ConversationCommand::Group { conversation: self.groups.remove(at), change }]
            }
            _ => return self.groups.push(self.state.group(index.to_le_bytes()[0])),
        };
        self.state.apply(ONE, &commands);
    }

    /// Changes any row, or adds one with any key, as a later feature might.
    fn scribble(&mut self) {
        let rows = scanned(&self.state.store, false, usize::MAX);
        // The first row is that of the partition, which must decode.
        let [(key, _), (_, value)] = [(); 2].map(|()| &rows[1 + self.below(rows.len() - 1)]);
        let mut key = [&ONE.0.to_be_bytes()[..], key].concat();
        match self.below(6) {
            0 => key.extend(self.bytes(30)),
            1 => key = [&key[..2 + self.below(key.len() - 1)], &self.bytes(3)].concat(),
            _ => {}
        }
        let mut batch = WriteBatch::default();
        match self.below(3) {
            _ if key == crate::conversation::partition_key(ONE) => {}
            0 => batch.delete(key),
            1 => batch.put(key, self.bytes(300)),
            _ => batch.put(key, value.clone()),
        }
        self.state.write(&batch);
    }
}

#[test]
fn a_backup_of_changes_has_the_rows_of_a_full_one() {
    let mut kept = 0;
    let mut read = 0;
    let mut erased = [0; 2];
    for seed in 0..24 {
        println!("seed {seed}");
        let mut state = State::raised();
        let groups = (200..206).map(|number| state.group(number)).collect();
        let mut model = Model { seed, state, groups, erased };
        let mut backups = Backups::new(SMALL, [5, 20, 10_000][model.below(3)]);
        for round in 0..50 {
            for _ in 0..model.below(10) {
                if round < 35 { model.command() } else { model.scribble() }
            }
            let before = backups.previous.clone();
            let cut = backups.write(&mut model.state, round);
            (kept, read) = (kept + cut.kept_bytes, read + cut.read_bytes);
            match model.below(20) {
                // The backup fails after the cut.
                0 | 1 => backups.previous = before,
                // Objects are lost.
                2 => backups.previous.chunks.retain(|_| model.below(4) > 0),
                // The node restarts.
                3 => backups.map = None,
                _ => {}
            }
        }
        erased = model.erased;
    }
    assert!(kept > read / 2 && erased.iter().all(|count| *count > 20), "{kept} kept, {read} read, {erased:?}");
}

#[test]
fn new_messages_and_a_deletion_are_all_that_a_backup_reads() {
    let mut state = State::raised();
    let mut backups = Backups::new(Sizes::REAL, 10_000);
    let groups: Vec<_> = (0..40).map(|number| state.group(number)).collect();
    for group in &groups {
        state.say(*group, 1_020);
    }
    let all = backups.write(&mut state, 0).read_bytes;
    for _ in 0..3 {
        for group in &groups {
            state.say(*group, 10);
        }
        let read = backups.write(&mut state, 1).read_bytes;
        assert!(read * 100 < all * 2, "{read} of {all} bytes");
    }
    // The chunks of the three new layers have rows from all over the partition.
    let deletion = state.post(groups[7], EventKind::Deletion, Seq(1_025));
    state.apply(ONE, &[deletion]);
    let read = backups.write(&mut state, 2).read_bytes;
    assert!(read * 100 < all * 4, "{read} of {all} bytes");

    let stored = backups.objects.clone();
    let full = backups.write(&mut state, FULL_READ_MS);
    let new: usize = full.read.iter().filter(|id| !stored.contains_key(id)).map(|id| backups.objects[id].len()).sum();
    assert!(full.is_full && new as u64 * 100 < all * 3, "a full read writes {new} of {all} bytes again");
}

#[test]
fn a_week_a_lost_backup_or_a_limit_causes_a_full_read() {
    let mut state = State::raised();
    let mut backups = Backups::new(SMALL, 10_000);
    let group = state.group(1);
    state.say(group, 100);
    let times = [5, 6, FULL_READ_MS + 4, FULL_READ_MS + 5, FULL_READ_MS + 6, 7, 8];
    let is_full = times.map(|now_ms| backups.write(&mut state, now_ms).is_full);
    assert_eq!(is_full, [true, false, false, true, false, true, false]);
    backups.previous.chunks.clear();
    assert!(backups.write(&mut state, 9).is_full);
    // The other tables give way to the events, until these have too many stems.
    backups.stems = 2;
    for (posts, is_full) in [(3, false), (600, true), (3, false)] {
        state.say(group, posts);
        assert_eq!(backups.write(&mut state, 9).is_full, is_full);
    }
    backups.sizes.runs = 100;
    assert_eq!([10, 11, 12].map(|now_ms| backups.write(&mut state, now_ms).is_full), [false, true, true]);
}
