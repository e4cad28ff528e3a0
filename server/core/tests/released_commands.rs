//! Checks that a released apply version gains no command, and that none of its commands changes.
//!
//! `testdata/commands.txt` has a line for each struct and variant in the log entries of the last
//! release. At a release, raise [`RELEASED`], add the lines that the test then prints, and extend
//! [`VARIANTS`].

use std::collections::{BTreeMap, BTreeSet};

use rove_core::apply_version::ApplyVersions;
use rove_core::command::{Batch, ConversationCommand};
use rove_core::directory::DirectoryCommand;
use serde::Deserialize as _;
use serde::de::value::{Error, UsizeDeserializer};
use serde::de::{self, DeserializeSeed, Deserializer, Visitor};

/// The highest apply version of a release.
const RELEASED: u16 = 11;

type Names = &'static [&'static str];

/// A deserializer that invents values, and notes the types that it is asked for.
#[derive(Default)]
struct Tracer {
    lines: BTreeSet<String>,
    /// The types of the finished parts of all unfinished values.
    types: Vec<String>,
    /// For each enum, the number of visits. Each visit takes the next variant.
    enums: BTreeMap<(&'static str, Names), usize>,
}

impl Tracer {
    fn has_seen_all(&self) -> bool {
        !self.enums.is_empty() && self.enums.iter().all(|((_, variants), visits)| *visits >= variants.len())
    }

    /// Visits a value with `left` parts. `name` makes its type from those of the parts.
    fn parts<T>(
        &mut self,
        left: usize,
        visit: impl FnOnce(Parts<'_>) -> T,
        name: impl FnOnce(&[String]) -> String,
    ) -> T {
        let start = self.types.len();
        let value = visit(Parts { tracer: self, left });
        let parts = self.types.split_off(start);
        self.types.push(name(&parts));
        value
    }

    fn fields<'de, V: Visitor<'de>>(&mut self, names: Names, visitor: V) -> Result<V::Value, Error> {
        let name = |types: &[String]| {
            let fields: Vec<_> = names.iter().zip(types).map(|(name, of)| format!("{name}: {of}")).collect();
            format!("{{ {} }}", fields.join(", "))
        };
        self.parts(names.len(), |parts| visitor.visit_seq(parts), name)
    }

    /// Moves the type of the last value to a line that begins with `head`, and leaves `name`.
    fn define(&mut self, name: &str, head: &str) {
        self.lines.insert(format!("{head} = {}", self.types.pop().unwrap_or_default()));
        self.types.push(name.to_owned());
    }
}

macro_rules! simple {
    ($($method:ident $visit:ident($value:expr),)*) => {$(
        fn $method<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
            self.types.push(stringify!($visit).replace("visit_", ""));
            visitor.$visit($value)
        }
    )*};
}

impl<'de> Deserializer<'de> for &mut Tracer {
    type Error = Error;

    simple! {
        deserialize_bool visit_bool(false),
        deserialize_u8 visit_u8(1),
        deserialize_u16 visit_u16(1),
        deserialize_u32 visit_u32(1),
        deserialize_u64 visit_u64(1),
        deserialize_u128 visit_u128(1),
        deserialize_i16 visit_i16(1),
        deserialize_i32 visit_i32(1),
        deserialize_i64 visit_i64(1),
        deserialize_string visit_str(""),
        deserialize_byte_buf visit_bytes(&[]),
    }

    serde::forward_to_deserialize_any! { i8 f32 f64 char str bytes unit unit_struct tuple_struct identifier ignored_any }

    fn deserialize_any<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        Err(de::Error::invalid_type(de::Unexpected::Other("a type that the tracer must learn"), &visitor))
    }

    fn deserialize_option<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        self.parts(1, |parts| visitor.visit_some(parts.tracer), |types| format!("Option<{}>", types[0]))
    }

    fn deserialize_newtype_struct<V: Visitor<'de>>(self, _: &str, visitor: V) -> Result<V::Value, Error> {
        visitor.visit_newtype_struct(self)
    }

    fn deserialize_seq<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        self.parts(1, |parts| visitor.visit_seq(parts), |types| format!("[{}]", types.concat()))
    }

    fn deserialize_map<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        self.parts(1, |parts| visitor.visit_map(parts), |types| format!("[({})]", types.join(", ")))
    }

    fn deserialize_tuple<V: Visitor<'de>>(self, length: usize, visitor: V) -> Result<V::Value, Error> {
        let name = |types: &[String]| match types {
            [first, rest @ ..] if rest.iter().all(|other| other == first) => format!("[{first}; {length}]"),
            _ => format!("({})", types.join(", ")),
        };
        self.parts(length, |parts| visitor.visit_seq(parts), name)
    }

    fn deserialize_struct<V: Visitor<'de>>(self, name: &str, fields: Names, visitor: V) -> Result<V::Value, Error> {
        self.fields(fields, visitor).inspect(|_| self.define(name, name))
    }

    fn deserialize_enum<V: Visitor<'de>>(
        self,
        name: &'static str,
        variants: Names,
        visitor: V,
    ) -> Result<V::Value, Error> {
        let visits = self.enums.entry((name, variants)).or_default();
        let index = *visits % variants.len();
        *visits += 1;
        let value = visitor.visit_enum(Variant { tracer: self, index })?;
        self.define(name, &format!("{name} {index:02} {}", variants[index]));
        Ok(value)
    }
}

struct Parts<'a> {
    tracer: &'a mut Tracer,
    left: usize,
}

impl<'de> de::SeqAccess<'de> for Parts<'_> {
    type Error = Error;

    fn next_element_seed<S: DeserializeSeed<'de>>(&mut self, seed: S) -> Result<Option<S::Value>, Error> {
        let Some(left) = self.left.checked_sub(1) else { return Ok(None) };
        self.left = left;
        seed.deserialize(&mut *self.tracer).map(Some)
    }
}

impl<'de> de::MapAccess<'de> for Parts<'_> {
    type Error = Error;

    fn next_key_seed<S: DeserializeSeed<'de>>(&mut self, seed: S) -> Result<Option<S::Value>, Error> {
        de::SeqAccess::next_element_seed(self, seed)
    }

    fn next_value_seed<S: DeserializeSeed<'de>>(&mut self, seed: S) -> Result<S::Value, Error> {
        seed.deserialize(&mut *self.tracer)
    }
}

struct Variant<'a> {
    tracer: &'a mut Tracer,
    index: usize,
}

impl<'de> de::EnumAccess<'de> for Variant<'_> {
    type Error = Error;
    type Variant = Self;

    fn variant_seed<S: DeserializeSeed<'de>>(self, seed: S) -> Result<(S::Value, Self), Error> {
        Ok((seed.deserialize(UsizeDeserializer::<Error>::new(self.index))?, self))
    }
}

impl<'de> de::VariantAccess<'de> for Variant<'_> {
    type Error = Error;

    fn unit_variant(self) -> Result<(), Error> {
        self.tracer.types.push("()".to_owned());
        Ok(())
    }

    fn newtype_variant_seed<S: DeserializeSeed<'de>>(self, seed: S) -> Result<S::Value, Error> {
        seed.deserialize(self.tracer)
    }

    fn tuple_variant<V: Visitor<'de>>(self, length: usize, visitor: V) -> Result<V::Value, Error> {
        self.tracer.deserialize_tuple(length, visitor)
    }

    fn struct_variant<V: Visitor<'de>>(self, fields: Names, visitor: V) -> Result<V::Value, Error> {
        self.tracer.fields(fields, visitor)
    }
}

#[test]
fn a_released_apply_version_gains_and_changes_no_command() {
    let mut tracer = Tracer::default();
    while !tracer.has_seen_all() {
        <(Batch, ConversationCommand, DirectoryCommand)>::deserialize(&mut tracer).unwrap();
    }
    let released: BTreeSet<_> = include_str!("../testdata/commands.txt").lines().collect();
    let present: BTreeSet<_> = tracer.lines.iter().map(String::as_str).collect();
    let [changed, new] = [&released - &present, &present - &released].map(|lines| Vec::from_iter(lines).join("\n"));
    assert!(changed.is_empty(), "logs of releases have these commands; keep them, and add new variants:\n{changed}");
    assert!(
        new.is_empty() || ApplyVersions::THIS.check(RELEASED + 1).is_ok(),
        "apply version {RELEASED} is released, and its nodes cannot decode these; add a version:\n{new}"
    );
}

/// The apply version of each release, and the numbers of variants that its nodes can decode: of
/// `ConversationCommand`, and of `DirectoryCommand`.
const VARIANTS: [(u16, usize, usize); 5] = [(1, 6, 10), (8, 24, 29), (9, 31, 32), (10, 37, 36), (11, 39, 41)];

/// Returns the command of a variant whose fields are all zero or empty.
fn sample<C, E>(variant: u8, decode: fn(&[u8]) -> Result<C, E>) -> Option<C> {
    (0..512).find_map(|zeros| decode(&[vec![1, variant], vec![0; zeros]].concat()).ok())
}

#[test]
fn a_release_gets_exactly_the_variants_that_it_can_decode() {
    let of_conversations: Vec<_> = (0..128).map_while(|variant| sample(variant, ConversationCommand::decode)).collect();
    let of_directory: Vec<_> = (0..128).map_while(|variant| sample(variant, DirectoryCommand::decode)).collect();
    for (version, conversations, directory) in VARIANTS {
        assert!(of_conversations.len() >= conversations && of_directory.len() >= directory);
        for (index, command) in of_conversations.iter().enumerate() {
            assert_eq!(command.needs_version() <= version, index < conversations, "version {version}: {command:?}");
        }
        for (index, command) in of_directory.iter().enumerate() {
            assert_eq!(command.needs_version() <= version, index < directory, "version {version}: {command:?}");
        }
    }
}

/// This also finds a new variant deep inside an old command.
#[test]
fn a_command_with_a_new_part_needs_a_new_version() {
    let released: BTreeSet<_> = include_str!("../testdata/commands.txt").lines().collect();
    let check = |needed: u16, tracer: &mut Tracer| {
        let parts = std::mem::take(&mut tracer.lines);
        let is_released = parts.iter().all(|part| released.contains(part.as_str()));
        assert_eq!(needed <= RELEASED, is_released, "version {needed}: {parts:#?}");
        assert_eq!(ApplyVersions::THIS.check(needed), Ok(()));
    };
    let mut tracer = Tracer::default();
    while !tracer.has_seen_all() {
        check(ConversationCommand::deserialize(&mut tracer).unwrap().needs_version(), &mut tracer);
        check(DirectoryCommand::deserialize(&mut tracer).unwrap().needs_version(), &mut tracer);
    }
}
