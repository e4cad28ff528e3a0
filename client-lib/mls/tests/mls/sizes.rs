//! Sizes on the wire, and times.

use std::time::Instant;

use rove_mls::api::{Claimed, Mls, Proposal};
use rove_protocol::limits;
use rove_protocol::message::{Body as _, Commit, CommitInfo, CommitRecord, DeviceRef};

use crate::device::{CHAT, Device, group};
use crate::forged::Package;

fn request_size(proposal: &Proposal) -> usize {
    // The ids of the test are short, so it takes the longest instead.
    let welcomed = proposal.added.iter().map(|_| DeviceRef::new(rove_protocol::ids::DeviceId(u64::MAX))).collect();
    let info = CommitInfo::new(u64::MAX, [0; 16], true, welcomed, proposal.commit.clone());
    Commit::new(CHAT, u64::MAX, u64::MAX, CommitRecord::new(info, proposal.welcome.clone())).encode_body().len()
}

#[test]
fn packages_and_the_longest_message_fit_their_limits() {
    let [mut alice, _] = group();
    assert!(alice.last_resort(1).package.len() <= limits::KEY_PACKAGE);
    assert!(alice.seal(&"x".repeat(limits::BODY + 3 * 1024)).len() <= limits::SEALED_BODY);
}

#[test]
fn padding_hides_the_length_of_a_text() {
    let [mut alice, _] = group();
    alice.reloads = false;
    let mut sizes: Vec<usize> = (0..256).map(|length| alice.seal(&"x".repeat(length)).len()).collect();
    sizes.dedup();
    assert_eq!(sizes.len(), 3, "{sizes:?}");
}

#[test]
fn a_restart_with_800_of_the_largest_packages_fits_a_commit() {
    let leaves = u64::from(limits::ENCRYPTED_MEMBERS) * limits::LEAVES as u64;
    let largest = |device| {
        let mut package = Package::new(device);
        package.capabilities[3] = vec![0xf0; (limits::KEY_PACKAGE - package.claimed().package.len() - 1) / 2 * 2];
        package.claimed()
    };
    let claims: Vec<Claimed> = (1..leaves).map(|number| largest(100 + number)).collect();
    let restart = Device::new(10).restart(0, &claims);
    assert_eq!(restart.added.len(), claims.len());
    assert!(request_size(&restart) <= limits::COMMIT, "{}", request_size(&restart));
}

fn timed<T>(name: &str, count: u32, operation: impl FnOnce() -> T) -> T {
    let start = Instant::now();
    let result = operation();
    println!("{name}: {:?}", start.elapsed() / count);
    result
}

#[test]
#[ignore = "a measurement: run it with --release and --nocapture"]
fn times_of_groups_with_100_accounts() {
    for per_account in [1, 8] {
        let numbers = (1..=100).flat_map(|account| (0..per_account).map(move |at| account * 10 + at));
        let mut devices: Vec<Device> = numbers.map(|number| Device { reloads: false, ..Device::new(number) }).collect();
        let packages: Vec<Claimed> = devices[1..].iter_mut().map(Device::package).collect();
        println!("{} leaves, packages of {} bytes", devices.len(), packages[0].package.len());
        let [alice, bob, others @ ..] = &mut devices[..] else { panic!() };
        let restart = timed("restart", 1, || alice.restart(0, &packages));
        alice.merge();
        timed("join", 1, || bob.join(alice, Some(0), &restart));
        let mut senders: Vec<_> = others.iter_mut().step_by(usize::try_from(per_account).unwrap()).collect();
        let mut messages = Vec::new();
        for sender in &mut senders {
            sender.join(alice, Some(0), &restart);
            messages.extend((0..20).map(|_| (sender.me.account, sender.seal("See you at noon."))));
        }
        timed("open", u32::try_from(messages.len()).unwrap(), || {
            for (author, message) in &messages {
                bob.step(|mls, _| mls.open(CHAT, *author, message)).unwrap();
            }
        });
        timed("seal", 100, || (0..100).for_each(|_| drop(bob.seal("See you at noon."))));
        timed("load", 1, || bob.copy().devices());
        let gone = senders[5].key();
        let new = Device::new(2_000).package();
        let commit = timed("commit", 1, || bob.commit(&[gone], &[new]));
        timed("merge", 1, || bob.merge());
        timed("follow", 1, || alice.follow(bob, &commit));
        let stored: usize = bob.disk.values().map(bytes::Bytes::len).sum();
        println!("bytes: restart {}, commit {}, rows {stored}", request_size(&restart), request_size(&commit));
    }
}
