//! Merges the preferences of a conversation between the devices of an account.
//!
//! A preference that was set offline is sent after `InboxSynced`. If an inbox entry shows that
//! another device has changed it in the meantime, the other device's value stays: the last writer
//! wins.

use bytes::Bytes;
use rove_protocol::error::DecodeError;
use rove_protocol::ids::Seq;
use rove_protocol::message::{Field, Notify, Preferences};
use rove_protocol::registry;
use rove_protocol::wire::{Reader, Wire};

#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Preference<T = Notify> {
    /// The server's value, from the last inbox entry or answer.
    known: T,
    /// The value set on this device that the server has not acknowledged.
    wanted: Option<T>,
    /// The last value that was sent and is unanswered. The server may have stored it.
    sent: Option<T>,
    /// Whether `sent` was sent in this session. Not stored.
    in_flight: bool,
}

impl<T: Wire + Clone + Default + PartialEq> Preference<T> {
    pub fn current(&self) -> &T {
        self.wanted.as_ref().unwrap_or(&self.known)
    }

    pub fn is_unsent(&self) -> bool {
        self.wanted.is_some()
    }

    /// Sets the preference on this device. Returns whether this changes anything.
    pub fn set(&mut self, value: T) -> bool {
        if *self.current() == value {
            return false;
        }
        // The server may have an earlier value of this device. Then the old one has to be sent
        // again.
        self.wanted = (self.sent.is_some() || value != self.known).then_some(value);
        true
    }

    /// Returns the value to send now, and marks it as sent.
    pub fn send(&mut self) -> Option<T> {
        if self.in_flight {
            return None;
        }
        let wanted = self.wanted.clone()?;
        self.sent = Some(wanted.clone());
        self.in_flight = true;
        Some(wanted)
    }

    /// Handles the answer: the server has accepted the value, or refused it permanently.
    pub fn answered(&mut self, taken: bool) {
        if !std::mem::take(&mut self.in_flight) {
            // The request had only other preferences.
            return;
        }
        let sent = self.sent.take();
        if self.wanted == sent {
            self.wanted = None;
        }
        if let (true, Some(sent)) = (taken, sent) {
            self.known = sent;
        }
    }

    /// Handles a missing answer: the value has to be sent again.
    pub fn unanswered(&mut self) {
        self.in_flight = false;
    }

    /// Handles the value in an inbox entry. Returns whether it is new.
    pub fn received(&mut self, received: T) -> bool {
        if received == self.known {
            return false;
        }
        let ours = self.in_flight || self.sent.as_ref() == Some(&received);
        if !ours || self.wanted.as_ref() == Some(&received) {
            // Another device has changed the preference, or the server already has the value.
            self.wanted = None;
            if !self.in_flight {
                self.sent = None;
            }
        }
        self.known = received;
        true
    }

    /// Returns the field to send now, and marks it as sent. The default has an empty value.
    pub fn send_field(&mut self, id: registry::Preference) -> Option<Field> {
        let value = self.send()?;
        Some(Field { id: id.0, value: if value == T::default() { Bytes::new() } else { value.to_bytes() } })
    }
}

/// The encoding in the store.
impl<T: Wire> Wire for Preference<T> {
    fn put(&self, out: &mut Vec<u8>) {
        self.known.put(out);
        self.wanted.put(out);
        self.sent.put(out);
    }

    fn take(reader: &mut Reader) -> Result<Self, DecodeError> {
        Ok(Self {
            known: Wire::take(reader)?,
            wanted: Wire::take(reader)?,
            sent: Wire::take(reader)?,
            in_flight: false,
        })
    }
}

/// A mark that a user puts on a conversation. Other members do not see it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Flag {
    /// Hides the conversation from the normal lists, until a newer message notifies.
    Archived,
    /// Puts the conversation at the top of all lists.
    Favourite,
    /// Shows the conversation as unread, until the user reads it again.
    MarkedUnread,
}

/// The ids on the wire, in the order of [`Flag`].
const FLAG_IDS: [registry::Preference; 3] =
    [registry::Preference::Archived, registry::Preference::Favourite, registry::Preference::MarkedUnread];

/// The flags of a conversation. Each is a [`Preference`] of its own, and 0 means "not set".
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Flags([Preference<u64>; 3]);

impl Flags {
    pub fn has(&self, flag: Flag) -> bool {
        *self.0[flag as usize].current() > 0
    }

    /// Returns the head of the log at the time when the conversation was archived.
    pub fn archived_at(&self) -> Option<Seq> {
        self.has(Flag::Archived).then(|| Seq(*self.0[Flag::Archived as usize].current()))
    }

    pub fn is_unsent(&self) -> bool {
        self.0.iter().any(Preference::is_unsent)
    }

    pub fn set(&mut self, flag: Flag, value: u64) -> bool {
        self.0[flag as usize].set(value)
    }

    pub fn send_fields(&mut self) -> impl Iterator<Item = Field> {
        self.0.iter_mut().zip(FLAG_IDS).filter_map(|(flag, id)| flag.send_field(id))
    }

    pub fn answered(&mut self, taken: bool) {
        self.0.iter_mut().for_each(|flag| flag.answered(taken));
    }

    pub fn unanswered(&mut self) {
        self.0.iter_mut().for_each(Preference::unanswered);
    }

    pub fn received(&mut self, all: Option<&Preferences>) {
        for (flag, id) in self.0.iter_mut().zip(FLAG_IDS) {
            let field = all.and_then(|all| all.preferences.iter().find(|field| field.id == id.0));
            flag.received(field.and_then(|field| u64::from_bytes(&field.value)).unwrap_or(0));
        }
    }
}

/// The encoding in the store.
impl Wire for Flags {
    fn put(&self, out: &mut Vec<u8>) {
        self.0.iter().for_each(|flag| flag.put(out));
    }

    fn take(reader: &mut Reader) -> Result<Self, DecodeError> {
        Ok(Self([Wire::take(reader)?, Wire::take(reader)?, Wire::take(reader)?]))
    }
}

#[cfg(test)]
mod tests {
    use rove_protocol::registry::NotifyLevel;

    use super::*;

    fn level(level: NotifyLevel) -> Notify {
        Notify { level, until_ms: 0 }
    }

    fn muted() -> Notify {
        level(NotifyLevel::Muted)
    }

    fn mentions() -> Notify {
        level(NotifyLevel::Mentions)
    }

    fn stored(preference: &Preference) -> Preference {
        Preference::from_bytes(&preference.to_bytes()).unwrap()
    }

    #[test]
    fn an_offline_change_is_sent_until_it_is_accepted() {
        let mut preference = Preference::default();
        assert!(preference.set(muted()) && !preference.set(muted()));
        let mut preference = stored(&preference);
        assert!(!preference.received(Notify::default()), "no other device has changed it");
        assert_eq!(preference.send(), Some(muted()));
        assert_eq!(preference.send(), None, "one request at a time");
        preference.unanswered();
        assert_eq!(preference.send(), Some(muted()));
        preference.answered(true);
        assert!(!preference.is_unsent() && preference.send().is_none());
        assert_eq!(*preference.current(), muted());
    }

    #[test]
    fn a_change_by_another_device_wins_over_an_offline_change() {
        let mut preference = Preference::default();
        preference.set(muted());
        assert!(preference.received(mentions()));
        assert_eq!((preference.send(), preference.current()), (None, &mentions()));
    }

    #[test]
    fn own_settings_sent_before_a_disconnect_are_recognized() {
        let mut preference = Preference::default();
        preference.set(muted());
        preference.send();
        preference.set(mentions());
        let mut preference = stored(&preference);
        preference.received(muted());
        assert_eq!(preference.send(), Some(mentions()));
        preference.answered(true);
        assert_eq!(*preference.current(), mentions());
    }

    #[test]
    fn a_change_during_a_request_is_sent_after_it() {
        let mut preference = Preference::default();
        preference.set(muted());
        preference.send();
        preference.set(Notify::default());
        preference.received(muted());
        preference.answered(true);
        assert_eq!(preference.send(), Some(Notify::default()));
        preference.answered(true);
        assert_eq!((preference.current(), preference.is_unsent()), (&Notify::default(), false));
    }

    #[test]
    fn a_permanently_refused_change_is_reverted() {
        let mut preference = Preference::default();
        preference.set(muted());
        preference.send();
        preference.answered(false);
        assert_eq!((preference.current(), preference.is_unsent()), (&Notify::default(), false));
    }

    #[test]
    fn invalid_bytes_are_rejected() {
        for bytes in [&b""[..], b"\xff", b"\x03\x00\x02"] {
            assert_eq!(Preference::<Notify>::from_bytes(&Bytes::copy_from_slice(bytes)), None);
        }
    }
}
