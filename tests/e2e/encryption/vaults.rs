//! The formats of codes, vaults and archives, with the vectors of `spec/linking.md` and
//! `spec/linking.json`.

use std::fmt::Write as _;

use bytes::Bytes;
use rove_client::ids::AccountId;
use rove_client_core::archive::{
    ArchiveKey, Chunk, Code, Contents, Envelope, HistorySummary, Inventory, Opener, Sealer,
};
use rove_client_core::encryption::{Pin, Secret, Shared};
use rove_client_core::messages::timeline::UnavailableRange;
use rove_client_core::storage::lost::Kept;
use rove_mls::OpenMls;
use rove_protocol::limits;
use rove_protocol::message::{Body as _, Event};
use rove_protocol::registry::UnavailableReason;
use serde_json::{Value, json};

use super::*;

const SPECIFICATION: &str = include_str!("../../../spec/linking.md");
const CODE: Code = Code([0, 1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12, 13, 14, 15]);

fn hex(bytes: &[u8]) -> String {
    bytes.iter().fold(String::new(), |mut hex, byte| {
        write!(hex, "{byte:02x}").unwrap();
        hex
    })
}

fn unhex(digits: &str) -> Vec<u8> {
    (0..digits.len()).step_by(2).map(|at| u8::from_str_radix(&digits[at..at + 2], 16).unwrap()).collect()
}

fn contents(pins: Vec<(AccountId, Pin)>) -> Contents {
    Contents {
        shared: Shared { identity: Secret([0x11; 32]), pins, handles: Vec::new() },
        recovery: None,
        archive: None,
        renewal: None,
    }
}

#[test]
fn rove_13_1_1_a_code_may_be_typed_in_many_ways() {
    for code in [CODE, Code([0; 16]), Code([0xff; 16])] {
        assert!(SPECIFICATION.contains(&format!("`{code}`")), "{code}");
        assert_eq!(Code::parse(&code.to_string()).unwrap(), code);
    }
    for typed in [
        "\u{feff}ooog 40r4 Om3o e2o9 l85g r38e Ix6w\r\n",
        "000G40R40M30E209185GR38E1X6W",
        "\"000G\u{2013}40R4\u{2014}0\u{43c}30\u{a0}\u{415}209.\u{ff11}85\u{ff47}_R38E\t1\u{3a7}6W\"",
    ] {
        assert_eq!(Code::parse(typed).unwrap(), CODE, "{typed}");
    }
    assert!(Code::parse("000G-40R4-0M30-E209-185G-R38E-1X6?").unwrap_err().to_string().contains("'?'"));
}

#[test]
fn every_wrong_digit_and_every_swap_in_a_code_is_noticed() {
    let digits: Vec<char> = CODE.to_string().replace('-', "").chars().collect();
    let is_refused = |typed: &[char]| typed == digits || Code::parse(&String::from_iter(typed)).is_err();
    for at in 0..digits.len() {
        let mut typed = digits.clone();
        typed.swap(at, at.saturating_sub(1));
        assert!(is_refused(&typed));
        for wrong in "0123456789ABCDEFGHJKMNPQRSTVWXYZ".chars() {
            assert!(is_refused(&[&digits[..at], &[wrong], &digits[at + 1..]].concat()));
        }
    }
}

#[test]
fn rove_13_2_1_a_vault_opens_only_with_its_code_and_account() {
    let mls = OpenMls::new();
    let account = AccountId(7);
    let key = CODE.key(&mls).unwrap();
    let nonce = *b"\xa0\xa1\xa2\xa3\xa4\xa5\xa6\xa7\xa8\xa9\xaa\xab";
    let sealed = contents(Vec::new()).seal(&mls, &key, account, nonce).unwrap();
    for bytes in [&key.id[..], &sealed[..12], &sealed[12..48], &sealed[48..]] {
        assert!(SPECIFICATION.contains(&format!("`{}`", hex(bytes))), "{}", hex(bytes));
    }
    assert_eq!(Contents::open(&mls, &key, account, &sealed).unwrap(), contents(Vec::new()));
    assert!(Contents::open(&mls, &key, AccountId(8), &sealed).is_err());
    assert!(Contents::open(&mls, &Code([0; 16]).key(&mls).unwrap(), account, &sealed).is_err());
    assert!((0..sealed.len()).all(|end| Contents::open(&mls, &key, account, &sealed[..end]).is_err()));
}

/// Returns the bytes after a name in the vectors of the envelopes.
fn vector(name: &str) -> Vec<u8> {
    let words = SPECIFICATION.split_once(&format!("\n{name}:")).unwrap().1.split_whitespace();
    let digits: String = words.take_while(|word| word.bytes().all(|digit| digit.is_ascii_hexdigit())).collect();
    unhex(&digits)
}

#[test]
fn rove_13_2_2_only_the_code_opens_a_vault_and_no_server_forges_one() {
    let mls = OpenMls::new();
    let account = AccountId(7);
    let key = CODE.key(&mls).unwrap();
    let stored = key.renewal(&mls, false).unwrap();
    let seed = key.seed(&mls).unwrap();
    assert_eq!((seed.0.to_vec(), stored.public.to_vec()), (vector("seed"), vector("public")));
    let open = |sealed: &[u8]| Envelope::open(&mls, &stored.envelope, account, sealed);
    assert_eq!(open(&vector("invitation")), Some(Envelope::Invitation));
    assert_eq!(open(&vector("offer")), Some(Envelope::Offer(stored.public)));
    let sealed = vector("lasting");
    let Some(Envelope::Lasting(inner, _)) = open(&sealed) else { panic!("the vector does not open") };
    assert_eq!(Contents::open_with(&mls, &seed, account, &inner).unwrap(), contents(Vec::new()));
    for stolen in [vector("envelope"), vector("public")] {
        assert!(Contents::open_with(&mls, &Secret(stolen.try_into().unwrap()), account, &inner).is_err());
    }
    assert!((0..inner.len()).all(|end| Contents::open_with(&mls, &seed, account, &inner[..end]).is_err()));

    // The public key is not enough to write a vault.
    let other = Code([0; 16]).key(&mls).unwrap().envelope(&mls).unwrap();
    let forged = Envelope::Lasting(inner, Inventory::default()).seal(&mls, &other, account, [0; 12]).unwrap();
    assert!(open(&forged).is_none() && Contents::open(&mls, &key, account, &forged).is_err());
    assert_eq!(Envelope::open(&mls, &stored.envelope, AccountId(8), &sealed), None);
}

#[test]
fn rove_13_1_2_only_the_code_of_a_bound_link_has_its_prefix() {
    let bound = Code::new(CODE.0, true);
    assert!(bound.is_bound() && bound.to_string().starts_with("RVE"));
    assert!(!Code::new(bound.0, false).is_bound());
}

#[test]
fn a_full_vault_keeps_the_verified_identities() {
    let pin = |at: u64| (AccountId(at << 32), Pin { identity: [1; 32], verified: (at > 1_900).then_some([1; 32]) });
    let encoded = contents((1..=2_000).map(pin).collect()).encode();
    assert!(encoded.len() < limits::VAULT - 300);
    let pins = Contents::decode(encoded.into()).unwrap().shared.pins;
    assert!(pins.len() > 600 && pins.iter().filter(|(_, pin)| pin.verified.is_some()).count() == 100);
}

/// Returns a chunk of about 7 kB.
fn chunk() -> Chunk {
    let range = |at: u64| UnavailableRange { from: Seq(at), to: Seq(at), reason: UnavailableReason::Retention };
    let unavailable = (20_000..21_000).map(range).collect();
    Chunk {
        conversation: ConversationId([1; 16]),
        from: Seq(1),
        to: Seq(30_000),
        events: Vec::new(),
        unavailable,
        kept: Kept::default(),
    }
}

fn chunks_of(archive: &ArchiveKey, parts: &[Bytes]) -> Result<Vec<Chunk>, rove_client::Error> {
    let mls = OpenMls::new();
    let mut opener = Opener::new(archive);
    let mut chunks = Vec::new();
    for part in parts {
        opener.add(&mls, part)?;
        while let Some(chunk) = opener.chunk()? {
            chunks.push(chunk);
        }
    }
    assert!(!opener.needs_parts());
    Ok(chunks)
}

#[test]
fn rove_13_5_2_a_full_archive_opens_and_a_changed_one_does_not() {
    let mls = OpenMls::new();
    let mut sealer = Sealer::new(Secret([3; 32]), 7);
    let added = (0..99).take_while(|_| sealer.add(&mls, &chunk()).unwrap()).count();
    let length = sealer.end(&mls).unwrap();
    let parts: Vec<Bytes> = std::iter::from_fn(|| sealer.part()).collect();
    let archive = ArchiveKey { id: 1, key: [3; 32], length, summary: HistorySummary::default() };
    assert_eq!((added, parts.len()), (29, 7));
    assert_eq!(chunks_of(&archive, &parts).unwrap(), vec![chunk(); added]);

    let mut swapped = parts.clone();
    swapped.swap(3, 4);
    assert!(chunks_of(&archive, &swapped).is_err());
    let first_segment = Bytes::from(parts.concat()).slice(..65_552);
    assert!(chunks_of(&ArchiveKey { length: 65_552, ..archive }, &[first_segment]).is_err());
    assert!(Chunk::decode(Chunk { to: Seq(20_500), ..chunk() }.encode().into()).is_err());
}

fn vectors(name: &str) -> Vec<Value> {
    let file: Value = serde_json::from_str(include_str!("../../../spec/linking.json")).unwrap();
    file[name].as_array().unwrap().clone()
}

fn bytes(value: &Value) -> Vec<u8> {
    unhex(value.as_str().unwrap())
}

/// Describes the contents of a vault as the vectors do.
fn described(contents: &Contents) -> Value {
    let pins = contents.shared.pins.iter().map(|(account, pin)| {
        json!({ "account": account.0, "identity": hex(&pin.identity), "verified": pin.verified.map(|key| hex(&key)) })
    });
    let ArchiveKey { id, key, length, summary } = contents.archive.unwrap();
    json!({
        "identity": hex(&contents.shared.identity.0),
        "pins": pins.collect::<Vec<_>>(),
        "archive": {
            "number": id, "key": hex(&key), "length": length,
            "conversations": summary.conversations, "messages": summary.messages, "complete": summary.is_complete,
        },
    })
}

/// Asserts that private fields have these values, in this order.
#[track_caller]
fn assert_shows(value: &impl std::fmt::Debug, fields: &str) {
    assert!(format!("{value:?}").contains(fields), "{fields} is not in {value:?}");
}

#[test]
fn vaults_with_pins_and_an_archive_match_the_vectors() {
    for vector in vectors("vaults") {
        let mls = OpenMls::new();
        let account = AccountId(vector["account"].as_u64().unwrap());
        let key = Code(bytes(&vector["code"]).try_into().unwrap()).key(&mls).unwrap();
        let nonce = bytes(&vector["nonce"]).try_into().unwrap();
        let contents = Contents::open(&mls, &key, account, &bytes(&vector["simple"])).unwrap();
        assert_eq!(described(&contents), vector["contents"]);
        assert_eq!(hex(&contents.encode()), vector["plaintext"]);
        assert_eq!(hex(&contents.seal(&mls, &key, account, nonce).unwrap()), vector["simple"]);

        let outer = key.envelope(&mls).unwrap();
        let envelope = Envelope::open(&mls, &outer, account, &bytes(&vector["lasting"])).unwrap();
        assert_eq!(hex(&envelope.encode()), vector["envelope"]);
        assert_eq!(hex(&envelope.seal(&mls, &outer, account, nonce).unwrap()), vector["lasting"]);
        let Envelope::Lasting(inner, inventory) = envelope else { panic!("the vault is not a lasting one") };
        assert_eq!(Contents::open_with(&mls, &key.seed(&mls).unwrap(), account, &inner).unwrap(), contents);
        assert_shows(&inventory, &format!("written_ms: {},", vector["inventory"]["written_ms"]));
        for span in vector["inventory"]["spans"].as_array().unwrap() {
            let id = ConversationId(bytes(&span["conversation"]).try_into().unwrap());
            let [from, to] = ["from", "to"].map(|key| Seq(span[key].as_str().unwrap().parse().unwrap()));
            assert_shows(&inventory, &format!("{id:?}, from: {from:?}, to: {to:?}, messages: {} ", span["messages"]));
        }

        let renewal = Some(key.renewal(&mls, true).unwrap());
        let contents = Contents { recovery: Some(key), renewal, ..contents };
        let sealed = contents.seal_with_inventory(&mls, &key, account, nonce, &inventory).unwrap();
        assert_eq!(hex(&sealed), vector["simple_lasting"]);
        assert_eq!(Contents::open(&mls, &key, account, &sealed).unwrap(), contents);
        assert_eq!(Contents::open_inventory(&mls, &key, account, &sealed), Some(inventory));
        assert_eq!(Contents::open_inventory(&mls, &key, account, &bytes(&vector["simple"])), None);
    }
}

/// Describes an event as the vectors do.
fn described_event(event: &Event) -> Value {
    json!({
        "seq": event.seq.0, "author": event.author.0, "crypto_epoch": event.crypto_epoch,
        "text": String::from_utf8_lossy(&event.body), "hex": hex(&event.encode_body()),
    })
}

fn assert_is_chunk(chunk: &Chunk, vector: &Value) {
    let range = |range: &UnavailableRange| json!({ "from": range.from.0, "to": range.to.0, "reason": range.reason.0 });
    let fields = [
        ("conversation", json!(hex(&chunk.conversation.0))),
        ("from", json!(chunk.from.0.to_string())),
        ("to", json!(chunk.to.0.to_string())),
        ("events", chunk.events.iter().map(described_event).collect()),
        ("unavailable", chunk.unavailable.iter().map(range).collect()),
        ("hex", json!(hex(&chunk.encode()))),
    ];
    for (key, value) in fields {
        assert_eq!(value, vector[key], "{key}");
    }
    let Some(messages) = vector["lost"].as_array() else { return assert_eq!(chunk.kept, Kept::default()) };
    let peer = AccountId(vector["peer"].as_u64().unwrap());
    assert_shows(&chunk.kept, &format!("title: {}, peer: {peer:?},", vector["title"]));
    for lost in messages {
        let event = Event::decode_body(bytes(&lost["event"]["hex"]).into()).unwrap();
        assert_eq!(described_event(&event), lost["event"]);
        let edit = rove_protocol::ids::MessageId(lost["edit"].as_u64().unwrap());
        assert_shows(&chunk.kept, &format!("event: {event:?}, edit: {edit:?},"));
        assert_shows(&chunk.kept, &format!("lost_ms: {}, handle: {}", lost["lost_ms"], lost["handle"]));
    }
}

#[test]
fn an_archive_and_its_chunks_match_the_vectors() {
    for vector in vectors("archives") {
        let key = bytes(&vector["key"]).try_into().unwrap();
        let part = Bytes::from(bytes(&vector["ciphertext"]));
        let archive = ArchiveKey { id: 1, key, length: part.len() as u64, summary: HistorySummary::default() };
        let chunks = chunks_of(&archive, std::slice::from_ref(&part)).unwrap();
        let expected = vector["chunks"].as_array().unwrap();
        assert_eq!(chunks.len(), expected.len());

        let mls = OpenMls::new();
        let mut sealer = Sealer::new(Secret(key), 1);
        for (chunk, expected) in chunks.iter().zip(expected) {
            assert_is_chunk(chunk, expected);
            assert!(sealer.add(&mls, chunk).unwrap());
        }
        assert_eq!((sealer.end(&mls).unwrap(), sealer.part()), (archive.length, Some(part)));
    }
}
