//! Carries out actions on the messages, members and settings of the open conversation.

use futures::FutureExt as _;
use rove_client::ids::{ConversationId, Seq};
use rove_client::registry::{ErrorCode, Role};
use rove_client::{
    AccountInfo, Cancel, Client, Conversation, Error, ItemId, LinkOptions, LocalId, Outcome, PostHandle, Risk,
    SettingChange,
};

use super::groups::Offer;
use super::jumps::Loaded;
use super::{App, Done};
use crate::consent::Decision;
use crate::ui::command::NewLink;
use crate::ui::state::{Action, MessageAction, NOT_OPEN, Overlay, Picker};
use crate::ui::view;
use crate::{explain, users};

/// Returns the result of an action in a conversation, or the question if it needs consent.
fn decided(id: Option<ConversationId>, action: Action, result: Result<String, Error>) -> Done {
    match (id, result) {
        (Some(id), Err(Error::NeedsConsent { harm, .. })) => {
            Done::Offered(Ok(Offer::Page(Picker::disclosure(id, action, &harm))))
        }
        (_, result) => Done::Decided(result),
    }
}

impl App {
    /// Repeats an action with the user's consent, unless another conversation is open by now.
    pub(super) async fn disclose(&mut self, id: ConversationId, action: Action) -> Result<(), Error> {
        let accept = Some(Risk::Disclosure);
        match action {
            _ if !self.is_open(id) => self.state.notice = Some("nothing was sent: this is another chat".to_owned()),
            Action::Message(seq, action) => {
                let result = self.act_on_message(seq, action, accept).await;
                self.acted(result)?;
            }
            Action::Decide(decision) => self.carry_out_decision(decision, accept),
            _ => {}
        }
        Ok(())
    }

    pub(super) fn carry_out_decision(&mut self, decision: Decision, accept: Option<Risk>) {
        self.state.notice = Some("waiting for the server".to_owned());
        let client = self.client.accepting(accept);
        let open = self.open.as_ref().map(|open| open.conversation.clone());
        self.jobs.spawn(async move {
            let result = decision.clone().carry_out(&client, open.as_ref()).await;
            decided(open.map(|open| open.id()), Action::Decide(decision), result)
        });
    }

    pub(super) async fn act_on_message(
        &mut self,
        seq: Seq,
        action: MessageAction,
        accept: Option<Risk>,
    ) -> Result<(), Error> {
        let Some(open) = &self.open else { return Ok(()) };
        let conversation = open.conversation.clone();
        let id = Some(conversation.id());
        let again = Action::Message(seq, action.clone());
        match action {
            MessageAction::Pin(true) => {
                self.confirm("pinned; /pins lists all", |open| async move { open.pin(seq).await });
            }
            MessageAction::Pin(false) => self.confirm("unpinned", |open| async move { open.unpin(seq).await }),
            MessageAction::Save => {
                self.request(|open| async move {
                    let save = async {
                        let notes = open.client().open_conversation(open.client().notes().await?).await?;
                        notes.accepting(accept).forward_files(&open, seq).await
                    };
                    decided(id, again, save.await.map(|_| "saved in your /notes".to_owned()))
                });
            }
            MessageAction::ShowReaders => self.load(|open| async move { readers(&open, seq).await.map(Loaded::Page) }),
            MessageAction::Delete => self.watch(
                &conversation,
                conversation.delete(seq).await?,
                rejected("deletion", Conversation::explain_refusal),
            ),
            MessageAction::React(reactions) => {
                for reaction in reactions {
                    self.watch(
                        &conversation,
                        conversation.react(seq, &reaction).await?,
                        rejected("reaction", explain::refused_reaction),
                    );
                }
            }
            MessageAction::Forward(to) => {
                let target = self.client.open_conversation(to).await?.accepting(accept);
                let done = match target.forward_files(&conversation, seq).await {
                    // The timeline of that conversation shows the result.
                    Ok(_) => Done::Made(self.visit, Ok(to)),
                    Err(error @ Error::NeedsConsent { .. }) => decided(id, again, Err(error)),
                    Err(error) => return Err(error),
                };
                self.jobs.spawn(std::future::ready(done));
            }
            MessageAction::Report(reason) => {
                let item = open.shown.items.iter().find(|item| item.seq == Some(seq));
                let author = item.ok_or_else(|| Error::NotFound("the message".to_owned()))?.author;
                let report = async move {
                    let client = conversation.client();
                    let handle = Some(client.account_info(author).await?.handle);
                    let report = Decision::Report { handle, reason, comment: String::new(), seqs: vec![seq] };
                    report.carry_out(&client.accepting(accept), Some(&conversation)).await
                };
                self.request(|_| async move { decided(id, again, report.await) });
            }
        }
        Ok(())
    }

    /// Tells the user if the server rejects a post that the timeline does not show.
    fn watch(
        &mut self,
        conversation: &Conversation,
        post: PostHandle,
        rejected: impl FnOnce(&Conversation, ErrorCode) -> Done + Send + 'static,
    ) {
        let conversation = conversation.clone();
        self.jobs.spawn(async move {
            let item = post.item();
            match post.outcome().await {
                Ok(Outcome::Posted { .. }) => Done::Nothing,
                Ok(Outcome::Refused(code)) => {
                    // If this fails, the post stays in the store, and has no effect there.
                    _ = conversation.cancel(item).await;
                    rejected(&conversation, code)
                }
                Err(error) => Done::NotPosted(explain::error(&error)),
            }
        });
    }

    pub(super) async fn edit(&mut self, item: ItemId, text: &str) -> Result<(), Error> {
        let Some(open) = self.open.as_ref().map(|open| open.conversation.clone()) else { return Ok(()) };
        let post = open.edit(item, text).await?;
        self.jobs.spawn(async move {
            match post.outcome().await {
                // The timeline shows the result for an unsent message.
                Ok(Outcome::Refused(code)) if !open.client().refused_edits(open.id()).is_empty() => {
                    Done::NotPosted(format!("edit rejected, text kept in its chat: {}", open.explain_refusal(code)))
                }
                _ => Done::Nothing,
            }
        });
        Ok(())
    }

    /// Ends the selection after an action on its message. After a failure, the user's text stays.
    pub(super) fn acted(&mut self, result: Result<(), Error>) -> Result<(), Error> {
        match result {
            Ok(()) => self.state.deselect(),
            Err(error @ Error::Store(_)) => return Err(error),
            Err(error) => self.state.notice = Some(explain::error(&error)),
        }
        Ok(())
    }

    pub(super) async fn cancel(&mut self, local: LocalId) -> Result<(), Error> {
        let Some(open) = &self.open else { return Ok(()) };
        let notice = match open.conversation.cancel(local).await? {
            Cancel::Done => "cancelled",
            Cancel::Requested => "already sent: cancelled only if the server has not stored it yet",
            Cancel::TooLate => "too late: the server has stored the message",
        };
        self.state.notice = Some(notice.to_owned());
        Ok(())
    }

    pub(super) fn set(&mut self, change: SettingChange) {
        let needless = self.open.as_ref().and_then(|open| crate::group::needless(&open.conversation, &change));
        let notice = needless.map_or_else(|| format!("you {change}"), str::to_owned);
        self.confirm(&notice, |open| async move { open.change_settings(&[change]).await });
    }

    pub(super) fn create_link(&mut self, NewLink { for_ms, max_uses, approval }: NewLink) {
        let until_ms = for_ms
            .map(|for_ms| if for_ms == 0 { LinkOptions::NO_END } else { self.state.now_ms.saturating_add(for_ms) });
        self.request(|open| async move {
            match open.create_link(LinkOptions { until_ms, max_uses, approval }).await {
                Ok(_) => Done::LinkCreated(open.id()),
                Err(error) => Done::Decided(Err(error)),
            }
        });
    }

    /// Starts a request about the open conversation, and shows `notice` when it has succeeded.
    pub(super) fn confirm<F>(&mut self, notice: &str, job: impl FnOnce(Conversation) -> F)
    where
        F: Future<Output = Result<(), Error>> + Send + 'static,
    {
        let notice = notice.to_owned();
        self.request(|open| job(open).map(|result| Done::Decided(result.map(|()| notice))));
    }

    /// Starts a request about the open conversation.
    pub(super) fn request<F>(&mut self, job: impl FnOnce(Conversation) -> F)
    where
        F: Future<Output = Done> + Send + 'static,
    {
        let Some(open) = &self.open else {
            self.state.notice = Some(NOT_OPEN.to_owned());
            return;
        };
        self.state.notice = Some("waiting for the server".to_owned());
        self.jobs.spawn(job(open.conversation.clone()));
    }

    pub(super) fn show_members(&mut self, members: &[(AccountInfo, Role)]) {
        let members = members.iter().map(|(info, role)| (shown_name(&self.client, info), *role)).collect();
        (self.state.overlay, self.state.notice) = (Some(Overlay::Members(members)), None);
    }

    /// Asks the server whether a sent text mentions accounts that are not members.
    pub(super) fn find_outsiders(&mut self, text: &str, formatted: bool) {
        let handles = self.state.unknown_mentions(text, formatted);
        if !handles.is_empty()
            && let Some(open) = self.open.as_ref()
        {
            let client = self.client.clone();
            let id = open.conversation.id();
            self.jobs.spawn(async move {
                Done::Outsiders(id, crate::group::outsiders(&client, id, &handles).await.unwrap_or_default())
            });
        }
    }
}

fn shown_name(client: &Client, info: &AccountInfo) -> String {
    view::handle_and_name(&users::by_id(client, info.clone()))
}

fn rejected(
    post: &'static str,
    why: fn(&Conversation, ErrorCode) -> String,
) -> impl FnOnce(&Conversation, ErrorCode) -> Done {
    move |open, code| Done::NotPosted(format!("{post} rejected: {}", why(open, code)))
}

/// Returns a page with the members who have read a message.
async fn readers(open: &Conversation, seq: Seq) -> Result<Picker, Error> {
    let most = rove_protocol::limits::RECEIPT_MEMBERS;
    if open.summary().is_some_and(|summary| summary.member_count > most) {
        return Ok(Picker::new("Seen by", format!("Groups with more than {most} members have no read receipts.")));
    }
    let readers = open.read_by(seq).await?;
    let members = crate::group::members(open.client(), open.id()).await?;
    let seen = members.iter().filter(|(info, _)| readers.contains(&info.account));
    let handles: Vec<String> = seen.map(|(info, _)| shown_name(open.client(), info)).collect();
    let list = if handles.is_empty() { "Nobody yet.".to_owned() } else { handles.join(", ") };
    Ok(Picker::new(
        format!("Seen by: {}", handles.len()),
        format!("{list}\n\nNot listed: you, the author, and members who hide their read receipts."),
    ))
}
