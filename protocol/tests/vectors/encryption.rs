//! The vectors of keys, commits, vaults and reports of encrypted events. A few bytes stand for each
//! MLS message and ciphertext.

use bytes::Bytes;
use rove_protocol::ids::*;
use rove_protocol::limits;
use rove_protocol::message::*;
use rove_protocol::registry::*;

use crate::common::messages::*;
use crate::samples::Sample;
use crate::wrong::Wrong;

const NOW_MS: u64 = 1_800_000_000_000;
const VAULT: VaultId = [0x7a; 16];

/// Returns the header of an `MLSMessage` with this wire format.
fn mls(wire_format: u8) -> Bytes {
    vec![0, 1, 0, wire_format].into()
}

fn ciphertext() -> Bytes {
    Bytes::from_static(&[0xc1, 0x9e, 0x07])
}

fn put_keys(batch: u64, packages: Vec<Bytes>) -> Vec<u8> {
    let packages = packages.into_iter().map(KeyPackage::new).collect();
    PutKeys::new([0x1d; 32], None, [0x1e; 32], batch, packages, mls(5)).encode_body()
}

fn claim_keys(count: usize) -> Vec<u8> {
    ClaimKeys::new(CONVERSATION, vec![DeviceRef::new(DeviceId(8)); count].into()).encode_body()
}

fn report_with(copies: usize) -> Vec<u8> {
    let events = vec![EventRef { seq: Seq(9) }];
    let copy = EventCopy::new(Seq(9), ContentType::Text, "buy".into());
    let copies = vec![copy; copies].into();
    ReportWith::new(CONVERSATION, AccountId(43), events.into(), ReportReason::Spam, String::new(), copies).encode_body()
}

pub fn bodies() -> Vec<Sample> {
    [keys(), commits(), vaults(), vec![("ReportWith", "One event, with its text.", report_with(1))]].concat()
}

fn keys() -> Vec<Sample> {
    let own = AccountKeys::new(Some([0x1d; 32]), Some([0x1e; 32]), 1, 49);
    let claimed = ClaimedKeys::new(NOW_MS, vec![ClaimedKey::new(DeviceId(8), mls(5))].into());
    vec![
        ("PutKeys", "The first batch. Real packages are longer.", put_keys(1, vec![mls(5)])),
        ("GetKeys", "The keys of account 42.", GetKeys::new(AccountId(42)).encode_body()),
        ("AccountKeys", "The own account. One package was claimed.", own.encode_body()),
        ("ClaimKeys", "One device.", claim_keys(1)),
        ("ClaimedKeys", "One package.", claimed.encode_body()),
    ]
}

fn commits() -> Vec<Sample> {
    let conversation = CONVERSATION;
    let epoch = 1 << 40;
    let leaves = vec![LeafInfo::new(AccountId(42), DeviceId(7), [0x1e; 32])].into();
    let roster = Roster::new(epoch, 5, false, Seq(9), leaves, false);
    let update = CommitInfo::new(epoch, [0x11; 16], false, Vec::new().into(), mls(2));
    let restart = CommitInfo::new(0, [0x11; 16], true, vec![DeviceRef::new(DeviceId(8))].into(), Bytes::new());
    let record = CommitRecord::new(restart, mls(3));
    let commit = Commit::new(conversation, 5, NOW_MS, record.clone()).encode_body();
    let size = |bytes: &[u8]| u32::try_from(bytes.len()).unwrap();
    let record = record.encode_body();
    let found =
        FoundCommit::new(Seq(2), MessageId(epoch), AccountId(42), DeviceId(7), size(&record), record.clone().into());
    let reaction = Post { kind: EventKind::Reaction, refers_to: Seq(9), body: "👍".into(), ..post(1) };
    let plaintext = Plaintext::new(reaction.encode_body().into(), Some(PostTag([0x7b; 16])));
    vec![
        ("GetRoster", "The first page.", GetRoster::new(conversation, AccountId(0)).encode_body()),
        ("Roster", "One leaf. A post needs a commit first.", roster.encode_body()),
        ("CommitInfo", "A commit that welcomes no device.", update.encode_body()),
        ("CommitRecord", "A restart. CommitInfo is not length-prefixed.", record),
        (
            "CommitPart",
            "A whole commit in one part.",
            CommitPart::new(0, size(&commit), commit.clone().into()).encode_body(),
        ),
        ("Commit", "The first commit of a conversation.", commit),
        ("FetchCommit", "The commit at seq 2.", FetchCommit::new(conversation, Seq(1), Seq(2), 0).encode_body()),
        ("FoundCommit", "A whole record in one part.", found.encode_body()),
        ("FindWelcome", "One conversation.", FindWelcome::new(conversation).encode_body()),
        (
            "FoundWelcome",
            "The device begins to read at seq 300.",
            FoundWelcome::new(Seq(2), Seq(300), Seq(310)).encode_body(),
        ),
        ("Plaintext", "A reaction, with the tag of its message.", plaintext.encode_body()),
    ]
}

fn vaults() -> Vec<Sample> {
    let taken = Vault::new(false, VaultStage::Taken, Some(DeviceId(8)), NOW_MS, 0, 0, ciphertext());
    vec![
        (
            "PutVault",
            "A history code with an archive of two parts.",
            PutVault::new(VAULT, true, false, 77, 2, ciphertext()).encode_body(),
        ),
        ("GetVault", "The vault of a code.", GetVault::new(Some(VAULT)).encode_body()),
        ("Vault", "Device 8 has taken a one-time vault.", taken.encode_body()),
        (
            "MarkVault",
            "The new device has its leaf.",
            MarkVault::new(Some(VAULT), VaultStage::Registered).encode_body(),
        ),
        ("PutArchive", "The first part.", PutArchive::new(true, 77, 0, ciphertext()).encode_body()),
        ("GetArchive", "The second part.", GetArchive::new(77, 1).encode_body()),
        ("ArchivePart", "Real parts are longer.", ArchivePart::new(ciphertext()).encode_body()),
        ("GetVerifications", "It has no fields.", GetVerifications::new().encode_body()),
        ("Verifications", "The second version.", Verifications::new(2, ciphertext()).encode_body()),
        ("PutVerifications", "It becomes the third version.", PutVerifications::new(2, ciphertext()).encode_body()),
    ]
}

pub fn wrong_bodies() -> Vec<(&'static str, Wrong)> {
    let too_long = u32::try_from(limits::COMMIT + 1).unwrap();
    let found = FoundCommit::new(Seq(2), MessageId(1), AccountId(42), DeviceId(7), too_long, Bytes::new());
    let part = |archive, index| PutArchive::new(true, archive, index, ciphertext()).encode_body();
    let cases = [
        ("PutKeys", "batch 0", "At least 1.", put_keys(0, Vec::new())),
        ("PutKeys", "an empty package", "At least 1 byte.", put_keys(1, vec![Bytes::new()])),
        (
            "PutKeys",
            "a package of 561 bytes",
            "At most 560.",
            put_keys(1, vec![vec![0; limits::KEY_PACKAGE + 1].into()]),
        ),
        ("PutKeys", "51 packages", "At most 50.", put_keys(1, vec![mls(5); limits::KEY_PACKAGES + 1])),
        ("ClaimKeys", "51 devices", "At most 50.", claim_keys(limits::KEY_PACKAGES + 1)),
        ("FoundCommit", "a record of 500,001 bytes", "At most 500,000.", found.encode_body()),
        (
            "PutVault",
            "parts without an archive",
            "Both are 0, or neither.",
            PutVault::new(VAULT, true, false, 0, 1, ciphertext()).encode_body(),
        ),
        ("PutArchive", "archive 0", "0 is no archive.", part(0, 0)),
        ("PutArchive", "part 2,000", "At most 1,999.", part(77, limits::ARCHIVE_PARTS)),
        ("ReportWith", "more copies than events", "Each copy belongs to an event.", report_with(2)),
    ];
    let wrong = |name: &str, why, bytes| Wrong { name: name.to_owned(), why, stream: "body", direction: "up", bytes };
    cases.into_iter().map(|(body, name, why, bytes)| (body, wrong(name, why, bytes))).collect()
}
