//! Compares the rule with one row for each family to the rule of apply version 9.

use std::collections::{BTreeMap, BTreeSet};

use super::*;
use crate::apply_version::WITH_FAMILY_ROWS;
use crate::directory::{Credentials, DAY_MS, KEPT_MS, Presented, RefreshToken, Seal};

const OLD: u16 = WITH_FAMILY_ROWS - 1;

struct Rng(u64);

impl Rng {
    fn below(&mut self, bound: usize) -> usize {
        self.0 = self.0.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407);
        (self.0 >> 33) as usize % bound
    }

    fn pick<T: Copy>(&mut self, values: &[T]) -> T {
        values[self.below(values.len())]
    }
}

fn raise(version: u16) -> DirectoryCommand {
    DirectoryCommand::RaiseApplyVersion { version, members: 0 }
}

fn presented(bytes: &[u8]) -> Presented {
    RefreshToken::parse(bytes).unwrap().presented()
}

/// Returns the secret of a refresh token, and the new tokens of its command.
fn draw(number: usize, lifetime_ms: u64) -> ([u8; 32], NewToken, NewToken) {
    let secret = token(&format!("refresh {number}")).0;
    let access = NewToken { token: token(&format!("access {number}")), lifetime_ms: 900_000 };
    (secret, access, NewToken { token: Digest::of(&secret), lifetime_ms })
}

impl World {
    /// Exchanges a token as a node does that has applied the version `known`.
    fn refresh(&mut self, bytes: &[u8], known: u16, number: usize, lifetime_ms: u64) -> Result<Vec<u8>, ErrorCode> {
        let old = RefreshToken::parse(bytes).unwrap();
        let (secret, access, refresh) = draw(number, lifetime_ms);
        let presented = old.presented();
        let command = if known < WITH_FAMILY_ROWS {
            DirectoryCommand::RotateRefresh { presented: presented.token, access, refresh }
        } else {
            DirectoryCommand::ExchangeRefresh { presented, access, refresh }
        };
        match self.run(&command) {
            DirectoryOutcome::Refreshed { .. } => Ok(secret.to_vec()),
            DirectoryOutcome::Exchanged(seal) => Ok(old.successor(&secret, seal)),
            DirectoryOutcome::Overtaken => self.refresh(bytes, WITH_FAMILY_ROWS, number, lifetime_ms),
            DirectoryOutcome::Failed(code) => Err(code),
            other => panic!("{other:?}"),
        }
    }

    fn begin_family(&mut self, device: DeviceId, number: usize, lifetime_ms: u64) -> DirectoryOutcome {
        let (_, access, refresh) = draw(number, lifetime_ms);
        let credentials = Credentials { secret: token(&format!("secret of {}", device.0)), access, refresh };
        self.run(&DirectoryCommand::Reissue { account: ALICE, device, verified: "hash of alice".into(), credentials })
    }
}

/// A refresh token that both directories have issued.
#[derive(Clone)]
struct Issued {
    device: DeviceId,
    /// The number of the first token of its family.
    family: usize,
    /// The number of the token that was exchanged for it.
    parent: usize,
    expires_ms: u64,
    /// Whether version 9 was in force.
    is_old: bool,
    /// The token in the tested directory. The oracle has issued only its own secret.
    bytes: Vec<u8>,
}

struct Model {
    rng: Rng,
    /// Stays at version 9.
    oracle: World,
    tested: World,
    issued: Vec<Issued>,
    is_suspended: bool,
    /// The cases that have occurred with version 10 in force.
    seen: BTreeMap<&'static str, usize>,
}

impl Model {
    fn new(seed: u64) -> Self {
        let [oracle, tested] = [(); 2].map(|()| {
            let mut world = World::with_alice();
            world.log_in("laptop", None);
            world.run(&raise(OLD));
            world
        });
        Self { rng: Rng(seed), oracle, tested, issued: Vec::new(), is_suspended: false, seen: BTreeMap::new() }
    }

    fn is_old(&self) -> bool {
        self.tested.machine.apply_version() == OLD
    }

    fn note(&mut self, case: &'static str) {
        *self.seen.entry(case).or_default() += usize::from(self.tested.machine.apply_version() != OLD);
    }

    fn both(&mut self, command: &DirectoryCommand) {
        self.oracle.run(command);
        self.tested.run(command);
    }

    /// The operator changes the lifetime now and then.
    fn lifetime_ms(&mut self) -> u64 {
        self.rng.pick(&[1, 4, 4, 4]) * DAY_MS
    }

    /// Returns whether the oracle has the token: its family has not ended, and it is not purged.
    fn is_alive(&self, number: usize) -> bool {
        self.oracle.rows.refresh_token(&draw(number, 0).2.token).unwrap().is_some()
    }

    fn step(&mut self) {
        let device = self.rng.pick(&[PHONE, DeviceId(2)]);
        let newest = self.issued.iter().rposition(|issued| issued.device == device);
        let Some(newest) = newest.filter(|newest| self.is_alive(*newest) || self.rng.below(4) == 0) else {
            return self.begin_family(device);
        };
        let Issued { family, parent, expires_ms, .. } = self.issued[newest];
        match self.rng.below(100) {
            0..40 => self.present(newest, "rotation"),
            40..50 => self.present(parent, "repeat"),
            50..60 => {
                let stolen = family + self.rng.below(newest - family + 1);
                self.present(stolen, "theft");
            }
            60..62 => self.present(family, "first token"),
            62..68 => self.forge(newest),
            68..70 => self.begin_family(device),
            70..76 if self.is_suspended => {
                self.is_suspended = false;
                self.both(&DirectoryCommand::RestoreAccount { account: ALICE });
            }
            70 => {
                self.is_suspended = true;
                self.both(&DirectoryCommand::SuspendAccount { account: ALICE });
            }
            76 if self.issued.len() > 40 && device != PHONE => {
                self.both(&DirectoryCommand::RevokeDevice { actor: Actor { account: ALICE, device: PHONE }, device });
            }
            _ => {
                let now = self.oracle.now_ms;
                let step = self.rng.pick(&[1, REFRESH_GRACE_MS / 2, REFRESH_GRACE_MS, DAY_MS / 2, DAY_MS, DAY_MS]);
                let edge = self.rng.pick(&[expires_ms, self.issued[parent].expires_ms]).max(now);
                let now = self.rng.pick(&[now + step, now + step, now + step, now + step, now - 1, edge - 1, edge]);
                (self.oracle.now_ms, self.tested.now_ms) = (now, now);
            }
        }
    }

    fn begin_family(&mut self, device: DeviceId) {
        let number = self.issued.len();
        let lifetime_ms = self.lifetime_ms();
        let outcome = self.oracle.begin_family(device, number, lifetime_ms);
        assert_eq!(self.tested.begin_family(device, number, lifetime_ms), outcome);
        if matches!(outcome, DirectoryOutcome::SignedIn { .. }) {
            let expires_ms = self.oracle.now_ms + lifetime_ms;
            let bytes = draw(number, 0).0.to_vec();
            let is_old = self.is_old();
            self.issued.push(Issued { device, family: number, parent: number, expires_ms, is_old, bytes });
        } else {
            self.is_suspended = false;
            self.both(&DirectoryCommand::RestoreAccount { account: ALICE });
        }
    }

    fn present(&mut self, parent: usize, case: &'static str) {
        let old = self.issued[parent].clone();
        let number = self.issued.len();
        let lifetime_ms = self.lifetime_ms();
        let now = self.oracle.now_ms;
        let was_alive = self.is_alive(parent);
        let is_known = presented(&old.bytes).is_known(&self.tested.rows, now).unwrap();
        // A node may not yet have applied the raise. It then knows only plain tokens.
        let lags = old.bytes.len() == 32 && self.rng.below(3) == 0;
        let known = if lags { OLD } else { self.tested.machine.apply_version() };
        let expected = self.oracle.refresh(&draw(parent, 0).0, OLD, number, lifetime_ms);
        let got = self.tested.refresh(&old.bytes, known, number, lifetime_ms);
        assert_eq!(got.is_ok(), expected.is_ok(), "{case} of token {parent}");
        assert!(is_known || got.is_err(), "the node would have refused a valid token");
        // For a suspended account, the code depends on the purge of expired tokens.
        let has_expired = |issued: &Issued| issued.family == old.family && issued.expires_ms <= now;
        if !self.is_suspended || !self.issued[parent..].iter().any(has_expired) {
            assert_eq!(got.as_ref().err(), expected.as_ref().err(), "{case} of token {parent}");
        }
        if old.bytes.len() > 32 && old.expires_ms + KEPT_MS <= now {
            assert!(!is_known, "a token that expired long ago causes an entry in the log");
            self.note("long expired");
        }
        if let Ok(bytes) = got {
            self.issued.push(Issued { parent, expires_ms: now + lifetime_ms, is_old: self.is_old(), bytes, ..old });
            self.note(if case == "repeat" && old.is_old { "repeat of an old token" } else { case });
        } else if was_alive && old.expires_ms > now && !self.is_alive(parent) {
            assert!(is_known || self.issued[parent..].iter().any(has_expired), "the node would have missed a theft");
            self.note(match (old.is_old, old.bytes.len()) {
                (true, _) => "ended by an old token",
                (false, 32) => "ended by the first token",
                _ => "ended by a sealed token",
            });
        }
    }

    /// Presents a token with one changed bit. The oracle does not see it, so it may have no effect.
    fn forge(&mut self, newest: usize) {
        let mut bytes = self.issued[self.rng.pick(&[newest, self.issued[newest].parent])].bytes.clone();
        let at = self.rng.below(bytes.len());
        bytes[at] ^= 1 << self.rng.below(8);
        assert!(!presented(&bytes).is_known(&self.tested.rows, self.tested.now_ms).unwrap(), "byte {at}");
        let refused = self.tested.refresh(&bytes, self.tested.machine.apply_version(), usize::MAX, DAY_MS);
        assert_eq!(refused, Err(ErrorCode::Unauthenticated));
        self.oracle.rotate("unknown", "unused");
    }

    fn check(&self) {
        let rows = &self.tested.rows;
        let mut kept = BTreeMap::<_, BTreeSet<_>>::new();
        for (number, issued) in self.issued.iter().enumerate() {
            let access = format!("access {number}");
            assert_eq!(self.tested.has_access(&access), self.oracle.has_access(&access), "{access}");
            let Presented { family, token, .. } = presented(&issued.bytes);
            let own = if issued.is_old { None } else { rows.refresh_token(&token).unwrap().map(|row| row.token) };
            let shared = rows.family(&family).unwrap().map(|row| row.key);
            kept.entry(issued.device).or_default().extend(own.into_iter().chain(shared));
        }
        assert!(kept.values().all(|keys| keys.len() <= 1), "a device has several rows: {kept:?}");
    }
}

#[test]
fn one_row_for_a_family_decides_as_one_for_each_token() {
    let mut seen = BTreeMap::<_, usize>::new();
    for seed in 0..150 {
        let mut model = Model::new(seed);
        let raise_at = model.rng.below(60);
        // The output of a failed test ends with its seed.
        println!("seed {seed}");
        for step in 0..120 {
            if step == raise_at {
                model.tested.run(&raise(WITH_FAMILY_ROWS));
            }
            model.step();
            model.check();
        }
        for (case, count) in model.seen {
            *seen.entry(case).or_default() += count;
        }
    }
    let ended = ["ended by an old token", "ended by the first token", "ended by a sealed token"];
    for case in ["rotation", "repeat", "repeat of an old token", "long expired"].iter().chain(&ended) {
        assert!(seen.get(case).is_some_and(|count| *count >= 5), "too few cases of {case}: {seen:?}");
    }
}

/// Returns a directory of version 10, and three tokens of one family. The last one is unused.
fn with_three_tokens() -> (World, [Vec<u8>; 3]) {
    let mut world = World::with_alice();
    world.run(&raise(WITH_FAMILY_ROWS));
    world.begin_family(PHONE, 0, DAY_MS);
    let first = draw(0, 0).0.to_vec();
    let second = world.refresh(&first, WITH_FAMILY_ROWS, 1, DAY_MS).unwrap();
    let third = world.refresh(&second, WITH_FAMILY_ROWS, 2, DAY_MS).unwrap();
    (world, [first, second, third])
}

#[test]
fn a_reader_of_the_directory_cannot_prolong_a_stolen_token() {
    let (mut world, [.., newest]) = with_three_tokens();
    let Presented { family, token, .. } = presented(&newest);
    let device = world.rows.device(PHONE).unwrap().unwrap();
    let seal = Seal::new(&device, &family, &token, u64::MAX);
    let prolonged = RefreshToken::parse(&newest).unwrap().successor(&draw(2, 0).0, seal);
    world.now_ms += DAY_MS;
    assert_eq!(world.refresh(&prolonged, WITH_FAMILY_ROWS, 3, DAY_MS), Err(ErrorCode::Unauthenticated));
}

#[test]
fn a_token_from_after_a_backup_ends_its_restored_family() {
    let (mut world, [.., in_backup]) = with_three_tokens();
    let backup = (world.rows.clone(), world.machine.clone());
    let later = world.refresh(&in_backup, WITH_FAMILY_ROWS, 3, DAY_MS).unwrap();
    (world.rows, world.machine) = backup;
    assert!(presented(&in_backup).is_known(&world.rows, world.now_ms).unwrap());
    for bytes in [later, in_backup] {
        assert_eq!(world.refresh(&bytes, WITH_FAMILY_ROWS, 4, DAY_MS), Err(ErrorCode::Unauthenticated));
    }
}

/// Clients keep their tokens for months, so the format, the derivation and the seal are fixed.
#[test]
fn the_bytes_of_a_sealed_token_stay_the_same() {
    let (_, [_, second, _]) = with_three_tokens();
    let expected = "21539243cf5e90d37247fc1088685d3fccdbd43396eca4124f9a7bcf165e6adeeaf98b7b96b55d061cc7d7779e276f22\
                    0000000005359e404ebcd605e36e9d99f2c40942bedd07b9";
    assert_eq!(second.len(), 72);
    assert!(second.iter().enumerate().all(|(at, byte)| expected[2 * at..][..2] == format!("{byte:02x}")));
    for length in [0, 31, 33, 71, 73] {
        assert!(RefreshToken::parse(&vec![0; length]).is_none(), "{length}");
    }
}
