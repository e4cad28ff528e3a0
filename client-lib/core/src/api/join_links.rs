//! What a join link shows before the account joins.

use bytes::Bytes;
use rove_protocol::message::PreviewLink;

use super::{Api, Shell};
use crate::conversation::join::{GroupLink, GroupPreview};
use crate::conversation::settings::History;
use crate::error::Error;
use crate::files::{Format, PREVIEW_PIXELS, check_picture};

impl<S: Shell> Api<S> {
    /// Describes the group of a link. `nodes` are the names of the own server, for the error about
    /// a link to another one.
    pub async fn preview_link(&self, link: &GroupLink, nodes: &[String]) -> Result<GroupPreview, Error> {
        let GroupLink { conversation, secret, .. } = *link;
        let mut jpeg = Vec::new();
        let mut picture_id = None;
        loop {
            let ask = PreviewLink::new(conversation, secret, u32::try_from(jpeg.len()).unwrap_or(u32::MAX));
            let answer = self.request(&ask).await;
            let part = answer.map_err(|error| link.explain(error, nodes))?;
            let is_same = *picture_id.get_or_insert(part.picture_id) == part.picture_id;
            jpeg.extend_from_slice(&part.picture);
            let size = part.picture_size as usize;
            if is_same && jpeg.len() < size && !part.picture.is_empty() {
                continue;
            }
            // Any admin chooses the bytes.
            let is_safe =
                is_same && jpeg.len() == size && matches!(check_picture(&jpeg, PREVIEW_PIXELS), Ok((Format::Jpeg, ..)));
            return Ok(GroupPreview {
                conversation,
                title: part.title,
                member_count: part.member_count,
                picture: is_safe.then(|| Bytes::from(jpeg)),
                is_member: part.is_member,
                approval: part.approval,
                history: if part.shares_history { History::All } else { History::Joined },
            });
        }
    }
}
