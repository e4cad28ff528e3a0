//! Checks the decoders of end-to-end encryption, with devices from a fixture of `rove-mls`.
//!
//! Random bytes never pass a signature. So an input is a change of a real value: one byte chooses
//! the value, two its position, one the number of bytes to cut, and the rest takes their place.
//! Key packages and plaintexts are signed after the change, as a hostile member would do.

#[path = "../../client-lib/mls/tests/mls/device.rs"]
#[allow(dead_code, reason = "the tests of rove-mls use more of it")]
mod device;
// It signs with `ed25519_dalek`.
#[path = "../../client-lib/mls/tests/mls/forged.rs"]
mod forged;

use bytes::Bytes;
use rove_client_core::archive::{ArchiveKey, Chunk, Code, Contents, Envelope, HistorySummary, Inventory};
use rove_client_core::encryption::{EncryptionNotice, Pin, Shared, open_ahead};
use rove_client_core::messages::timeline::{Content, UnavailableRange};
use rove_mls::OpenMls;
use rove_mls::api::{FIRST_CORE_KEY, Mls, MlsError};
use rove_protocol::extension::Extensions;
use rove_protocol::ids::{AccountId, DeviceId, MessageId, PostNo, PostTag, Seq, WriterId};
use rove_protocol::limits;
use rove_protocol::message::{Body as _, CommitInfo, Event, Plaintext, Post};
use rove_protocol::registry::{ContentType, EventKind, UnavailableReason};
use rove_protocol::wire::{List, Wire as _};

use self::device::{CHAT, Device, Disk, signer};
use self::forged::Package;

const FIXTURE: &[u8] = include_bytes!("../../client-lib/mls/tests/fixtures/rows-1.bin");
const AUTHOR: AccountId = AccountId(1);
/// The position of the Welcome among the inputs of the fixture.
const WELCOME: usize = 2;
const TAG: PostTag = PostTag([3; 16]);

/// A change of a real value.
#[derive(Clone, Copy)]
pub struct Change<'a> {
    at: usize,
    /// 255 cuts the whole rest.
    cut: u8,
    new: &'a [u8],
}

impl Change<'_> {
    fn of(self, real: &[u8]) -> Vec<u8> {
        let (before, rest) = real.split_at(self.at % (real.len() + 1));
        let cut = if self.cut == u8::MAX { rest.len() } else { rest.len().min(self.cut.into()) };
        [before, self.new, &rest[cut..]].concat()
    }
}

/// Each returns whether the value was accepted.
pub const CHECKS: [fn(Change<'_>) -> bool; 18] = [
    |change| received(change, 0, 1, |mls, bytes| mls.open(CHAT, AUTHOR, bytes).map(drop)),
    |change| received(change, 1, 1, |mls, bytes| mls.follow(CHAT, AUTHOR, bytes).map(drop)),
    |change| received(change, WELCOME, 3, |mls, bytes| mls.join(CHAT, AUTHOR, None, bytes)),
    |change| added(&change.of(&Package::new(80).claimed().package)),
    |change| signed(change, |package| &mut package.credential),
    |change| signed(change, |package| &mut package.init_key),
    |change| signed(change, |package| &mut package.encryption_key),
    |change| signed(change, |package| &mut package.capabilities[change.at % 5]),
    |change| signed(change, |package| &mut package.leaf_extensions),
    |change| signed(change, |package| &mut package.extensions),
    stored_row,
    core_row,
    plaintext,
    commit_event,
    notice,
    code,
    vault,
    archive,
];

pub fn check(data: &[u8]) -> bool {
    let [which, high, low, cut, new @ ..] = data else { return false };
    CHECKS[usize::from(*which) % CHECKS.len()](Change { at: u16::from_be_bytes([*high, *low]).into(), cut: *cut, new })
}

/// Returns a device of the fixture, and a message, a commit and a Welcome of the first one.
fn fixture(index: usize) -> (Device, [Bytes; 3]) {
    let (disks, inputs): ([Disk; 4], [Bytes; 3]) = postcard::from_bytes(FIXTURE).unwrap();
    (Device::with_disk(signer(10 + 10 * index as u64), disks[index].clone()), inputs)
}

/// Only the real input may succeed. Other input changes nothing.
fn received(
    change: Change<'_>,
    input: usize,
    device: usize,
    take: fn(&mut OpenMls, &[u8]) -> Result<(), MlsError>,
) -> bool {
    let (mut device, inputs) = fixture(device);
    let real = &inputs[input];
    let changed = change.of(&inputs[input]);
    // No signature covers the entries of a Welcome for other devices.
    let may_succeed = input == WELCOME && take(&mut device.copy().mls, &changed).is_ok();
    if changed != *real && !may_succeed {
        device.refuses("", |mls, _| take(mls, &changed));
    }
    take(&mut device.mls, real).unwrap();
    changed == *real
}

fn signed(change: Change<'_>, field: impl FnOnce(&mut Package) -> &mut Vec<u8>) -> bool {
    let mut package = Package::new(80);
    let field = field(&mut package);
    *field = change.of(field);
    field.truncate(limits::KEY_PACKAGE);
    added(&package.claimed().package)
}

/// No package blocks a commit, its readers, or the next commit.
fn added(package: &[u8]) -> bool {
    let (mut alice, _) = fixture(0);
    let (mut bob, _) = fixture(1);
    let commit = alice.commit(&[], &[device::claim(&signer(80), package.to_vec())]);
    if !commit.added.is_empty() {
        alice.merge();
        bob.follow(&alice, &commit);
        let next = bob.commit(&[], &[]);
        alice.follow(&bob, &next);
    }
    !commit.added.is_empty()
}

fn stored_row(change: Change<'_>) -> bool {
    let (Device { me, mut disk, .. }, [message, ..]) = fixture(1);
    let row = change.at % disk.len();
    let value = disk.values_mut().nth(row).unwrap();
    *value = change.of(value).into();
    let opened = Device::with_disk(me, disk).mls.open(CHAT, AUTHOR, &message);
    assert!(opened.as_ref().map_or_else(|error| !error.0.contains("panicked"), |text| text == "stored"));
    opened.is_ok()
}

fn post() -> Post {
    Post {
        post_no: PostNo(1),
        kind: EventKind::Message,
        refers_to: Seq(0),
        content_type: ContentType::Text,
        crypto_epoch: 0,
        mentions: List::default(),
        body: "hello".into(),
        extensions: Extensions::with_tag(Some(TAG)).with_thread(Some(Seq(1))).with_expiry(Some(60)),
    }
}

fn event(kind: EventKind, content_type: ContentType, body: Bytes) -> Event {
    let Post { post_no, refers_to, mentions, extensions, .. } = post();
    let seq = Seq(3);
    let message_id = MessageId(3);
    let time_ms = 1;
    let crypto_epoch = 2;
    let author = AUTHOR;
    let device = DeviceId(10);
    let writer = WriterId([1; 16]);
    Event {
        seq,
        message_id,
        time_ms,
        kind,
        author,
        device,
        writer,
        post_no,
        refers_to,
        content_type,
        crypto_epoch,
        mentions,
        body,
        extensions,
    }
}

/// Returns the core's row of a group in epoch 2, with this device. The other fields are 0.
fn group_row() -> Vec<u8> {
    [&[2, 2, 2, 1][..], &fixture(1).0.key(), &[0; 32]].concat()
}

/// Returns what the core stores of an event. `row` is a row of the core.
fn read(event: Event, row: Option<(Vec<u8>, Vec<u8>)>) -> Option<Event> {
    let (Device { me, mut disk, .. }, _) = fixture(1);
    disk.insert([&[FIRST_CORE_KEY + 1][..], &CHAT.to_bytes()].concat().into(), group_row().into());
    disk.extend(row.map(|(key, value)| (key.into(), value.into())));
    let rows = disk.into_iter().collect();
    let stored = open_ahead(Box::new(OpenMls::new()), rows, (me.account, me.device), CHAT, vec![event]).ok()?.pop()?;
    assert!(stored.content_type != ContentType::Mls && stored.body.len() <= limits::BODY);
    assert_eq!((stored.seq, stored.author), (Seq(3), AUTHOR));
    assert_eq!(Event::decode_body(stored.encode_body().into()).unwrap(), stored);
    Some(stored)
}

fn opens(plaintext: &[u8], row: Option<(Vec<u8>, Vec<u8>)>) -> bool {
    let sealed = fixture(0).0.step(|mls, me| mls.seal(CHAT, me, plaintext)).unwrap();
    read(event(EventKind::Message, ContentType::Mls, sealed), row).is_some_and(|stored| stored.body == "hello")
}

fn real_plaintext() -> Vec<u8> {
    Plaintext::new(post().encode_body().into(), Some(TAG)).encode_body()
}

fn plaintext(change: Change<'_>) -> bool {
    opens(&change.of(&real_plaintext()), None)
}

/// Changes the row of the own keys, of the group, or of a pin.
fn core_row(change: Change<'_>) -> bool {
    let (kind, name, value) = match change.at % 3 {
        0 => (FIRST_CORE_KEY, Bytes::new(), vec![0; 128]),
        1 => (FIRST_CORE_KEY + 1, CHAT.to_bytes(), group_row()),
        _ => (FIRST_CORE_KEY + 2, AUTHOR.to_bytes(), vec![1; 65]),
    };
    let value = Change { at: change.at / 3, ..change }.of(&value);
    opens(&real_plaintext(), Some(([&[kind][..], &name].concat(), value)))
}

fn commit_event(change: Change<'_>) -> bool {
    let (_, [_, commit, _]) = fixture(1);
    let info = CommitInfo::new(2, [0; 16], false, List::default(), commit).encode_body();
    let stored = read(event(EventKind::Commit, ContentType::System, change.of(&info).into()), None);
    // The notice announces the account that the commit adds.
    stored.is_some_and(|stored| stored.content_type == ContentType::Notice)
}

fn notice(change: Change<'_>) -> bool {
    let body = change.of(&[3, 2, 7, 8, 1, 9]).into();
    let notice =
        EncryptionNotice::of(&Content::Other { kind: EventKind::Commit, content_type: ContentType::Notice, body });
    notice.inspect(|notice| drop(notice.describe(&|account| account.to_string()))).is_some()
}

fn code(change: Change<'_>) -> bool {
    let text = change.of(Code([0x5e; 16]).to_string().as_bytes());
    let code = Code::parse(&String::from_utf8_lossy(&text));
    code.inspect(|code| assert!(Code::parse(&code.to_string()).unwrap() == *code)).is_ok()
}

fn vault(change: Change<'_>) -> bool {
    let pins = vec![(AUTHOR, Pin { identity: [1; 32], verified: Some([2; 32]) })];
    let real = Contents {
        shared: Shared { identity: signer(10).identity, pins, handles: Vec::new() },
        recovery: Code([0x5e; 16]).key(&OpenMls::new()).ok(),
        renewal: Code([0x5e; 16]).key(&OpenMls::new()).and_then(|key| key.renewal(&OpenMls::new(), true)).ok(),
        archive: Some(ArchiveKey { id: 7, key: [4; 32], length: 900, summary: HistorySummary::default() }),
    };
    let envelope = Envelope::Lasting(real.encode().into(), Inventory::default());
    if let Ok(envelope) = Envelope::decode(change.of(&envelope.encode()).into()) {
        assert_eq!(Envelope::decode(envelope.encode().into()).unwrap(), envelope);
    }
    // Encoding sorts the pins.
    let encoded = Contents::decode(change.of(&real.encode()).into()).map(|contents| contents.encode());
    encoded.inspect(|encoded| assert_eq!(&Contents::decode(encoded.clone().into()).unwrap().encode(), encoded)).is_ok()
}

fn archive(change: Change<'_>) -> bool {
    let events = vec![event(EventKind::Message, ContentType::Text, "hello".into())];
    let unavailable = vec![UnavailableRange { from: Seq(4), to: Seq(8), reason: UnavailableReason::Hidden }];
    let real = Chunk {
        conversation: CHAT,
        from: Seq(1),
        to: Seq(9),
        events,
        unavailable,
        kept: rove_client_core::storage::lost::Kept::default(),
    };
    let chunk = Chunk::decode(change.of(&real.encode()).into());
    chunk.inspect(|chunk| assert_eq!(&Chunk::decode(chunk.encode().into()).unwrap(), chunk)).is_ok()
}
