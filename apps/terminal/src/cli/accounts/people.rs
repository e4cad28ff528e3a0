//! The command `rove people`.

use std::path::Path;

use rove_client::{Client, PeopleOptions};

use crate::cli::common::error::Failure;
use crate::cli::common::person::print_person;
use crate::cli::common::{profile, target};
use crate::group::role_name;

#[derive(Debug, clap::Args)]
#[command(after_help = "Examples:
  rove people ben oka                    finds Ben Okafor, if you share a conversation
  rove people --in '#Lunch' ben          searches one group, and shows the roles

A stranger is found only by the whole handle.")]
pub struct PeopleArgs {
    /// The beginnings of words of a name or a handle; without them, everybody is listed
    words: Vec<String>,

    /// Search only this conversation: #TITLE, a handle or an id
    #[arg(long = "in", value_name = "CONVERSATION")]
    conversation: Option<String>,

    /// The greatest number of people
    #[arg(long, default_value_t = 50, value_parser = clap::value_parser!(u16).range(1..=1_000))]
    limit: u16,

    /// Print one JSON object per line
    #[arg(long)]
    json: bool,
}

pub async fn run(at: Option<&Path>, args: PeopleArgs) -> Result<(), Failure> {
    profile::run(at, async |client| list(client, &args).await).await
}

async fn list(client: &Client, args: &PeopleArgs) -> Result<(), Failure> {
    let conversation = match &args.conversation {
        Some(name) => Some(target::find_existing(client, name).await?),
        None => None,
    };
    let text = args.words.join(" ");
    let limit = usize::from(args.limit);
    let mut shown = 0;
    let last = loop {
        let page = client.find_people(&text, PeopleOptions::new(conversation, shown, limit - shown)).await?;
        for person in &page.people {
            print_person(client, &person.info, conversation.map(|_| role_name(person.role)), args.json)?;
        }
        shown += page.people.len();
        if page.people.is_empty() || shown >= limit.min(page.total as usize) {
            break page;
        }
    };
    if !last.is_complete {
        note!("rove: your largest groups were not searched; name one with --in");
    }
    if shown < last.total as usize {
        note!("rove: {shown} of {} people; type more of the name, or raise --limit", last.total);
    }
    if shown > 0 {
        return Ok(());
    }
    let strangers = if conversation.is_none() { client.find_accounts(&[&text]).await? } else { Vec::new() };
    match strangers.first() {
        Some(info) => print_person(client, info, None, args.json)?,
        None if conversation.is_some() => note!("rove: no member has this name"),
        None => note!("rove: nobody in your conversations has this name; a stranger needs the whole handle"),
    }
    Ok(())
}
