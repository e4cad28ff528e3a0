//! Runs a piece of work under the tools of valgrind, and reads their totals.

use std::path::Path;
use std::process::Command;

/// A count, and how valgrind reports it.
pub(crate) struct Tool {
    pub(crate) count: &'static str,
    flags: [&'static str; 3],
    /// The text before the number, in the summary.
    label: &'static str,
}

pub(crate) const TOOLS: [Tool; 3] = [
    Tool {
        count: "instructions",
        flags: ["--tool=cachegrind", "--cache-sim=no", "--cachegrind-out-file=/dev/null"],
        label: "refs:",
    },
    // A reallocation counts too.
    Tool {
        count: "allocations",
        flags: ["--tool=dhat", "--mode=heap", "--dhat-out-file=/dev/null"],
        label: "bytes in",
    },
    // Only calls of `memcpy` and its like count. The compiler copies small values without them.
    Tool { count: "copied_bytes", flags: ["--tool=dhat", "--mode=copy", "--dhat-out-file=/dev/null"], label: "Total:" },
];

impl Tool {
    /// Returns the total of a run of `program` with this many messages.
    pub(crate) fn total(&self, program: &Path, piece: &str, messages: u64) -> Result<u64, String> {
        let output = Command::new("valgrind")
            .args(self.flags)
            .arg(program)
            .args(["--run", &messages.to_string(), piece])
            .output()
            .map_err(|error| format!("valgrind: {error}"))?;
        let printed = String::from_utf8_lossy(&output.stderr);
        match self.find(&printed) {
            Some(total) if output.status.success() => Ok(total),
            _ => Err(format!("valgrind counted no {} for {piece}: {printed}", self.count)),
        }
    }

    fn find(&self, printed: &str) -> Option<u64> {
        printed.split_once(self.label)?.1.split_whitespace().next()?.replace(',', "").parse().ok()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_totals_are_found_in_the_output_of_valgrind() {
        let [instructions, allocations, copied] = &TOOLS;
        assert_eq!(instructions.find("==42== \n==42== I   refs:      1,234,567\n"), Some(1_234_567));
        let dhat = "==42== Total:     80,123 bytes in 1,040 blocks\n==42== At t-gmax: 900 bytes in 3 blocks\n";
        assert_eq!([allocations.find(dhat), copied.find(dhat)], [Some(1_040), Some(80_123)]);
        assert_eq!(instructions.find("==42== I   refs:\n"), None);
        assert_eq!(copied.find(""), None);
    }
}
