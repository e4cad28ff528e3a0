//! The interactive demo: the user chats as Alice, and Bob answers automatically.

use std::time::Duration;

use rove_client::ids::{AccountId, ConversationId, Seq};
use rove_client::{Client, Conversation};
use tokio_util::sync::CancellationToken;

use super::server::DemoServer;
use super::{DemoError, PASSWORD, web_build};
use crate::ui::Look;

/// How long Bob seems to type. The user must see it, but not wait for it.
const TYPING: Duration = Duration::from_millis(1_200);

/// Bob's answers, in this order. The last one repeats.
const ANSWERS: &[&str] = &[
    "Hi! You are on a real server. The ✓ appears when your message is safely on its disk.",
    "✓✓ means that I have received the message. When it changes colour, I have read it.",
    "Messages are numbered 1, 2, 3, … without gaps, so none can get lost unnoticed.",
    "If your network changed now, our chat would just continue.",
    "Rove also works in scripts: `rove send` and `rove tail`. See `rove help` for more.",
    "That is all I can say. Ctrl-C ends the demo and deletes its data.",
];

/// Runs the terminal chat as `alice` until the user quits.
pub(super) async fn chat(
    alice: &Client,
    bob: &Client,
    id: ConversationId,
    server: &DemoServer,
    build_web: Option<&str>,
) -> Result<bool, DemoError> {
    let at_bob = bob.open_conversation(id).await?;
    let ended = CancellationToken::new();
    let (shown, answered, invited) = tokio::join!(
        async {
            let shown = crate::ui::run(alice.clone(), Some(id), Look::from_environment(), server.dir()).await;
            ended.cancel();
            shown
        },
        answer(&at_bob, bob.account(), &ended),
        ended.run_until_cancelled(invite_to_browser(&at_bob, server, build_web)),
    );
    answered?;
    invited.transpose()?;
    shown.map_err(|error| DemoError::Chat(error.to_string()))?;
    Ok(true)
}

/// Posts the address of the web chat, as soon as the command `build_web` has built it.
async fn invite_to_browser(
    at_bob: &Conversation,
    server: &DemoServer,
    build_web: Option<&str>,
) -> Result<(), DemoError> {
    let Some(page) = server.page() else { return Ok(()) };
    if let Some(script) = build_web {
        at_bob.post("Hello! The web chat is still building. I will tell you when it is ready.").await?;
        let served = async {
            web_build::run(script, server.dir()).await?;
            server.reload().await
        };
        if let Err(error) = served.await {
            at_bob.post(&format!("There is no web chat, but we can go on here.\n{error}")).await?;
            return Ok(());
        }
    }
    at_bob.post(&format!("The web chat is ready: {page}")).await?;
    at_bob.post(&format!("Log in there as alice, with this password: {PASSWORD}")).await?;
    Ok(())
}

/// Marks each message as read, and answers those of the other account.
async fn answer(conversation: &Conversation, own: AccountId, ended: &CancellationToken) -> Result<(), DemoError> {
    let mut updates = conversation.updates();
    let mut seen = Seq(0);
    let mut answers = ANSWERS.iter().chain(ANSWERS.last().into_iter().cycle());
    while !ended.is_cancelled() {
        for event in conversation.events_after(seen, usize::MAX).await? {
            seen = event.seq;
            conversation.mark_read(seen).await?;
            if event.event.author == own || event.event.post_no.0 == 0 {
                continue;
            }
            conversation.set_typing(true);
            tokio::select! {
                () = tokio::time::sleep(TYPING) => {}
                () = ended.cancelled() => return Ok(()),
            }
            conversation.set_typing(false);
            if let Some(text) = answers.next() {
                conversation.post(text).await?;
            }
        }
        tokio::select! {
            changed = updates.changed() => if changed.is_err() { return Ok(()) },
            () = ended.cancelled() => {}
        }
    }
    Ok(())
}
