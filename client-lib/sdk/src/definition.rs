//! The types and calls of one platform.

use crate::Result;
use crate::lines::{self, Line, Platform, split};

/// The built-in types: the name, the type for UniFFI, that of TypeScript, and that of an argument
/// in Rust. UniFFI gets signed numbers, because Java has no others.
const SCALARS: &[[&str; 4]] = &[
    ["()", "()", "void", "()"],
    ["bool", "bool", "boolean", "bool"],
    ["String", "String", "string", "&str"],
    ["Bytes", "Vec<u8>", "Uint8Array", "Bytes"],
    ["i64", "i64", "number", "i64"],
    ["u64", "i64", "number", "u64"],
    ["u32", "i64", "number", "u32"],
    ["u16", "i32", "number", "u16"],
    ["Count", "i32", "number", "usize"],
    ["Seq", "i64", "number", "Seq"],
    ["AccountId", "String", "string", "AccountId"],
    ["ConversationId", "String", "string", "ConversationId"],
    ["DeviceId", "String", "string", "DeviceId"],
    ["ItemId", "String", "string", "ItemId"],
    ["MessageId", "String", "string", "MessageId"],
    ["Json", JSON, "unknown", "&str"],
    // Only the web has the rest.
    ["FileHash", "String", "string", "FileHash"],
    ["FileId", "String", "string", "FileId"],
    ["Nonce", "Vec<u8>", "Uint8Array", "[u8; 16]"],
    ["Key", "Vec<u8>", "Uint8Array<ArrayBuffer>", "[u8; 32]"],
    ["Any", "Value", "unknown", "Value"],
];

/// The type of JSON: its text natively, and its value in TypeScript.
const JSON: &str = "crate::types::Json";

#[derive(Debug, Clone)]
pub(crate) enum Type {
    Scalar { native: &'static str, typescript: &'static str, rust: &'static str },
    Named(String),
    Optional(Box<Type>),
    List(Box<Type>),
    Map(Box<Type>, Box<Type>),
}

impl Type {
    fn parse(text: &str) -> Self {
        let inside = |open, close| text.strip_prefix(open)?.strip_suffix(close);
        let boxed = |text| Box::new(Self::parse(text));
        if let Some(inner) = text.strip_suffix('?') {
            Self::Optional(boxed(inner))
        } else if let Some(inner) = inside('[', ']') {
            Self::List(boxed(inner))
        } else if let Some((key, value)) = inside('{', '}').and_then(|inner| inner.split_once(": ")) {
            Self::Map(boxed(key), boxed(value))
        } else if let Some(&[_, native, typescript, rust]) = SCALARS.iter().find(|scalar| scalar[0] == text) {
            Self::Scalar { native, typescript, rust }
        } else {
            Self::Named(text.to_owned())
        }
    }

    pub(crate) fn is_json(&self) -> bool {
        match self {
            Self::Optional(inner) => inner.is_json(),
            other => matches!(other, Self::Scalar { native: JSON, .. }),
        }
    }

    fn names(&self) -> Vec<&str> {
        match self {
            Self::Scalar { .. } => Vec::new(),
            Self::Named(name) => vec![name],
            Self::Optional(inner) | Self::List(inner) => inner.names(),
            Self::Map(key, value) => [key.names(), value.names()].concat(),
        }
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Kind {
    Enum,
    Record,
    Input,
    Options,
    Calls,
    Feeds,
}

/// A type, or a group of calls.
#[derive(Debug)]
pub(crate) struct Item {
    pub(crate) kind: Kind,
    pub(crate) docs: Vec<String>,
    pub(crate) name: String,
    pub(crate) web_name: String,
    /// True if TypeScript spells the type out wherever it occurs.
    pub(crate) is_inline: bool,
    /// True if apps do not see it.
    pub(crate) is_internal: bool,
    /// The Rust values behind it: their names, which may be empty, and their types.
    pub(crate) sources: Vec<(String, String)>,
    pub(crate) extends: Option<String>,
    /// Makes the Rust value from the fields.
    pub(crate) body: Option<String>,
    pub(crate) members: Vec<Member>,
}

/// A variant, a field, a call or an argument.
#[derive(Debug, Clone)]
pub(crate) struct Member {
    pub(crate) docs: Vec<String>,
    pub(crate) name: String,
    pub(crate) web_name: String,
    /// For a call, its result.
    pub(crate) type_: Type,
    /// For a variant, its number.
    pub(crate) default: Option<String>,
    pub(crate) body: Option<String>,
    pub(crate) arguments: Vec<Member>,
    /// The words before `fn`.
    pub(crate) modifiers: Vec<String>,
}

/// Splits `name/webName`.
fn names(text: &str) -> (String, &str) {
    let (name, web_name) = text.split_once('/').unwrap_or((text, text));
    (name.to_owned(), web_name)
}

/// Splits `BEFORE(INSIDE)AFTER`.
fn parentheses(text: &str) -> (&str, &str, &str) {
    let Some((before, rest)) = text.split_once('(') else { return (text, "", "") };
    let (inside, after) = rest.rsplit_once(')').unwrap_or((rest, ""));
    (before, inside, after.trim())
}

impl Member {
    fn new(name: &str, type_: &str, default: Option<&str>) -> Self {
        let (name, web_name) = names(name);
        let default = default.map(str::to_owned);
        let web_name = lines::camel(web_name);
        let type_ = Type::parse(type_);
        Self { docs: vec![], name, web_name, type_, default, body: None, arguments: vec![], modifiers: vec![] }
    }

    fn field(text: &str) -> Result<Self> {
        let (name, rest) = text.split_once(": ").ok_or(format!("expected `name: Type`, not `{text}`"))?;
        let (type_, default) = rest.split_once(" or ").map_or((rest, None), |(type_, value)| (type_, Some(value)));
        Ok(Self::new(name, type_, default))
    }

    fn call(text: &str) -> Result<Self> {
        let (head, result) = text.split_once(" -> ").unwrap_or((text, "()"));
        let (before, inside, after) = parentheses(head);
        let (modifiers, name) = before.split_once("fn ").ok_or(format!("expected `fn name(…)`, not `{text}`"))?;
        if !after.is_empty() {
            return Err(format!("expected `-> Type`, not `{after}`"));
        }
        let modifiers: Vec<String> = modifiers.split_whitespace().map(str::to_owned).collect();
        let is_known = |word: &str| ["local", "infallible", "once", "mls"].contains(&word) || word.starts_with("as:");
        if let Some(word) = modifiers.iter().find(|word| !is_known(word)) {
            return Err(format!("`{word}` is none of `local`, `infallible`, `once`, `mls` and `as:NAME`"));
        }
        let arguments = split(inside).map(Self::field).collect::<Result<_>>()?;
        Ok(Self { arguments, modifiers, ..Self::new(name, result, None) })
    }

    fn parse(kind: Kind, line: Line) -> Result<Self> {
        let member = match (kind, line.head.split_once(' ')) {
            (Kind::Enum, Some((name, number))) => Self::new(name, "()", Some(number)),
            (Kind::Enum, None) => Self::new(&line.head, "()", None),
            (Kind::Calls | Kind::Feeds, _) => Self::call(&line.head)?,
            _ => Self::field(&line.head)?,
        };
        Ok(Self { docs: line.docs, body: line.body, ..member })
    }

    pub(crate) fn is(&self, modifier: &str) -> bool {
        self.modifiers.iter().any(|word| word == modifier)
    }

    /// Returns the name under which TypeScript calls the wasm.
    pub(crate) fn wasm_name(&self) -> &str {
        self.modifiers.iter().find_map(|word| word.strip_prefix("as:")).unwrap_or(&self.web_name)
    }

    /// Returns whether an app may leave out this argument.
    pub(crate) fn is_optional(&self) -> bool {
        self.default.is_some() || matches!(self.type_, Type::Optional(_))
    }
}

impl Item {
    fn parse(line: Line, is_internal: bool) -> Result<Self> {
        let (before, inside, after) = parentheses(line.head.trim_start_matches("inline "));
        let (kind, name) = match before.split_once(' ') {
            Some(("enum", name)) => (Kind::Enum, name),
            Some(("record", name)) => (Kind::Record, name),
            Some(("input", name)) => (Kind::Input, name),
            Some(("options", name)) => (Kind::Options, name),
            Some(("calls", name)) => (Kind::Calls, name),
            Some(("feeds", name)) => (Kind::Feeds, name),
            _ => return Err("expected `enum`, `record`, `input`, `options`, `calls` or `feeds`, and a name".to_owned()),
        };
        let (name, web_name) = names(name);
        let sources = split(inside).map(|source| source.split_once(": ").unwrap_or(("", source)));
        Ok(Self {
            kind,
            name,
            web_name: web_name.to_owned(),
            is_inline: line.head.starts_with("inline "),
            is_internal,
            sources: sources.map(|(name, type_)| (name.to_owned(), type_.to_owned())).collect(),
            extends: after.strip_prefix("extends ").map(str::to_owned),
            docs: line.docs,
            body: line.body,
            members: Vec::new(),
        })
    }
}

#[derive(Debug)]
pub(crate) struct Definition {
    pub(crate) platform: Platform,
    pub(crate) items: Vec<Item>,
}

impl Definition {
    pub(crate) fn new(platform: Platform) -> Self {
        Self { platform, items: Vec::new() }
    }

    /// Adds a file. `expressions` is the platform whose expressions it has by default. A group of
    /// calls continues an earlier one with its name.
    pub(crate) fn add(&mut self, file: &str, source: &str, expressions: Platform, is_internal: bool) -> Result<()> {
        let mut current = None;
        for line in lines::select(source, self.platform, expressions).map_err(|error| format!("{file}:{error}"))? {
            let number = line.number;
            let at = |error| format!("{file}:{number}: {error}");
            match (line.is_member, line.is_absent, current) {
                (false, false, _) => current = Some(self.declare(Item::parse(line, is_internal).map_err(at)?)),
                (false, true, _) => current = None,
                (true, false, Some(index)) => {
                    let item = &mut self.items[index];
                    item.members.push(Member::parse(item.kind, line).map_err(at)?);
                }
                (true, ..) => {}
            }
        }
        Ok(())
    }

    /// Returns the index of the item that gets the following members.
    fn declare(&mut self, item: Item) -> usize {
        let earlier = self.items.iter().position(|it| it.kind == Kind::Calls && it.name == item.name);
        earlier.unwrap_or_else(|| {
            self.items.push(item);
            self.items.len() - 1
        })
    }

    /// Checks that every type exists, and that no two calls by name have one name.
    pub(crate) fn check(&self) -> Result<()> {
        let mut calls = Vec::new();
        for item in &self.items {
            for member in &item.members {
                let mut types = member.arguments.iter().chain([member]).flat_map(|it| it.type_.names());
                if let Some(name) = types.find(|name| !self.items.iter().any(|item| item.name == *name)) {
                    return Err(format!("{}.{}: there is no type `{name}`", item.name, member.name));
                }
                if item.kind == Kind::Calls && self.platform != Platform::Native {
                    if calls.contains(&member.wasm_name()) {
                        return Err(format!(
                            "{}.{}: another call has this name; use `as:NAME`",
                            item.name, member.name
                        ));
                    }
                    calls.push(member.wasm_name());
                }
            }
        }
        Ok(())
    }

    /// Panics if there is no such item. [`Definition::check`] rules that out for all types.
    pub(crate) fn item(&self, name: &str) -> &Item {
        self.items.iter().find(|item| item.name == name).unwrap_or_else(|| panic!("there is no `{name}`"))
    }

    /// Returns the type of an argument whose fields are arguments of their own: for UniFFI,
    /// options; for calls by name, also records.
    pub(crate) fn flattened(&self, argument: &Member) -> Option<&Item> {
        let Type::Named(name) = &argument.type_ else { return None };
        let is_flat = |kind| kind == Kind::Options || (kind == Kind::Record && self.platform != Platform::Native);
        Some(self.item(name)).filter(|item| is_flat(item.kind))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn parse(platform: Platform, source: &str) -> Result<Definition> {
        let mut definition = Definition::new(platform);
        definition.add("test", source, if platform == Platform::C { Platform::Native } else { platform }, false)?;
        definition.check().map(|()| definition)
    }

    #[test]
    fn each_platform_gets_its_own_lines() {
        let source = "record A(it: B)\r\n    /// One.\n    /// web: Two.\n    a_b/c_d: u64 = x\n        + y\n    \
                      web: = z\n    e: bool\n    native: none, because it is a test\n";
        let fields = |platform| {
            let describe = |it: &Member| format!("{} {} {:?} {:?}", it.name, it.web_name, it.docs, it.body);
            parse(platform, source).unwrap().items[0].members.iter().map(describe).collect::<Vec<_>>()
        };
        assert_eq!(fields(Platform::Native), [r#"a_b cD ["One."] Some("x + y")"#]);
        assert_eq!(fields(Platform::Web), [r#"a_b cD ["One.", "Two."] Some("z")"#, "e e [] None"]);
    }

    #[test]
    fn c_has_the_signatures_of_the_web_and_the_native_expressions() {
        let source = "calls A\n    fn a(b: i64) = x\n    web: fn a(b: u64 or 1) = y\n    fn d() = x\n    native: = z\n    \
                      fn e() = x\n    native: none, because it is a test\n    c: = own\n";
        let calls = &parse(Platform::C, source).unwrap().items[0].members;
        assert_eq!(calls[0].arguments[0].default.as_deref(), Some("1"));
        assert_eq!(calls.iter().map(|call| call.body.as_deref().unwrap()).collect::<Vec<_>>(), ["x", "z", "own"]);
    }

    #[test]
    fn rust_has_only_its_own_expressions_and_a_group_can_continue() {
        let source = "calls A\n    /// native, rust: One.\n    /// web: Two.\n    fn a() = x\n    native: = y\n\
                      calls A\n    fn b() = x\n    rust: fn c() = z\n    fn d()\n    rust: none, because it is a test\n";
        let describe = |it: &Member| format!("{} {:?} {:?}", it.name, it.docs, it.body);
        let calls: Vec<_> = parse(Platform::Rust, source).unwrap().items[0].members.iter().map(describe).collect();
        assert_eq!(calls, [r#"a ["One."] None"#, r#"c [] Some("z")"#]);
    }

    #[test]
    fn mistakes_are_reported_with_their_place() {
        for (source, error) in [
            ("record A(it: B)\n    a: u64\n    native: none", "test:3: the SDKs may differ only for a reason"),
            ("struct A", "test:1: expected `enum`"),
            ("record A(it: B)\n    a u64", "test:2: expected `name: Type`"),
            ("calls A\n    fn a() bool", "test:2: expected `-> Type`"),
            ("calls A\n    slow fn a()", "test:2: `slow` is none of"),
            ("calls A\n    fn a(b: [Missing]?)", "A.a: there is no type `Missing`"),
            ("calls A\n    fn a()\ncalls B\n    fn a()", "B.a: another call has this name"),
        ] {
            let found = parse(Platform::Web, source).unwrap_err();
            assert!(found.starts_with(error), "{found}");
        }
    }
}
