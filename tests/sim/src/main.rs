//! Runs a simulation and prints the result: `rove-sim [--encrypted|--dishonest] SEED=1 RUNS=100
//! STEPS=12000 FAULTS=all BUG=…`.
//!
//! `--hashes` prints only a hash of the actions of the client cores, one line for each seed.
//! `--actions` prints these actions.

use std::io::{self, Write};
use std::process::ExitCode;
use std::time::Instant;

use rove_sim::actions::hash;
use rove_sim::batch::{Batch, actions, describe, run, shrink};
use rove_sim::dishonest::Dishonest;
use rove_sim::encrypted::Encrypted;
use rove_sim::kinds::Kind as _;
use rove_sim::options::{OptionsOf, Replicated, Simulation};
use rove_sim::report::{self, BatchOf, WithMls};
use rove_sim::world::World;

/// The number of runs if neither `RUNS` nor `SEED` is given. They take about a minute.
const DEFAULT_RUNS: u64 = 300;

#[derive(Clone, Copy, PartialEq, Eq)]
enum Output {
    Result,
    Hashes,
    Actions,
}

struct Arguments<S: Simulation> {
    options: OptionsOf<S>,
    output: Output,
    runs: u64,
    /// The distance between two seeds.
    every: u64,
    journal: Option<String>,
}

fn main() -> ExitCode {
    let mut arguments = std::env::args().skip(1).peekable();
    let out = &mut io::stdout().lock();
    let result = if arguments.next_if_eq("--encrypted").is_some() {
        parse(arguments).map(|arguments| simulate_with_mls::<Encrypted>(&arguments, out))
    } else if arguments.next_if_eq("--dishonest").is_some() {
        parse(arguments).map(|arguments| simulate_with_mls::<Dishonest>(&arguments, out))
    } else {
        parse(arguments).map(|arguments| simulate(&arguments, out))
    };
    match result {
        Ok(Ok(true)) => ExitCode::SUCCESS,
        // An error means that the reader of the output has closed it.
        Ok(Ok(false) | Err(_)) => ExitCode::FAILURE,
        Err(problem) => {
            let _ = writeln!(
                io::stderr(),
                "{problem}\nusage: rove-sim [--encrypted|--dishonest] [--hashes|--actions] [SEED=number] [RUNS=number] \
                 [EVERY=number] [STEPS=number] [FAULTS=all|none|name,…|-name,…] [BUG=name] [JOURNAL=file]"
            );
            ExitCode::from(2)
        }
    }
}

fn parse<S: Simulation>(arguments: impl Iterator<Item = String>) -> Result<Arguments<S>, String> {
    let mut parsed =
        Arguments { options: OptionsOf::new(1), output: Output::Result, runs: DEFAULT_RUNS, every: 1, journal: None };
    let mut seeded = false;
    let mut counted = false;
    for argument in arguments {
        if let Some(flag) = argument.strip_prefix("--") {
            parsed.output = match flag {
                "hashes" => Output::Hashes,
                "actions" => Output::Actions,
                _ => return Err(format!("unknown flag {argument}")),
            };
            continue;
        }
        let (name, value) =
            argument.split_once('=').ok_or_else(|| format!("{argument} does not have the form NAME=value"))?;
        seeded |= name == "SEED" && !value.is_empty();
        if parsed.options.set(name, value)? {
            continue;
        }
        match name {
            "RUNS" => {
                parsed.runs = value.parse().map_err(|_| format!("RUNS={value} is not a number"))?;
                counted = true;
            }
            "EVERY" => parsed.every = value.parse().map_err(|_| format!("EVERY={value} is not a number"))?,
            "JOURNAL" | "HISTORY" => parsed.journal = Some(value.to_owned()),
            _ => return Err(format!("unknown option {name}")),
        }
    }
    if (seeded || parsed.output == Output::Actions) && !counted {
        parsed.runs = 1;
    }
    Ok(parsed)
}

impl<S: Simulation> Arguments<S> {
    /// Runs the seeds until `holds` returns false, and shows the progress. Returns the seconds.
    fn run_seeds(&self, out: &mut impl Write, mut holds: impl FnMut(OptionsOf<S>) -> bool) -> io::Result<f64> {
        let first = self.options;
        writeln!(
            out,
            "rove-sim: seeds {} to {}, {} steps, faults {}{}",
            first.seed,
            first.seed + self.runs.saturating_sub(1) * self.every,
            first.steps,
            first.faults,
            first.bug.map_or_else(String::new, |bug| format!(", planted bug {}", bug.name())),
        )?;
        let begun = Instant::now();
        let mut last_printed = Instant::now();
        for done in 0..self.runs {
            if !holds(OptionsOf { seed: first.seed + done * self.every, ..first }) {
                break;
            }
            if last_printed.elapsed().as_secs() >= 5 {
                last_printed = Instant::now();
                writeln!(out, "  {} of {} runs", done + 1, self.runs)?;
            }
        }
        Ok(begun.elapsed().as_secs_f64())
    }

    /// Prints the actions of each seed, or their hash.
    fn print_actions(&self, out: &mut impl Write, actions: fn(OptionsOf<S>) -> String) -> io::Result<bool> {
        for seed in (0..self.runs).map(|done| self.options.seed + done * self.every) {
            let actions = actions(OptionsOf { seed, ..self.options });
            if self.output == Output::Hashes {
                writeln!(out, "seed {seed}: {:016x}, {} lines", hash(&actions), actions.lines().count())?;
            } else {
                out.write_all(actions.as_bytes())?;
            }
        }
        Ok(true)
    }

    fn write_journal(&self, out: &mut impl Write, lines: impl FnOnce() -> Vec<String>) -> io::Result<()> {
        let Some(path) = &self.journal else { return Ok(()) };
        std::fs::write(path, lines().join("\n") + "\n")?;
        writeln!(out, "the journal of this run is in {path}")
    }

    /// Prints what a batch has never reached. A smaller batch may not contain all kinds of faults.
    fn is_complete(&self, out: &mut impl Write, problems: &[String]) -> io::Result<bool> {
        if self.runs < DEFAULT_RUNS {
            return Ok(true);
        }
        problems.iter().try_for_each(|problem| writeln!(out, "{problem}"))?;
        Ok(problems.is_empty())
    }
}

fn simulate(arguments: &Arguments<Replicated>, out: &mut impl Write) -> io::Result<bool> {
    if arguments.output != Output::Result {
        return arguments.print_actions(out, actions);
    }
    let mut batch = Batch::default();
    let seconds = arguments.run_seeds(out, |options| {
        batch.add(run(options));
        batch.failed.is_empty()
    })?;
    writeln!(
        out,
        "{} runs in {seconds:.1} s: {} events, {} s of virtual time, {} posts acknowledged, {} elections",
        batch.runs,
        batch.events,
        batch.virtual_us / 1_000_000,
        batch.acknowledged,
        batch.elections,
    )?;
    writeln!(out, "faults: {}", batch.fired)?;
    let Some(failed) = batch.failed.first() else {
        return arguments.is_complete(out, &batch.problems(arguments.options.faults));
    };
    writeln!(out, "{}", describe(failed))?;
    let journal = |options| {
        let (_, journal) = World::new(options).keeping_journal().run();
        let records = journal.unwrap_or_default().records;
        records.iter().map(|stamped| format!("{:>12} {:?}", stamped.at_us, stamped.record)).collect()
    };
    // Shrinking takes a while, and the user may stop it.
    arguments.write_journal(out, || journal(failed.options))?;
    let smallest = shrink(failed);
    writeln!(out, "the smallest run that still fails:\n{}", describe(&smallest))?;
    arguments.write_journal(out, || journal(smallest.options))?;
    Ok(false)
}

fn simulate_with_mls<S: WithMls>(arguments: &Arguments<S>, out: &mut impl Write) -> io::Result<bool> {
    if arguments.output != Output::Result {
        return arguments.print_actions(out, report::actions);
    }
    let mut batch = BatchOf::default();
    let seconds = arguments.run_seeds(out, |options| {
        batch.add(report::run(options));
        batch.failed.is_empty()
    })?;
    writeln!(out, "{} runs in {seconds:.1} s\nfaults: {}\ncases: {}", batch.runs, batch.fired, batch.cases)?;
    let Some(failed) = batch.failed.first() else {
        return arguments.is_complete(out, &batch.problems(arguments.options.faults));
    };
    writeln!(out, "{}", failed.describe())?;
    // Shrinking takes a while, and the user may stop it.
    arguments.write_journal(out, || failed.journal.clone())?;
    let smallest = failed.shrink();
    writeln!(out, "the smallest run that still fails:\n{}", smallest.describe())?;
    arguments.write_journal(out, || smallest.journal)?;
    Ok(false)
}
