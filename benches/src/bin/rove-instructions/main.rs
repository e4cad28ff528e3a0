//! `rove-instructions` counts what a message costs, and compares the counts with a file: the
//! instructions, the allocations, the copied bytes, and the keys of the server's state.
//!
//! With the same compiler the counts are the same on every machine, also on a busy one. So this
//! finds changes that the times of `rove-bench quick` cannot show. Instructions are not time (a
//! cache miss is one instruction), so only an increase is a failure.
//!
//! Each piece of work runs twice, with `FEW` and with `MANY` messages. The result is the
//! difference, which does not contain the start and the preparation. Two runs of one binary differ
//! by less than a thousandth.
//!
//! There are crates for this (gungraun, formerly iai-callgrind). They need a separately installed
//! runner of exactly their version, and they count single functions from outside. This program
//! needs only a few numbers for each of a few pieces of work.

// Counts are converted to ratios. The digits that a float drops do not matter.
#![allow(clippy::cast_precision_loss)]

mod kept;
mod pieces;
mod valgrind;

use std::path::PathBuf;
use std::process::ExitCode;

use clap::Parser;
use clap::builder::PossibleValuesParser;
use kept::{Counts, Verdict};
use pieces::{FEW, MANY, PIECES, Piece};
use rove_benches::say;

/// Counts the instructions, allocations, copies and keys per message with valgrind
#[derive(Debug, Parser)]
#[command(after_help = "Examples:
  rove-instructions                    compares all pieces with the file
  rove-instructions apply pair_turn
  rove-instructions --keep             updates the file
  valgrind --tool=callgrind rove-instructions --run 1024 pair_turn

Exit code 1: a count is more than 5 % above the file.")]
struct Args {
    /// Pieces of work [default: all]
    #[arg(value_parser = PossibleValuesParser::new(PIECES.map(|(name, _)| name)))]
    pieces: Vec<String>,

    /// File with the counts to compare with
    #[arg(long, value_name = "FILE", default_value = "benches/instructions.json")]
    kept: PathBuf,

    /// Write the counts to that file instead of comparing
    #[arg(long, conflicts_with = "pieces")]
    keep: bool,

    /// Only do the work for this many messages, for a profiler
    #[arg(long, value_name = "MESSAGES", value_parser = clap::value_parser!(u64).range(FEW..))]
    run: Option<u64>,
}

fn main() -> ExitCode {
    let args = Args::parse();
    match run(&args) {
        Ok(true) => ExitCode::SUCCESS,
        Ok(false) => ExitCode::FAILURE,
        Err(error) => {
            say(format_args!("rove-instructions: {error}"));
            ExitCode::FAILURE
        }
    }
}

/// Returns whether no count is too high.
fn run(args: &Args) -> Result<bool, String> {
    let is_selected = |name: &str| args.pieces.is_empty() || args.pieces.iter().any(|piece| piece == name);
    let pieces = PIECES.into_iter().filter(|(name, _)| is_selected(name));
    if let Some(messages) = args.run {
        pieces.for_each(|(_, work)| drop(work(messages)));
        return Ok(true);
    }
    let counts = count(pieces)?;
    if args.keep {
        std::fs::write(&args.kept, counts.to_text()).map_err(|error| format!("{}: {error}", args.kept.display()))?;
        println!("written to {}", args.kept.display());
        return Ok(true);
    }
    let text = std::fs::read_to_string(&args.kept).map_err(|error| format!("{}: {error}", args.kept.display()))?;
    let kept = Counts::parse(&text).ok_or_else(|| format!("{} is not a file of counts", args.kept.display()))?;
    let mut more = false;
    for line in kept.compare(&counts).iter().filter(|line| is_selected(&line.piece)) {
        println!("{line}");
        more |= line.verdict == Verdict::More;
    }
    if kept.compiler == counts.compiler {
        return Ok(!more);
    }
    println!(
        "The file is from {} and this is {}, so higher counts are no failure. Update the file.",
        kept.compiler, counts.compiler
    );
    Ok(true)
}

fn count(pieces: impl Iterator<Item = Piece>) -> Result<Counts, String> {
    let this = std::env::current_exe().map_err(|error| format!("finding this program: {error}"))?;
    let per_message = |few: u64, many: u64| many.saturating_sub(few) as f64 / (MANY - FEW) as f64;
    let mut counts = Counts::for_this_compiler();
    for (piece, work) in pieces {
        say(format_args!("counting {piece}"));
        for tool in &valgrind::TOOLS {
            let few = tool.total(&this, piece, FEW)?;
            counts.set(piece, tool.count, per_message(few, tool.total(&this, piece, MANY)?));
        }
        for ((count, few), (_, many)) in work(FEW).into_iter().zip(work(MANY)) {
            counts.set(piece, count, per_message(few, many));
        }
    }
    Ok(counts)
}
