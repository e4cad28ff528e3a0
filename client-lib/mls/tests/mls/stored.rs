//! Rows that an earlier build has stored.
//!
//! `ROVE_WRITE_FIXTURE=1` writes the file. Do that only for a new format, under a new name: the
//! files of released formats stay, and must open.

use bytes::Bytes;
use rove_mls::api::{Followed, Mls};
use rove_protocol::ids::AccountId;

use crate::device::{CHAT, Device, Disk, group, signer};

/// The disks of the devices 10, 20, 30 and 40, and a message, a commit and a Welcome of the first.
type Fixture = ([Disk; 4], [Bytes; 3]);

/// The first device waits with a commit, and the third with a restart. The last has only packages.
fn make() -> Fixture {
    let [mut alice, mut bob, mut carol] = group();
    let mut dave = Device::new(40);
    bob.reaches(&mut alice);
    alice.reaches(&mut bob);
    let message = alice.seal("stored");
    let commit = alice.commit(&[], &[dave.package()]);
    carol.restart(1, &[]);
    ([alice, bob, carol, dave].map(|device| device.disk), [message, commit.commit, commit.welcome])
}

#[test]
fn the_rows_of_format_1_open() {
    let path = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/fixtures/rows-1.bin");
    if std::env::var_os("ROVE_WRITE_FIXTURE").is_some() && !std::fs::exists(path).unwrap() {
        std::fs::write(path, postcard::to_allocvec(&make()).unwrap()).unwrap();
    }
    let (disks, [message, commit, welcome]): Fixture = postcard::from_bytes(&std::fs::read(path).unwrap()).unwrap();
    let [mut alice, mut bob, mut carol, mut dave] =
        [0, 1, 2, 3].map(|at| Device::with_disk(signer(10 + 10 * at as u64), disks[at].clone()));
    assert_eq!(bob.open(&alice, &message).unwrap(), "stored");
    bob.reaches(&mut alice);
    alice.merge();
    assert_eq!(bob.step(|mls, _| mls.follow(CHAT, AccountId(1), &commit)), Ok(Followed::Member));
    dave.step(|mls, _| mls.join(CHAT, AccountId(1), None, &welcome)).unwrap();
    dave.reaches(&mut alice);
    alice.reaches(&mut bob);
    carol.merge();
    assert_eq!(carol.devices(), [30]);
}

#[test]
fn a_damaged_row_is_an_error_and_a_restart_replaces_it() {
    let [mut alice, mut bob] = group();
    bob.step(|mls, _| mls.forget_packages(1));
    let commit = alice.commit(&[], &[]).commit;
    for (key, value) in &bob.disk {
        let mut flipped = value.to_vec();
        flipped[value.len() / 2] ^= 1;
        let mut newer = [&[2], &value[1..value.len() - 8]].concat();
        newer.extend(xxhash_rust::xxh3::xxh3_64(&newer).to_le_bytes());
        for value in [Some(flipped), Some(Vec::new()), Some(newer), None] {
            let mut disk = bob.disk.clone();
            match value {
                Some(value) => disk.insert(key.clone(), value.into()),
                None => disk.remove(key),
            };
            let mut damaged = Device::with_disk(bob.me, disk);
            damaged.refuses("", |mls, _| mls.follow(CHAT, alice.me.account, &commit));
            let restart = damaged.restart(1, &[alice.last_resort(1)]);
            damaged.merge();
            let mut welcomed = alice.copy();
            welcomed.join(&damaged, Some(1), &restart);
            damaged.reaches(&mut welcomed);
        }
    }
}
