//! Checks a new post against the rights of its author, the settings, and the event it refers to.

use bytes::Bytes;
use rove_protocol::extension::Extensions;
use rove_protocol::file::text_of;
use rove_protocol::ids::{AccountId, ConversationId, Seq, WriterId};
use rove_protocol::kinds::{EventRelation, EventSender};
use rove_protocol::limits;
use rove_protocol::message::{Post, Right};
use rove_protocol::registry::{ContentType, ErrorCode, EventKind, PostExtension, Role};

use super::Posts;
use crate::apply_version::{SECOND_RELEASE, WITH_JOURNAL, WITH_READABLE_POSTS};
use crate::command::Actor;
use crate::conversation::encryption::Rosters;
use crate::conversation::erasure::Eraser;
use crate::conversation::rows::Encryption;
use crate::conversation::state::decoded;
use crate::conversation::unread::Unread;
use crate::conversation::{MemberRow, ReadError, content, read};
use crate::store::StateRead;

impl<S: StateRead> Posts<'_, '_, S> {
    /// Returns whether a post would let the text of a message vanish. Only the backend's posts
    /// have derived writers and can do that.
    pub(super) fn loses_evidence(&self, id: ConversationId, writer: WriterId, post: &Post) -> Result<bool, ReadError> {
        Ok(match post.kind.relation() {
            _ if writer.is_derived() => false,
            EventRelation::Item => post.extensions.expires_s().is_some(),
            EventRelation::Replaces => true,
            EventRelation::Erases => match self.tx.find_event(id, post.refers_to)? {
                Some(target) => read::EventPrefix::of(&target.body())?.kind == EventKind::Message,
                None => false,
            },
            EventRelation::Annotates => false,
        })
    }

    /// Returns whether a post takes back a text of its author, which needs no right. A deletion and
    /// an empty reaction keep only their tag, so that they cannot carry a text.
    pub(super) fn takes_back(
        &mut self,
        id: ConversationId,
        author: AccountId,
        post: &mut Post,
        must_be_sealed: bool,
    ) -> Result<bool, ReadError> {
        let is_plain = [ContentType::None, ContentType::Text].contains(&post.content_type) && post.crypto_epoch == 0;
        if !self.tx.has_journal() || !post.kind.retracts(&post.body) || post.extensions.refuse_critical(&[]).is_err() {
            return Ok(false);
        }
        (post.body, post.mentions) = (Bytes::new(), Vec::new().into());
        post.extensions = Extensions::with_tag(post.extensions.tag());
        let target = match self.tx.find_event(id, post.refers_to)? {
            Some(target) if is_plain && !must_be_sealed => target,
            _ => return Ok(false),
        };
        match post.kind.relation() {
            EventRelation::Annotates => Eraser::new(self.tx).has_reacted(id, post.refers_to, author),
            EventRelation::Erases => {
                let target = decoded(&target)?;
                Ok(target.author == author && target.kind.is_deletable() && target.without_text().is_some())
            }
            EventRelation::Item | EventRelation::Replaces => Ok(false),
        }
    }

    /// Returns the reason to reject the writer's next post permanently, or `None`. See also
    /// [`Self::admit`]. `encryption` is given if the post must be sealed.
    pub(super) fn refusal(
        &mut self,
        conversation: ConversationId,
        head: Seq,
        actor: Actor,
        post: &mut Post,
        encryption: Option<Encryption>,
    ) -> Result<Option<ErrorCode>, ReadError> {
        if post.kind == EventKind::Void {
            return Ok(Some(ErrorCode::Cancelled));
        }
        let apply = self.tx.version();
        let member = self
            .tx
            .find_member(conversation, actor.account)?
            .ok_or(ReadError::Inconsistent("a member's row is missing"))?;
        if !member.role.may_post() {
            return Ok(Some(ErrorCode::Forbidden));
        }
        if let Err(code) = content::fit_to_kind(post, encryption.is_some(), apply) {
            return Ok(Some(code));
        }
        let must_be_readable = encryption.is_none() && apply >= WITH_READABLE_POSTS;
        // The author of a reply need not see the root, which `admit` checks.
        let names_root = apply >= SECOND_RELEASE
            && post.kind == EventKind::Message
            && post.extensions.thread() == Some(post.refers_to);
        let refers = if names_root { Refers::ToNothing } else { reference(head, member, post, apply) };
        let role = member.role;
        if let Some(code) = self.admit(conversation, (actor.account, role), post)? {
            return Ok(Some(code));
        }
        if let Some(encryption) = encryption
            && !Rosters::new(self.tx, self.rosters).is_current(conversation, encryption, post)?
        {
            return Ok(Some(ErrorCode::WrongEpoch));
        }
        match refers {
            Refers::ToNothing => Ok(None),
            Refers::Wrongly(code) => Ok(Some(code)),
            Refers::To(seq) => {
                let row = self.tx.event(conversation, seq)?;
                let target = read::EventPrefix::of(&row.body())?;
                // Clients would ignore it, and still show the edit that it erases.
                let hides = must_be_readable && is_edit_without_text(post) && content::text(&decoded(&row)?).is_some();
                let refusal = may_refer(post.kind, target.kind, target.author == actor.account, role).err();
                Ok(refusal.or(hides.then_some(ErrorCode::InvalidArgument)))
            }
        }
    }

    /// Checks a post against the settings, and corrects its extensions, so that readers can trust
    /// them. Returns the reason to reject the post permanently, or `None`.
    fn admit(
        &mut self,
        id: ConversationId,
        (author, role): (AccountId, Role),
        post: &mut Post,
    ) -> Result<Option<ErrorCode>, ReadError> {
        if self.tx.version() < SECOND_RELEASE {
            return Ok(None);
        }
        let keep_s = self.terms.expires_s;
        let has_words = self.tx.has_journal() && post.kind.row().needs_right_for_words(&post.body);
        let row = self.tx.conversation(id)?;
        let is_message = post.kind == EventKind::Message;
        let settings = row.settings();
        let timer_s = if row.is_preserved() { None } else { settings.keep_s() };
        let allows = |right| settings.allows(right, role, row.kind, row.member_count);
        if (post.kind.needs_right_to_post() || (has_words && !row.is_encrypted())) && !allows(Right::Post) {
            return Ok(Some(ErrorCode::Forbidden));
        }
        let asked = std::mem::take(&mut post.extensions);
        let target = if is_message { asked.thread() } else { None };
        let mentions_all = asked.has(PostExtension::Everyone) && allows(Right::MentionAll);
        let everyone = mentions_all && is_message && target.is_none();
        let expiry = match post.kind.relation() {
            _ if !post.kind.expires() => None,
            EventRelation::Item => asked.expires_s().into_iter().chain(timer_s).chain(keep_s).min(),
            EventRelation::Replaces | EventRelation::Erases | EventRelation::Annotates => {
                self.remaining_s(id, post.refers_to)?
            }
        };
        let root = target.map(|seq| Unread::new(self.tx).root_for(id, author, seq)).transpose()?;
        post.extensions =
            asked.with_thread(root.flatten()).with_flag(PostExtension::Everyone, everyone).with_expiry(expiry);
        if post.kind.relation() == EventRelation::Replaces {
            Unread::new(self.tx).admit_edit(id, post, mentions_all)?;
        }
        let is_invalid = root == Some(None) || post.extensions.iter().count() > limits::EXTENSIONS;
        Ok(is_invalid.then_some(ErrorCode::InvalidArgument))
    }

    /// Returns the seconds until the message at `seq` expires. They are rounded up: if an edit
    /// expired first, devices would show the text that it has replaced.
    fn remaining_s(&mut self, id: ConversationId, seq: Seq) -> Result<Option<u64>, ReadError> {
        if !(Seq(1)..=self.tx.conversation(id)?.head).contains(&seq) {
            return Ok(None);
        }
        let at_ms = decoded(&self.tx.event(id, seq)?)?.expires_ms();
        Ok(at_ms.map(|at_ms| at_ms.saturating_sub(self.tx.time_ms()).div_ceil(1_000).max(1)))
    }
}

fn is_edit_without_text(post: &Post) -> bool {
    post.kind.relation() == EventRelation::Replaces
        && text_of(content::shown_type(post.kind, post.content_type, &post.body), &post.body).is_none()
}

/// The reference of a post, as far as it can be checked without reading the target.
enum Refers {
    ToNothing,
    To(Seq),
    Wrongly(ErrorCode),
}

fn reference(head: Seq, member: &MemberRow, post: &Post, apply: u16) -> Refers {
    let must_be_read = match post.kind.row().sender {
        EventSender::Member | EventSender::Author | EventSender::AuthorOrManager => post.kind.belongs_to_message(),
        EventSender::Server if post.kind != EventKind::Commit || apply >= WITH_JOURNAL => {
            return Refers::Wrongly(ErrorCode::InvalidArgument);
        }
        EventSender::Server | EventSender::Unknown => return Refers::Wrongly(ErrorCode::Unsupported),
    };
    match post.refers_to {
        Seq(0) if must_be_read => Refers::Wrongly(ErrorCode::InvalidArgument),
        Seq(0) => Refers::ToNothing,
        // An event that does not exist and one that the member may not see get the same answer.
        seq if seq > head || !member.may_see(seq) => Refers::Wrongly(ErrorCode::InvalidArgument),
        seq if must_be_read => Refers::To(seq),
        _ => Refers::ToNothing,
    }
}

/// Checks that a member may refer to an event of the kind `target`, which may be its `own`.
fn may_refer(kind: EventKind, target: EventKind, own: bool, role: Role) -> Result<(), ErrorCode> {
    let fits = match kind.relation() {
        EventRelation::Item => true,
        EventRelation::Replaces | EventRelation::Annotates => target == EventKind::Message,
        EventRelation::Erases => target.is_deletable(),
    };
    let allowed = match kind.row().sender {
        EventSender::Member => true,
        EventSender::Author => own,
        EventSender::AuthorOrManager => own || role.may_manage(),
        EventSender::Server | EventSender::Unknown => false,
    };
    if !fits {
        return Err(ErrorCode::InvalidArgument);
    }
    if allowed { Ok(()) } else { Err(ErrorCode::Forbidden) }
}
