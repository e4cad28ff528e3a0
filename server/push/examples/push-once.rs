//! Sends one message with the `[push]` section of a configuration file and prints the result. For
//! trying out keys.
//!
//! ```sh
//! cargo run -p rove-push --example push-once -- rove.toml \
//!     '{"service":"fcm","token":"…"}' '{"hello":"world"}'
//! ```

use std::error::Error;
use std::path::Path;

use rove_push::{Config, Excerpt, Job, Limits, Message, Sender, Target, Urgency};
use tokio_util::sync::CancellationToken;

#[derive(serde::Deserialize)]
struct File {
    push: Config,
}

#[tokio::main]
async fn main() -> Result<(), Box<dyn Error>> {
    let arguments: Vec<String> = std::env::args().skip(1).collect();
    let [file, target, content] = arguments.as_slice() else {
        return Err("usage: push-once CONFIGURATION TARGET CONTENT (the last two as JSON)".into());
    };
    let mut push = toml::from_str::<File>(&std::fs::read_to_string(file)?)?.push;
    push.resolve(Path::new(file).parent().unwrap_or(Path::new("")));
    let sender = Sender::start(&push.check()?, &Limits::default(), &CancellationToken::new());

    let target: Target = serde_json::from_str(target)?;
    let mut message = Message::new(rand::random(), serde_json::from_str(content)?)?;
    message.urgency = Urgency::High;
    message.excerpt = Some(Excerpt::new("Rove", "This is a test."));
    let (done, ended) = tokio::sync::oneshot::channel();
    sender.submit(Job::new(target, message).done(move |verdict| drop(done.send(verdict))))?;
    println!("{:?}", ended.await?);
    sender.stop().await;
    Ok(())
}
