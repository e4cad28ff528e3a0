//! Creates and joins groups, and lists the followed threads.

use rove_client::ids::{ConversationId, Seq};
use rove_client::{Client, Error, FollowedThread, History, Preview, UnreadMention};

use super::copies::Listed;
use super::{App, Done, UiError};
use crate::explain;
use crate::ui::picture::Picture;
use crate::ui::state::{Action, GroupAction, Overlay, Picker};
use crate::ui::{layout, view};

/// Threads in the list: two screens. `rove threads` lists more.
const THREADS: usize = 50;

/// The server's answer for a page.
pub(super) enum Offer {
    Page(Picker),
    /// The user is a member of the link's group.
    Member(ConversationId),
    Threads(Vec<FollowedThread>),
}

impl App {
    pub(super) fn offer_group(&mut self, title: &str, handles: &[String]) {
        self.state.overlay = Some(Overlay::Picker(Picker::new_group(title, handles)));
    }

    pub(super) fn preview_link(&mut self, link: String) {
        let client = self.client.clone();
        let draws = self.state.palette.is_some();
        self.await_offer(async move { preview(&client, link, draws).await });
    }

    pub(super) fn act_on_group(&mut self, action: GroupAction) {
        match action {
            GroupAction::Create(title, handles, kind) => {
                self.make(|client| async move { crate::group::create(&client, &title, &handles, kind).await });
            }
            GroupAction::Join(link) => {
                self.make(|client| async move { Ok(client.join(&link.parse()?).await?.conversation) });
            }
            GroupAction::SetHistory(history) => {
                let notice = match history {
                    History::All => "new members will see the messages from now on",
                    _ => "new members will see no earlier messages",
                };
                self.confirm(notice, |open| async move { open.set_history(history).await });
            }
            GroupAction::ShowThreads => {
                let client = self.client.clone();
                self.await_offer(async move { client.followed_threads(THREADS).await.map(Offer::Threads) });
            }
        }
    }

    pub(super) fn await_offer(&mut self, offer: impl Future<Output = Result<Offer, Error>> + Send + 'static) {
        self.state.notice = Some("waiting for the server".to_owned());
        self.jobs.spawn(async { Done::Offered(offer.await) });
    }

    pub(super) async fn offer(&mut self, offer: Result<Offer, Error>) -> Result<(), UiError> {
        self.state.notice = offer.as_ref().err().map(explain::error);
        match offer {
            Ok(Offer::Page(page)) => self.state.overlay = Some(Overlay::Picker(page)),
            Ok(Offer::Member(id)) => self.open(id).await?,
            Ok(Offer::Threads(threads)) => self.show_listed(Listed::Threads(threads), 0),
            Err(_) => {}
        }
        Ok(())
    }

    pub(super) fn threads(&self, threads: &[FollowedThread]) -> Picker {
        let hint = "You follow a thread if you have begun it, have replied, or were mentioned in it.";
        let mut page = Picker::new(
            format!("Threads that you follow: {}", threads.len()),
            if threads.is_empty() { hint } else { "" },
        );
        for thread in threads {
            let Some(summary) = self.client.summary(thread.conversation) else { continue };
            let title = summary
                .peer
                .as_ref()
                .map_or_else(|| format!("#{}", summary.title), |peer| peer.shown_name().to_owned());
            let unread = if thread.unread > 0 { format!("[{} new] ", thread.unread) } else { String::new() };
            let time = layout::when(&self.state, thread.last_ms);
            let first_unread = summary.unread_mentions.iter().find(|mention| mention.thread == thread.root).cloned();
            let all_read = UnreadMention { seq: Seq(u64::MAX), thread: thread.root, author: self.state.me };
            let open = Action::Mention(thread.conversation, first_unread.unwrap_or(all_read));
            let (mark, topic) = view::thread_topic(&self.client, thread);
            page.add(format!("{time:<12}{mark}{title}  {unread}{topic}"), open);
        }
        page
    }
}

async fn preview(client: &Client, link: String, draws_pictures: bool) -> Result<Offer, Error> {
    let group = client.preview_link(&link.parse()?).await?;
    if group.is_member {
        return Ok(Offer::Member(group.conversation));
    }
    let mut page = Picker::join(link, &group);
    if draws_pictures && let Some(picture) = group.picture.and_then(Preview::checked) {
        page.picture = Picture::decode(picture).await;
    }
    Ok(Offer::Page(page))
}
