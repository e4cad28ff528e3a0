//! Reads the fields of a stored event in place, without a copy or an allocation.

use rove_protocol::ids::{AccountId, MessageId, Seq, WriterId};
use rove_protocol::registry::{ContentType, EventKind};
use rove_protocol::wire::varint_prefix;

use super::Position;
use crate::conversation::ReadError;
use crate::conversation::rows::event::EventRow;

pub(super) struct RawEvent<'a> {
    pub(super) seq: Seq,
    pub(super) position: Position,
    pub(super) kind: EventKind,
    pub(super) author: AccountId,
    pub(super) refers_to: Seq,
    pub(super) content_type: ContentType,
    pub(super) body: &'a [u8],
    /// The whole body of the `Event` frame.
    pub(super) encoded: &'a [u8],
    /// True if the first apply version has written the row.
    pub(super) is_first_version: bool,
}

struct Fields<'a>(&'a [u8]);

impl<'a> Fields<'a> {
    fn number(&mut self) -> Option<u64> {
        let (value, used) = varint_prefix(self.0).ok()??;
        self.take(used).map(|_| value)
    }

    fn take(&mut self, length: usize) -> Option<&'a [u8]> {
        let (taken, rest) = self.0.split_at_checked(length)?;
        self.0 = rest;
        Some(taken)
    }

    fn bytes(&mut self) -> Option<&'a [u8]> {
        let length = usize::try_from(self.number()?).ok()?;
        self.take(length)
    }
}

impl<'a> RawEvent<'a> {
    pub(super) fn of(row: &'a [u8]) -> Result<Self, ReadError> {
        let (start, messages) = EventRow::header(row)?;
        Self::read(&row[start..], messages.is_none()).ok_or(ReadError::Inconsistent("an event does not decode"))
    }

    fn read(encoded: &'a [u8], is_first_version: bool) -> Option<Self> {
        let mut fields = Fields(encoded);
        let seq = Seq(fields.number()?);
        let id = MessageId(fields.number()?);
        let time_ms = fields.number()?;
        let kind = EventKind(fields.number()?.try_into().ok()?);
        let author = AccountId(fields.number()?);
        let _device = fields.number()?;
        let _writer = fields.take(size_of::<WriterId>())?;
        let _post_no = fields.number()?;
        let refers_to = Seq(fields.number()?);
        let content_type = ContentType(fields.number()?.try_into().ok()?);
        let _crypto_epoch = fields.number()?;
        let mentions = fields.number()?;
        for _ in 0..mentions {
            fields.bytes()?;
        }
        let position = (time_ms, id);
        let body = fields.bytes()?;
        Some(Self { seq, position, kind, author, refers_to, content_type, body, encoded, is_first_version })
    }
}
