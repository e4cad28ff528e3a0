//! Measures the largest group through the trait `Mls`, without a server or a store.
//!
//! One device creates the group, so most inner nodes of its tree are blank. Commits are largest
//! then: they encrypt a secret for almost every leaf.

use std::time::Instant;

use rove_benches::{Report, median, milliseconds, sample};
use rove_mls::OpenMls;
use rove_mls::api::{Claimed, Mls, MlsError, Secret, Signer};
use rove_protocol::ids::{AccountId, ConversationId, DeviceId};
use rove_protocol::limits;

const ID: ConversationId = ConversationId([1; 16]);
/// Messages whose median counts.
const MESSAGES: u64 = 21;

fn signer(device: u64) -> Signer {
    let secret = |kind: u8, number: u64| {
        let mut bytes = [kind; 32];
        bytes[..8].copy_from_slice(&number.to_be_bytes());
        Secret(bytes)
    };
    let account = (device - 1) / limits::LEAVES as u64 + 1;
    Signer {
        account: AccountId(account),
        device: DeviceId(device),
        identity: secret(1, account),
        leaf: secret(2, device),
    }
}

fn claim(mls: &mut OpenMls, device: u64) -> Result<Claimed, MlsError> {
    let me = signer(device);
    let package = mls.make_packages(&me, device, 0)?.last_resort;
    Ok(Claimed { account: me.account, device: me.device, identity: None, package })
}

/// Returns the result of an operation, its milliseconds, and the bytes that a store would write.
fn timed<T>(
    mls: &mut OpenMls,
    work: impl FnOnce(&mut OpenMls) -> Result<T, MlsError>,
) -> Result<(T, f64, usize), MlsError> {
    let started = Instant::now();
    let result = work(mls)?;
    let written = mls
        .take_changes()
        .iter()
        .map(|(key, value)| key.len() + value.as_ref().map_or(0, rove_client::Bytes::len))
        .sum();
    Ok((result, milliseconds(started.elapsed()), written))
}

pub(super) fn measure(mut report: Report, leaves: u16) -> Result<Report, MlsError> {
    let me = signer(1);
    let last = u64::from(leaves);
    let mut writer = OpenMls::new();
    let mut reader = OpenMls::new();
    let mut others = OpenMls::new();
    let mut claims = vec![claim(&mut reader, 2)?];
    for device in 3..=last {
        claims.push(claim(&mut others, device)?);
    }
    reader.take_changes();
    let (created, create_ms, _) = timed(&mut writer, |mls| {
        let proposal = mls.restart(ID, &me, 0, &claims)?;
        mls.merge(ID).map(|()| proposal)
    })?;
    if created.added.len() != claims.len() {
        return Err(MlsError("a key package was skipped".to_owned()));
    }
    let ((), join_ms, state) = timed(&mut reader, |mls| mls.join(ID, me.account, Some(0), &created.welcome))?;
    let removed = [writer.public_key(&signer(last).leaf)];
    let (removal, commit_ms, _) = timed(&mut writer, |mls| {
        let proposal = mls.commit(ID, &me, &removed, &[])?;
        mls.merge(ID).map(|()| proposal)
    })?;
    let (_, follow_ms, _) = timed(&mut reader, |mls| mls.follow(ID, me.account, &removal.commit))?;
    let mut seal_ms = Vec::new();
    let mut open_ms = Vec::new();
    let mut sizes = (0, 0);
    for text in (0..MESSAGES).map(sample::numbered) {
        let (sealed, sealing, _) = timed(&mut writer, |mls| mls.seal(ID, &me, text.as_bytes()))?;
        let (opened, opening, written) = timed(&mut reader, |mls| mls.open(ID, me.account, &sealed))?;
        if opened != text {
            return Err(MlsError("a message has changed".to_owned()));
        }
        seal_ms.push(sealing);
        open_ms.push(opening);
        sizes = (sealed.len(), written);
    }
    let kilobytes = |bytes: usize| bytes as f64 / 1e3;
    for (name, key, value) in [
        ("create, ms", "create_ms", create_ms),
        ("join, ms", "join_ms", join_ms),
        ("commit a removal, ms", "commit_ms", commit_ms),
        ("follow it, ms", "follow_ms", follow_ms),
        ("seal, ms", "seal_ms", median(seal_ms)),
        ("open, ms", "open_ms", median(open_ms)),
        ("Welcome, kB", "welcome_kb", kilobytes(created.welcome.len())),
        ("commit, kB", "commit_kb", kilobytes(removal.commit.len())),
        ("state of a member, kB", "state_kb", kilobytes(state)),
        ("message of 200 bytes, kB", "message_kb", kilobytes(sizes.0)),
        ("keys stored for it, kB", "stored_kb", kilobytes(sizes.1)),
    ] {
        report = report.number(format!("{leaves} leaves: {name}"), &format!("tree_{key}"), value);
    }
    Ok(report)
}
