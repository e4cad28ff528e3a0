//! Writes the lasting vault, and never replaces its archive with less.

use bytes::Bytes;
use rove_protocol::ids::Seq;
use rove_protocol::limits;
use rove_protocol::message::Vault;
use rove_protocol::registry::ErrorCode;
use rove_protocol::wire::Wire as _;

use super::lasting;
use super::steps::TRIES;
use super::{Turn, not_found};
use crate::api::key_changes::note;
use crate::api::{Api, Shell};
use crate::archive::{
    ArchiveKey, Code, Contents, Envelope, HistoryStep, HistorySummary, Inventory, Opener, RenewalKey, Span, Tally,
};
use crate::client::Client;
use crate::encryption::RecoveryNews;
use crate::error::Error;
use crate::risk::Risk;

const UNKNOWN: &str = "this device does not know the history code: enter the code here once, or create a new one";
const FULLER: &str = "the history code opens messages that this device lacks, so its copy stays as it is: enter the \
    code here once, or give those messages up and create a new code";
const DELETES: &str = "The present history code may open messages that this device lacks. They are lost, unless \
    another device has them. To keep them, first enter that code on this device.";

impl<S: Shell> Api<S> {
    /// Returns the lasting vault, and the key for its renewal if this device has it.
    pub(super) async fn recovery(&self) -> Result<Option<(Vault, Option<RenewalKey>)>, Error> {
        let known = self.0.look(Client::known_vaults).recovery;
        if let Some(key) = known
            && let Some(vault) = self.vault(Some(key.envelope.id)).await?
        {
            return Ok(Some((vault, Some(key))));
        }
        let other = self.vault(None).await?;
        // Otherwise this device has changed the code meanwhile.
        if self.0.look(Client::known_vaults).recovery == known {
            note(self, RecoveryNews::Seen { exists: other.is_some(), is_lost: known.is_some() }).await?;
        }
        if known.is_some() {
            // A replaced code may have leaked. It gets no renewal if a restore brings it back.
            self.keep(|vaults| vaults.recovery = vaults.recovery.filter(|key| Some(*key) != known)).await?;
        }
        Ok(other.map(|vault| (vault, None)))
    }

    pub(super) async fn renewable(&self) -> Result<(Vault, RenewalKey), Error> {
        let (vault, key) = self.recovery().await?.ok_or_else(|| not_found("this account has no history code"))?;
        Ok((vault, key.ok_or_else(|| Error::lacks_key(UNKNOWN))?))
    }

    pub(super) async fn renew_archive(&self) -> Result<(HistorySummary, bool), Error> {
        self.renewable().await?;
        self.write_recovery(None).await
    }

    pub(super) async fn renew_if_due(&self) -> Result<(), Error> {
        let known = self.0.look(Client::known_vaults);
        let has_news = |core: &Client| core.conversations().any(|it| it.is_encrypted() && !it.row.held.is_up_to_date());
        if known.recovery.is_none() || (known.renewed_at == self.cursors() && !self.0.look(has_news)) {
            return Ok(());
        }
        let (vault, key) = self.renewable().await?;
        let inventory = self.inventory(&vault, &key);
        if self.0.look(|core| known.is_due(&vault, inventory.as_ref(), core.server_time_ms(), core.wall_ms())) {
            self.write_recovery(None).await?;
        }
        Ok(())
    }

    /// Fails unless this device is known to have all of the present archive, or the call accepts
    /// its loss.
    pub(super) async fn check_archive_loss(&self, accept: Option<Risk>) -> Result<(), Error> {
        if accept == Some(Risk::HistoryLoss) {
            return Ok(());
        }
        let Some((vault, key)) = self.recovery().await? else { return Ok(()) };
        if self.0.look(Client::known_vaults).imported == vault.archive {
            return Ok(());
        }
        if let Some(inventory) = key.and_then(|key| self.inventory(&vault, &key)) {
            let turn = self.turn(HistoryStep::Reading).await?;
            self.read_to_confirmed_ends(&turn).await?;
            if self.has_all(&inventory).await? {
                return Ok(());
            }
        }
        Err(Risk::HistoryLoss.error(DELETES))
    }

    pub(super) async fn create_recovery(&self, accept: Option<Risk>) -> Result<String, Error> {
        self.shared()?;
        self.check_archive_loss(accept).await?;
        let code = Code::new(self.0.random(), false);
        let key = self.with_mls(|mls| Ok(code.key(mls)?))?;
        let renewal = self.with_mls(|mls| Ok(key.renewal(mls, false)?))?;
        self.write_recovery(Some(renewal)).await?;
        note(self, RecoveryNews::Changed { exists: true }).await?;
        Ok(code.to_string())
    }

    /// Writes the vault of a `new` code, or else renews the present one. Also returns whether the
    /// archive leaves out disappearing messages.
    pub(super) async fn write_recovery(&self, new: Option<RenewalKey>) -> Result<(HistorySummary, bool), Error> {
        self.shared()?;
        let turn = self.turn(HistoryStep::Reading).await?;
        let (key, (archive, tally), renewed_at) = if let Some(new) = new {
            self.read_to_confirmed_ends(&turn).await?;
            let renewed_at = self.cursors();
            (new, self.write_archive(&turn, true).await?, renewed_at)
        } else {
            self.write_no_less(&turn).await?
        };
        let shared = self.shared()?;
        let known = self.0.look(Client::known_vaults);
        // A reset meanwhile has removed the key, and its code must not get the new identity.
        if new.is_none() && known.recovery != Some(key) {
            return Err(Error::lacks_key(UNKNOWN));
        }
        let recovery = if new.is_some() { None } else { known.simple };
        let contents = Contents { shared, recovery, archive: Some(archive), renewal: Some(key) };
        let wall_ms = self.0.look(Client::wall_ms);
        let has_disappearing = tally.has_disappearing;
        let sealed = self.seal_lasting(&contents, &key, tally.into_inventory(wall_ms))?;
        self.put_vault(key.envelope.id, true, new.is_none(), Some(archive), sealed).await?;
        self.keep(|vaults| {
            if let Some(new) = new {
                vaults.recovery = Some(new);
                vaults.simple = None;
            }
            vaults.renewed_at = renewed_at;
            vaults.tended_ms = wall_ms;
            vaults.imported = archive.id;
            vaults.whole = (archive.summary.is_complete && !has_disappearing).then_some(archive.id);
        })
        .await?;
        Ok((archive.summary, has_disappearing))
    }

    /// Seals the lasting vault. Its form follows from the keys of the device, and never from the
    /// vault that the server shows.
    fn seal_lasting(&self, contents: &Contents, key: &RenewalKey, inventory: Inventory) -> Result<Bytes, Error> {
        let account = self.vault_owner();
        if let Some(simple) = &contents.recovery {
            let nonce = self.random_bytes();
            return self.with_mls(|mls| Ok(contents.seal_with_inventory(mls, simple, account, nonce, &inventory)?));
        }
        let inner =
            self.with_mls(|mls| Ok(contents.seal_to(mls, &key.public, account, inventory.to_bytes().len())?))?;
        self.seal_envelope(&key.envelope, &Envelope::Lasting(inner, inventory))
    }

    /// Uploads an archive that may replace the present one. Also returns the sum of the cursors.
    async fn write_no_less(&self, turn: &Turn<'_, S>) -> Result<(RenewalKey, (ArchiveKey, Tally), u64), Error> {
        for _ in 0..TRIES {
            // The logs are read after the vault, so they reach at least as far as its archive.
            let (vault, key) = self.renewable().await?;
            self.read_to_confirmed_ends(turn).await?;
            let inventory = self.inventory(&vault, &key);
            let renewed_at = self.cursors();
            // If this device wrote or imported the archive, it has deleted the missing messages.
            let is_known = self.0.look(Client::known_vaults).imported == vault.archive;
            if let Some(inventory) = &inventory
                && !is_known
                && !self.has_all(inventory).await?
            {
                return self.leave_fuller(&vault).await;
            }
            let (archive, tally) = self.write_archive(turn, true).await?;
            if self.renewable().await?.0.archive != vault.archive {
                continue;
            }
            if inventory.is_none() && self.seems_less(&vault, &archive, &tally).await? {
                if !self.has_old_archive(turn, &vault, &key).await? {
                    return self.leave_fuller(&vault).await;
                }
                if self.renewable().await?.0.archive != vault.archive {
                    continue;
                }
            }
            return Ok((key, (archive, tally), renewed_at));
        }
        Err(Error::refused(ErrorCode::Busy, "another device is saving the history; try again"))
    }

    /// Returns `None` if version 0.1.0 has written the vault, or if this device cannot open it.
    fn inventory(&self, vault: &Vault, key: &RenewalKey) -> Option<Inventory> {
        if let Some(Envelope::Lasting(_, inventory)) = self.open_envelope(&key.envelope, &vault.sealed) {
            return Some(inventory);
        }
        let simple = self.0.look(Client::known_vaults).simple_key(key)?;
        self.0.look(|core| Contents::open_inventory(core.mls()?, &simple, core.account().account, &vault.sealed))
    }

    /// Reads an archive of version 0.1.0, and returns whether this device has all its messages.
    /// Without the vault's key, it returns false. It imports nothing, because a revoked device
    /// could have forged the archive.
    async fn has_old_archive(&self, turn: &Turn<'_, S>, vault: &Vault, key: &RenewalKey) -> Result<bool, Error> {
        let Some(simple) = self.0.look(Client::known_vaults).simple_key(key) else { return Ok(false) };
        let account = self.vault_owner();
        let contents = self.with_mls(|mls| Contents::open(mls, &simple, account, &vault.sealed));
        let Ok(Contents { archive: Some(archive), .. }) = contents else { return Ok(false) };
        let mut opener = Opener::new(&archive);
        let mut tally = Tally::default();
        let mut index = 0;
        while opener.needs_parts() {
            turn.report(HistoryStep::Receiving, u64::from(index) * limits::ARCHIVE_PART as u64, archive.length);
            let part = self.archive_part(vault.archive, index).await?;
            self.with_mls(|mls| opener.add(mls, &part))?;
            index += 1;
            while let Some(chunk) = opener.chunk()? {
                tally.add(&chunk);
            }
        }
        self.has_all(&tally.into_inventory(0)).await
    }

    async fn has_all(&self, inventory: &Inventory) -> Result<bool, Error> {
        for span in &inventory.spans.0 {
            if !self.has_span(span).await? {
                return Ok(false);
            }
        }
        Ok(true)
    }

    async fn has_span(&self, span: &Span) -> Result<bool, Error> {
        let Some(held) = self.held(span.conversation).filter(|held| held.floor < span.from) else { return Ok(false) };
        let mut tally = Tally::default();
        let mut to = span.to.min(held.cursor);
        let floor = Seq(span.from.0 - 1);
        tally.has_gaps = held.cursor < span.to;
        let lost = lasting::lost(self, span.conversation).await?;
        tally.count_lost(span, lost.iter().map(|one| &one.event));
        while to > floor {
            let chunk = self.chunk_before(span.conversation, floor, to).await?;
            tally.add(&chunk);
            to = Seq(chunk.from.0 - 1);
        }
        Ok(tally.covers(span))
    }

    /// Compares a new archive with one that has no inventory. Deletions shorten an archive too, so
    /// the length counts only if the device may lack something.
    async fn seems_less(&self, vault: &Vault, new: &ArchiveKey, tally: &Tally) -> Result<bool, Error> {
        let known = self.0.look(Client::known_vaults);
        // A closed post is as long as a short text, so the length does not show it. The exception
        // is a device that has written archives itself with version 0.1.0, and nothing since.
        let may_be_own = known.imported == 0 && known.renewed_at > 0;
        if tally.has_closed && known.imported != vault.archive && !may_be_own {
            return Ok(true);
        }
        let has_all = (!tally.has_gaps || known.imported == vault.archive) && self.cursors() >= known.renewed_at.max(1);
        if has_all || !new.summary.is_complete {
            return Ok(false);
        }
        let Some(last) = vault.parts.checked_sub(1) else { return Ok(false) };
        let rest = self.archive_part(vault.archive, last).await?.len() as u64;
        Ok(new.length < u64::from(last) * limits::ARCHIVE_PART as u64 + rest)
    }

    /// Notes that the archive has more than this device, and fails.
    async fn leave_fuller<T>(&self, vault: &Vault) -> Result<T, Error> {
        let wall_ms = self.0.look(Client::wall_ms);
        self.keep(|vaults| (vaults.fuller, vaults.tended_ms) = (Some(vault.archive), wall_ms)).await?;
        Err(Error::lacks_key(FULLER))
    }
}
