//! Enums whose variants have names on the command line, and sets and counts of them.

use std::collections::BTreeMap;
use std::marker::PhantomData;

/// An enum of at most 63 named variants, such as the faults of a world.
pub trait Kind: Copy + Ord + std::fmt::Debug + 'static {
    const ALL: &'static [Self];
    /// The word for a variant in error messages.
    const NOUN: &'static str;

    fn name(self) -> &'static str;

    fn index(self) -> u32;

    /// Returns the variant with this name.
    ///
    /// # Errors
    /// If there is none. The message lists all names.
    fn parse(name: &str) -> Result<Self, String> {
        Self::ALL.iter().copied().find(|kind| kind.name() == name).ok_or_else(|| {
            let names: Vec<&str> = Self::ALL.iter().map(|kind| kind.name()).collect();
            format!("unknown {noun} {name}; the {noun}s are {}", names.join(", "), noun = Self::NOUN)
        })
    }
}

macro_rules! kinds {
    (
        $(#[$doc:meta])* $kind:ident, $noun:literal;
        $($(#[$meta:meta])* $variant:ident = $name:literal),* $(,)?
    ) => {
        $(#[$doc])*
        #[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
        pub enum $kind { $($(#[$meta])* $variant),* }

        impl $kind {
            pub const ALL: &'static [Self] = &[$(Self::$variant),*];

            /// Returns the name on the command line.
            pub const fn name(self) -> &'static str {
                match self { $(Self::$variant => $name),* }
            }
        }

        impl $crate::kinds::Kind for $kind {
            const ALL: &'static [Self] = Self::ALL;
            const NOUN: &'static str = $noun;

            fn name(self) -> &'static str {
                self.name()
            }

            fn index(self) -> u32 {
                self as u32
            }
        }
    };
}
pub(crate) use kinds;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Set<K>(u64, PhantomData<K>);

impl<K: Kind> Set<K> {
    pub const NONE: Self = Self(0, PhantomData);

    pub const fn all() -> Self {
        Self((1 << K::ALL.len()) - 1, PhantomData)
    }

    pub fn has(self, kind: K) -> bool {
        self.0 & (1 << kind.index()) != 0
    }

    #[must_use]
    pub fn without(self, kind: K) -> Self {
        Self(self.0 & !(1 << kind.index()), PhantomData)
    }

    #[must_use]
    pub fn with(self, kind: K) -> Self {
        Self(self.0 | (1 << kind.index()), PhantomData)
    }

    /// Returns the variants that are in both sets.
    #[must_use]
    pub fn and(self, other: Self) -> Self {
        Self(self.0 & other.0, PhantomData)
    }

    pub fn iter(self) -> impl Iterator<Item = K> {
        K::ALL.iter().copied().filter(move |kind| self.has(*kind))
    }

    /// Parses `all`, `none`, or a list of names such as `loss,kill`. `-loss,-kill` means all except
    /// these two.
    ///
    /// # Errors
    /// If a name is unknown. The message lists all names.
    pub fn parse(text: &str) -> Result<Self, String> {
        let mut set = if text.starts_with('-') { Self::all() } else { Self::NONE };
        for part in text.split(',').map(str::trim).filter(|part| !part.is_empty()) {
            set = match (part, part.strip_prefix('-')) {
                ("all", _) => Self::all(),
                ("none", _) => Self::NONE,
                (_, Some(name)) => set.without(K::parse(name)?),
                (name, None) => set.with(K::parse(name)?),
            };
        }
        Ok(set)
    }
}

impl<K: Kind> std::fmt::Display for Set<K> {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        if *self == Self::all() {
            return f.write_str("all");
        }
        if *self == Self::NONE {
            return f.write_str("none");
        }
        let names: Vec<&str> = self.iter().map(K::name).collect();
        f.write_str(&names.join(","))
    }
}

/// How often each variant has happened.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Counts<K>(BTreeMap<K, u64>);

impl<K> Default for Counts<K> {
    fn default() -> Self {
        Self(BTreeMap::new())
    }
}

impl<K: Kind> Counts<K> {
    pub fn count(&mut self, kind: K) {
        *self.0.entry(kind).or_default() += 1;
    }

    pub fn of(&self, kind: K) -> u64 {
        self.0.get(&kind).copied().unwrap_or_default()
    }

    pub fn add(&mut self, other: &Self) {
        for (kind, times) in &other.0 {
            *self.0.entry(*kind).or_default() += times;
        }
    }

    /// Returns those of `kinds` that have never happened.
    pub fn missing(&self, kinds: Set<K>) -> Vec<K> {
        kinds.iter().filter(|kind| self.of(*kind) == 0).collect()
    }
}

impl<K: Kind> std::fmt::Display for Counts<K> {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let counts: Vec<String> = K::ALL.iter().map(|kind| format!("{} {}", kind.name(), self.of(*kind))).collect();
        f.write_str(&counts.join(", "))
    }
}
