//! Random numbers that are the same for the same seed, on every machine and with every version.

/// SplitMix64 (Steele, Lea, Flood 2014). It is fast, has one word of state, and is good enough for
/// jitter and arrival times.
#[derive(Debug, Clone)]
pub struct Random(u64);

impl Random {
    /// Returns the generator for one part of a run. Each part has its own sequence of numbers.
    #[inline]
    pub fn of(seed: u64, part: u64) -> Self {
        // Hashes both values. Otherwise similar seeds would repeat each other's numbers.
        Self(Self(seed).number() ^ Self(!part).number())
    }

    /// Returns a number above 0 and up to 1.
    #[allow(clippy::cast_precision_loss, reason = "both numbers fit")]
    pub fn share(&mut self) -> f64 {
        // Uses 53 bits, the precision of an `f64`.
        ((self.number() >> 11) + 1) as f64 / (1_u64 << 53) as f64
    }

    pub fn bytes<const N: usize>(&mut self) -> [u8; N] {
        let mut bytes = [0; N];
        for chunk in bytes.chunks_mut(8) {
            chunk.copy_from_slice(&self.number().to_le_bytes()[..chunk.len()]);
        }
        bytes
    }

    /// Returns the next number. All numbers are equally likely.
    #[inline]
    pub fn number(&mut self) -> u64 {
        self.0 = self.0.wrapping_add(0x9e37_79b9_7f4a_7c15);
        let mut mixed = self.0;
        mixed = (mixed ^ (mixed >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
        mixed = (mixed ^ (mixed >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
        mixed ^ (mixed >> 31)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn numbers_match_the_reference_implementation() {
        // The output of Java's SplittableRandom, the reference implementation, for this seed.
        let mut random = Random(1_234_567);
        let numbers = [random.number(), random.number(), random.number()];
        assert_eq!(numbers, [6_457_827_717_110_365_317, 3_203_168_211_198_807_973, 9_817_491_932_198_370_423]);
    }
}
