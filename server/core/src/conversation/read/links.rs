//! Reads what a join link shows of its group.

use rove_protocol::file::GroupPicture;
use rove_protocol::ids::{AccountId, ConversationId, PartitionId, Seq};
use rove_protocol::message::{Body as _, LinkPreview};
use rove_protocol::registry::{ConversationKind, ErrorCode, Setting};

use super::{EventPrefix, conversation, event, file, member};
use crate::conversation::{MemberRow, ReadError, Standing};
use crate::store::StateRead;

/// The preview without the bytes of its picture, and the picture. A refusal is that of `Join`.
type Found = Result<(LinkPreview, Option<GroupPicture>), ErrorCode>;

/// Describes a group for an account that has its link.
pub fn link_preview(
    store: &impl StateRead,
    (partition, id): (PartitionId, ConversationId),
    account: AccountId,
    secret: [u8; 16],
    now_ms: u64,
) -> Result<Found, ReadError> {
    let row = conversation(store, partition, id)?.filter(|row| row.kind != ConversationKind::Direct);
    let Some(row) = row else { return Ok(Err(ErrorCode::NotFound)) };
    let own = member(store, partition, id, account)?;
    let is_member = own.as_ref().is_some_and(MemberRow::is_member);
    let approval = match (row.link_with(secret), &own) {
        _ if is_member => false,
        (Some(link), _) if link.is_usable(now_ms) => {
            let author = member(store, partition, id, row.link_author)?;
            row.link_needs_admin(&link, author.as_ref()) || needs_admin(store, (partition, id), account, own.as_ref())?
        }
        // `Join` succeeds for this account too, and tells it only the title.
        (_, Some(own)) if own.standing == Standing::Asked => {
            let mut preview = LinkPreview::default();
            (preview.title, preview.approval) = (row.title_for(own), true);
            return Ok(Ok((preview, None)));
        }
        (Some(_), _) => return Ok(Err(ErrorCode::Forbidden)),
        (None, _) => return Ok(Err(ErrorCode::NotFound)),
    };
    let mut picture =
        row.settings().get(Setting::Picture).and_then(|value| GroupPicture::decode_body(value.clone()).ok());
    // Earlier apply versions have stored the setting without a check, so it may name any file.
    if let Some(named) = picture
        && !file(store, partition, id, named.file.sha256)?.is_some_and(|file| file.is_picture)
    {
        picture = None;
    }
    let shares_history = row.shares_history();
    let member_count = row.member_count;
    let mut preview = LinkPreview::default();
    (preview.title, preview.member_count, preview.shares_history) = (row.title, member_count, shares_history);
    (preview.is_member, preview.approval) = (is_member, approval);
    Ok(Ok((preview, picture)))
}

fn needs_admin(
    store: &impl StateRead,
    (partition, id): (PartitionId, ConversationId),
    account: AccountId,
    own: Option<&MemberRow>,
) -> Result<bool, ReadError> {
    let Some(own) = own else { return Ok(false) };
    let departure = event(store, partition, id, own.left.unwrap_or(Seq(0)))?;
    let author = departure.map(|event| EventPrefix::of(&event.body)).transpose()?.map(|event| event.author);
    Ok(own.needs_admin(author == Some(account)))
}
