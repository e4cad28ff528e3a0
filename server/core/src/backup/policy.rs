//! Decides which backups are kept.

use serde::{Deserialize, Serialize};

const HOUR_MS: u64 = 3_600_000;
const DAY_MS: u64 = 24 * HOUR_MS;

/// The numbers of `[backup]`. A repository stores them, so that they outlive the configuration.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Policy {
    pub every_s: u64,
    pub mb_per_s: u64,
    pub keep_s: u64,
    pub keep_hourly: u64,
    pub keep_daily: u64,
    pub keep_monthly: u64,
}

impl Policy {
    /// Returns each number with its key.
    pub fn keys(&mut self) -> [(&'static str, &mut u64); 6] {
        [
            ("every_s", &mut self.every_s),
            ("mb_per_s", &mut self.mb_per_s),
            ("keep_s", &mut self.keep_s),
            ("keep_hourly", &mut self.keep_hourly),
            ("keep_daily", &mut self.keep_daily),
            ("keep_monthly", &mut self.keep_monthly),
        ]
    }

    /// Takes the earlier value of each key that is `unset`, if it keeps more backups. Returns these
    /// keys and values. A line that is missing is no decision to delete.
    pub fn keep_as(&mut self, mut earlier: Self, unset: &[&str]) -> Vec<(&'static str, u64)> {
        let mut taken = Vec::new();
        for ((key, own), (_, earlier)) in self.keys().into_iter().zip(earlier.keys()) {
            if key.starts_with("keep_") && unset.contains(&key) && *earlier > *own {
                *own = *earlier;
                taken.push((key, *own));
            }
        }
        taken
    }

    /// Returns the positions of the expired backups. `times_ms` has the order in which the backups
    /// were written. The last one never expires.
    pub fn expired(&self, times_ms: &[u64], now_ms: u64) -> Vec<usize> {
        let times_ms = in_order(times_ms);
        let is_young = |time_ms: &u64| time_ms.saturating_add(self.keep_s.saturating_mul(1_000)) >= now_ms;
        let mut kept: Vec<bool> = times_ms.iter().map(is_young).collect();
        let mut keep_last_of = |periods: u64, period_of: fn(u64) -> u64| {
            let is_last =
                |at: &usize| times_ms.get(at + 1).is_none_or(|next| period_of(*next) != period_of(times_ms[*at]));
            (0..times_ms.len()).rev().filter(is_last).zip(0..periods).for_each(|(at, _)| kept[at] = true);
        };
        keep_last_of(self.keep_hourly.max(1), |time_ms| time_ms / HOUR_MS);
        keep_last_of(self.keep_daily, |time_ms| time_ms / DAY_MS);
        keep_last_of(self.keep_monthly, |time_ms| month_of(time_ms / DAY_MS));
        (0..kept.len()).filter(|at| !kept[*at]).collect()
    }
}

/// Corrects the times of clocks that were behind: no backup is older than the one before it.
fn in_order(times_ms: &[u64]) -> Vec<u64> {
    let mut times_ms = times_ms.to_vec();
    let mut last_ms = 0;
    for time_ms in &mut times_ms {
        last_ms = last_ms.max(*time_ms);
        *time_ms = last_ms;
    }
    times_ms
}

/// Returns a number that grows with each month, for a day since 1970. From 2100 on, which has no
/// leap day, months begin a day late.
fn month_of(day: u64) -> u64 {
    // Years that begin in March end with their leap day. 1 March 1968 is 671 days before 1970.
    let quarters = 4 * (day + 671) + 3;
    let year = quarters / 1_461;
    let day_of_year = quarters % 1_461 / 4;
    12 * year + (5 * day_of_year + 2) / 153
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn old_backups_expire_but_never_the_last_one() {
        let expired = |seconds: &[u64]| {
            let times_ms: Vec<_> = seconds.iter().map(|time_s| time_s * 1_000).collect();
            Policy { keep_s: 50, ..Policy::default() }.expired(&times_ms, 100_000)
        };
        assert_eq!(expired(&[10, 49, 50, 95]), [0, 1]);
        assert!(expired(&[10]).is_empty() && expired(&[]).is_empty());
        assert_eq!(expired(&[20, 95, 1, 99]), [0], "with the time of a clock that was behind");
    }

    #[test]
    fn the_last_backup_of_each_hour_day_and_month_stays() {
        const NEW_YEAR_2028: u64 = 21_184 * DAY_MS;
        let policy = Policy { keep_hourly: 3, keep_daily: 3, keep_monthly: 4, ..Policy::default() };
        let mut times_ms = Vec::new();
        // Twice an hour until 9 April, 12:00, except on 8 April.
        for half in (0..=99 * 48 + 24).filter(|half| half / 48 != 98) {
            let now_ms = NEW_YEAR_2028 + half * HOUR_MS / 2;
            times_ms.push(now_ms);
            for at in policy.expired(&times_ms, now_ms).into_iter().rev() {
                times_ms.remove(at);
            }
        }
        let halves = times_ms.iter().map(|time_ms| (time_ms - NEW_YEAR_2028) * 2 / HOUR_MS);
        let kept: Vec<_> = halves.map(|half| (half / 48, half % 48)).collect();
        assert_eq!(kept, [(30, 47), (59, 47), (90, 47), (96, 47), (97, 47), (99, 21), (99, 23), (99, 24)]);
    }
}
