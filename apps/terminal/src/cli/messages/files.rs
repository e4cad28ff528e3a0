//! The commands `rove download` and `rove avatar`. The doc comments of the arguments are the texts
//! of `--help`.

use std::io::IsTerminal as _;
use std::path::{Path, PathBuf};

use clap::{Args, Subcommand};
use crossterm::style::Stylize as _;
use ratatui::backend::IntoCrossterm as _;
use rove_client::ids::Seq;
use rove_client::{Client, Conversation, FileKind, Preview};

use super::history;
use crate::cli::common::error::Failure;
use crate::cli::common::meter::Meter;
use crate::cli::common::output::file_json;
use crate::cli::common::{profile, target};
use crate::ui::Look;
use crate::ui::picture::Picture;
use crate::{consent, files};

/// The bytes of one read for standard output. 4 MiB: few requests, and little memory.
const PIECE: u64 = 4 << 20;

#[derive(Debug, Subcommand)]
pub enum Command {
    /// Save the files of a message
    #[command(after_help = "Examples:
  rove download bob 17                   saves them here, and prints their paths
  rove download bob 17 --to ~/Pictures --number 2
  rove download '#build' 17 --stdout | tar xz
  rove tail bob --json | jq 'select(.files) | .seq'

Names are cleaned, and no file is replaced: a second boat.jpg becomes boat (2).jpg.
The command fails if no byte arrives for 90 s.")]
    Download(DownloadArgs),

    /// Show or set an avatar, or the picture of a group
    #[command(after_help = "Examples:
  rove avatar --set me.jpg
  rove avatar '#Lunch' --set noodles.png
  rove avatar bob                        shows it, if the terminal has 256 colours
  rove avatar bob >bob.jpg")]
    Avatar(AvatarArgs),
}

#[derive(Debug, Args)]
pub struct DownloadArgs {
    /// A handle, #TITLE for a group, or the id of a conversation
    target: String,

    /// The seq of the message, as printed by `rove history`
    seq: u64,

    /// Only this file of the message; the first one is 1 [default: all]
    #[arg(long, value_name = "N")]
    number: Option<usize>,

    /// The folder for the files
    #[arg(long, value_name = "DIR", default_value = ".", value_parser = rove_input::path_parser())]
    to: PathBuf,

    /// Write the file to standard output instead
    #[arg(long, conflicts_with_all = ["to", "json"])]
    stdout: bool,

    /// Print one JSON object per file
    #[arg(long)]
    json: bool,
}

#[derive(Debug, Args)]
pub struct AvatarArgs {
    /// A handle, or #TITLE for a group [default: your own account]
    target: Option<String>,

    /// Set the picture from this file: JPEG, PNG, WebP or GIF
    #[arg(long, value_name = "PATH", value_parser = rove_input::path_parser())]
    set: Option<PathBuf>,

    /// Remove the picture
    #[arg(long, conflicts_with = "set")]
    remove: bool,
}

pub async fn run(at: Option<&Path>, command: Command) -> Result<(), Failure> {
    let client = profile::open(at).await?;
    let work = async {
        match command {
            Command::Download(args) => download(&client, &args).await,
            Command::Avatar(args) => avatar(&client, &args).await,
        }
    };
    // A download that is dropped removes its incomplete file.
    let result = tokio::select! {
        result = work => result,
        Ok(()) = tokio::signal::ctrl_c() => Err(Failure::failed("interrupted")),
    };
    client.close().await;
    result
}

async fn download(client: &Client, args: &DownloadArgs) -> Result<(), Failure> {
    files::check_folder(&args.to)?;
    if args.stdout && std::io::stdout().is_terminal() {
        return Err(Failure::usage("a file could control the terminal: use --stdout with a pipe or with >"));
    }
    let conversation = client.open_conversation(target::find_existing(client, &args.target).await?).await?;
    let item = history::message(&conversation, Seq(args.seq)).await?;
    let files = item.files.iter().enumerate().filter(|(_, file)| file.info.kind != FileKind::Link);
    let files: Vec<_> = files.filter(|(index, _)| args.number.is_none_or(|number| number == index + 1)).collect();
    match files.as_slice() {
        [] => return Err(Failure::usage("the message has no such file; see `rove history`")),
        [(index, file)] if args.stdout => return pipe(&conversation, Seq(args.seq), *index, file.info.size).await,
        _ if args.stdout => return Err(Failure::usage("the message has several files: choose one with --number")),
        _ => {}
    }
    for (index, file) in files {
        let mut meter = Meter::new("receiving");
        let path =
            conversation.save_file(Seq(args.seq), index, &args.to, move |done, all| meter.show(done, all)).await?;
        if args.json {
            let mut value = file_json(&file.info);
            value["path"] = path.to_string_lossy().into();
            tell!("{value}");
        } else {
            tell!("{}", files::shown(&path));
        }
    }
    Ok(())
}

async fn pipe(conversation: &Conversation, seq: Seq, index: usize, size: u64) -> Result<(), Failure> {
    let mut meter = Meter::new("receiving");
    for start in (0..size.div_ceil(PIECE)).map(|piece| piece * PIECE) {
        meter.show(start, size);
        write(&conversation.read_file(seq, index, start..start.saturating_add(PIECE)).await?)?;
    }
    Ok(())
}

fn write(bytes: &[u8]) -> Result<(), Failure> {
    rove_input::console::print_bytes(bytes).map_err(Failure::output)
}

async fn avatar(client: &Client, args: &AvatarArgs) -> Result<(), Failure> {
    let target = args.target.as_deref().unwrap_or(client.handle());
    let picture = match &args.set {
        Some(path) => Some(files::read_picture(path).await?),
        None => None,
    };
    let changes = picture.is_some() || args.remove;
    if target::names_group(target) {
        let group = target::open_synced(client, target).await?;
        return if changes { Ok(group.set_picture(picture).await?) } else { show(group.picture().await?).await };
    }
    let account = consent::account(client, target).await?.account;
    if args.target.is_some() {
        target::synced(client, target::TIMEOUT).await?;
        target::check_not_group(client, target)?;
    }
    if !changes {
        show(files::avatar_of(client, target).await?).await
    } else if account == client.account() {
        Ok(client.set_avatar(picture).await?)
    } else {
        Err(Failure::usage("you can change only your own avatar, and the picture of a group"))
    }
}

/// Draws a picture on a terminal, or else writes its JPEG.
pub async fn show(preview: Option<Preview>) -> Result<(), Failure> {
    let preview = preview.ok_or_else(|| Failure::failed("there is no picture"))?;
    if !std::io::stdout().is_terminal() {
        return write(&preview.jpeg);
    }
    let palette = Look::from_environment().palette();
    let palette = palette.ok_or_else(|| Failure::usage("this terminal shows no pictures: save it with >FILE.jpg"))?;
    let picture = Picture::decode(preview).await.ok_or_else(|| Failure::failed("the picture is damaged"))?;
    let (columns, rows) = crossterm::terminal::size().unwrap_or((80, 24));
    let cells = picture.cells(columns.into(), usize::from(rows).saturating_sub(2));
    for row in 0..cells.rows {
        let halves = picture.row(cells, row, palette);
        let line = halves.map(|(upper, lower)| "▀".with(upper.into_crossterm()).on(lower.into_crossterm()).to_string());
        write((line.collect::<String>() + "\n").as_bytes())?;
    }
    Ok(())
}
