//! The cost of the event table, which only the conversations of a backend write.

use rove_benches::load::backend::Backend;
use rove_benches::load::{Credentials, LoadError, Service};
use rove_benches::{Report, median};

use super::Args;
use super::writers::Writers;
use crate::run;

pub(super) async fn measure(
    service: &Service,
    owner: &Credentials,
    args: &Args,
    report: Report,
) -> Result<Report, LoadError> {
    let of_backend = Writers::create(&Backend::create(service).await?, args.sessions).await?;
    let mut writers = [of_backend.in_groups_of(service, owner).await?, of_backend];
    let mut rates = [Vec::new(), Vec::new()];
    let mut cpu = [Vec::new(), Vec::new()];
    // The order alternates, so that a drift favours no side.
    for side in (0..args.rounds).flat_map(|round| if round.is_multiple_of(2) { [0, 1] } else { [1, 0] }) {
        // A side must not pay for the compactions of the other.
        run::at_rest(service).await?;
        let what = ["posting to ordinary groups", "posting to a back end's conversations"][side];
        let (outcome, usage) = writers[side].post(service, what, None, &args.times, |_| {}).await?;
        rates[side].push(outcome.acknowledged as f64 / args.times.seconds as f64);
        cpu[side].push(usage.cpu_per_100k(outcome.acknowledged));
    }
    let rate_ratios = ratios(&rates);
    let [ordinary, with_table] = rates.map(median);
    Ok(report
        .note(format!("Posts/s with the event table, as a ratio in each round: {rate_ratios:.2?}."))
        .number("ordinary posts/s", "ordinary_posts_per_second", ordinary)
        .number("with the table", "table_posts_per_second", with_table)
        .number("ratio", "table_ratio", median(rate_ratios))
        .number("ratio of CPU", "table_cpu_ratio", median(ratios(&cpu))))
}

fn ratios([without, with]: &[Vec<f64>; 2]) -> Vec<f64> {
    with.iter().zip(without).map(|(with, without)| with / without).collect()
}
