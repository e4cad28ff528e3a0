//! Sizes and durations.

use std::time::Duration;

use jiff::{Span, SpanRelativeTo};

use crate::{Invalid, folded};

const SIZE: &str = "write a number with a unit, such as 500MB, 10 MiB or 1.5GiB";
const DURATION: &str = "write 30m, 8h or 2d";
const DAY_MS: u64 = 86_400_000;
/// The units of time, in milliseconds. A month has 30 days, and a year 365.
const TIMES: [(&str, u64); 8] = [
    ("ms msec msecs millisecond milliseconds", 1),
    ("s sec secs second seconds", 1_000),
    ("m min mins minute minutes", 60_000),
    ("h hr hrs hour hours", 3_600_000),
    ("d day days", DAY_MS),
    ("w wk wks week weeks", 7 * DAY_MS),
    ("mo mos month months", 30 * DAY_MS),
    ("y yr yrs year years", 365 * DAY_MS),
];

/// Reads a number of bytes. `KiB` and a single letter, as in `1.5g`, are powers of 1024. `kB` is a
/// power of 1000. The case does not matter.
pub fn size(text: &str) -> Result<u64, Invalid> {
    let text = folded(text);
    let (number, unit) = split_number(&text);
    let unit = unit.trim().trim_end_matches('s');
    let unit = unit.strip_suffix("yte").unwrap_or(unit);
    let mut prefixes = ["kilo", "mega", "giga", "tera", "peta"].into_iter().zip(1..);
    let factor = prefixes.find_map(|(name, power)| match unit.strip_prefix(&name[..1])? {
        "" | "i" | "ib" => Some(1_024_u64.pow(power)),
        rest => (rest == "b" || unit.strip_prefix(name) == Some("b")).then(|| 1_000_u64.pow(power)),
    });
    let factor = factor.or((unit == "b" || text == "0").then_some(1)).ok_or_else(|| Invalid::new(SIZE))?;
    scaled(number, factor, SIZE)
}

/// Reads a duration such as `90s`, `1h30m`, `1.5 days`, `2 Weeks` or `PT1H`. A day has 24 hours.
pub fn duration(text: &str) -> Result<Duration, Invalid> {
    let text = crate::unquote(text);
    if text.strip_suffix('M').is_some_and(|number| number.trim().parse::<u64>().is_ok()) {
        return Err(Invalid::new("M can mean minutes or months; write min or mo"));
    }
    let lower = folded(text);
    if let Some(exact) = exact_duration(text).or_else(|| exact_duration(&lower)) {
        return Ok(exact);
    }
    let one = ["a ", "an ", "one "].iter().find_map(|word| lower.strip_prefix(word)).map(|unit| format!("1{unit}"));
    let mut rest = one.as_deref().unwrap_or(&lower);
    let mut sum_ms = 0_u64;
    loop {
        let (number, after) = split_number(rest);
        let after = after.trim_start();
        let (unit, after) = after.split_at(after.find(|c: char| !c.is_alphabetic()).unwrap_or(after.len()));
        let known = TIMES.iter().find(|(names, _)| names.split(' ').any(|name| name == unit));
        let (_, unit_ms) = known.ok_or_else(|| Invalid::new(DURATION))?;
        sum_ms = sum_ms.checked_add(scaled(number, *unit_ms, DURATION)?).ok_or_else(too_large)?;
        rest = after.trim_start_matches([' ', ',']).trim_start_matches("and ");
        if rest.is_empty() {
            return Ok(Duration::from_millis(sum_ms));
        }
    }
}

/// Reads only the usual spelling of a duration, up to weeks. For a place where the text can also be
/// something else, such as `3D`.
pub fn exact_duration(text: &str) -> Option<Duration> {
    text.parse::<Span>().ok()?.to_duration(SpanRelativeTo::days_are_24_hours()).ok()?.try_into().ok()
}

/// Reads a whole number of `unit`: a bare number, or a [`duration`].
pub fn count_of(unit: Duration, text: &str) -> Result<u64, Invalid> {
    if let Ok(count) = folded(text).parse() {
        return Ok(count);
    }
    let given = duration(text)?.as_nanos();
    let one = unit.as_nanos().max(1);
    if given % one != 0 {
        return Err(Invalid::new(format!("the time must be a multiple of {} s", unit.as_secs())));
    }
    u64::try_from(given / one).map_err(|_| too_large())
}

fn split_number(text: &str) -> (&str, &str) {
    text.split_at(text.find(|c: char| !c.is_ascii_digit() && c != '.' && c != ',').unwrap_or(text.len()))
}

fn too_large() -> Invalid {
    Invalid::new("the number is too large")
}

/// Returns `number` times `factor`, rounded down. The fraction follows a point or a comma.
fn scaled(number: &str, factor: u64, advice: &str) -> Result<u64, Invalid> {
    let (whole, fraction) = number.split_once(['.', ',']).unwrap_or((number, ""));
    if fraction.len() == 3 && (1..=3).contains(&whole.len()) && !whole.starts_with('0') {
        return Err(Invalid::new(format!(
            "{number} can be read in two ways; write {whole}{fraction}, or {whole}.{fraction}0 for the fraction"
        )));
    }
    let digits: u128 = format!("{whole}{fraction}").parse().map_err(|_| Invalid::new(advice))?;
    let divisor = u32::try_from(fraction.len()).ok().and_then(|places| 10_u128.checked_pow(places));
    let product = digits.checked_mul(factor.into()).zip(divisor).map(|(product, divisor)| product / divisor);
    product.and_then(|product| product.try_into().ok()).ok_or_else(too_large)
}
