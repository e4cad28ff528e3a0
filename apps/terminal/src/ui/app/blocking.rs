//! Offers a report before a block, and names the blocks that a restore has undone.

use clap::ValueEnum as _;
use rove_client::{AccountInfo, Client, Conversation, Error};

use super::groups::Offer;
use super::{App, Done};
use crate::consent::{self, Decision, REPORT_FIRST, Reason};
use crate::encryption::REPORT_WARNING;
use crate::ui::state::{Action, Picker};
use crate::ui::view::Names;
use crate::wrap::{clean_line, cut};

impl App {
    /// Blocks at once if there is nothing to report.
    pub(super) fn ask_to_block(&mut self, handle: Option<String>) {
        self.state.notice = Some("waiting for the server".to_owned());
        let client = self.client.clone();
        let open = self.open.as_ref().map(|open| open.conversation.clone());
        self.jobs.spawn(async move {
            ask_or_block(&client, open, handle).await.unwrap_or_else(|error| Done::Decided(Err(error)))
        });
    }
}

async fn ask_or_block(client: &Client, open: Option<Conversation>, handle: Option<String>) -> Result<Done, Error> {
    let other = consent::other(client, open.as_ref(), handle).await?;
    for place in open.into_iter().chain(consent::direct(client, other.account).await) {
        if consent::offers_report(&place, other.account).await {
            return Ok(Done::Offered(Ok(Offer::Page(page(&other, &place)))));
        }
    }
    Ok(Done::Decided(consent::block(client, &other).await))
}

fn page(other: &AccountInfo, place: &Conversation) -> Picker {
    let is_encrypted = place.summary().is_some_and(|summary| summary.is_encrypted());
    let text = if is_encrypted { format!("{REPORT_FIRST} {REPORT_WARNING}") } else { REPORT_FIRST.to_owned() };
    let mut page = Picker::new(format!("Block {}?", consent::name_in(place.client(), other)), text);
    let block = |report| Action::Decide(Decision::BlockAfter { other: Box::new(other.clone()), report });
    page.add("Block without a report", block(None));
    for reason in Reason::value_variants() {
        page.add(format!("Report and block: {}", reason.word()), block(Some((place.id(), *reason))));
    }
    page
}

/// Returns a warning that fits beside the list in 80 columns.
pub(super) fn hint(client: &Client, names: &mut Names) -> Option<String> {
    let undone = crate::users::by_id(client, client.undone_blocks().into_iter().next()?);
    let name = if undone.handle.is_empty() { names.with_handle(undone.account) } else { undone.handle };
    Some(format!("A restore unblocked {}: /block or /unblock", cut(&clean_line(&name), 18, "...")))
}
