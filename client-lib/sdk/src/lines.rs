//! Selects the lines of a definition that apply to one platform.

use crate::Result;

/// A family of SDKs.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Platform {
    /// Python, Kotlin and Swift.
    Native,
    /// TypeScript.
    Web,
    /// The C API. It has the names and types of `Web`, and runs on `rove-client` like `Native`.
    C,
    /// `rove-client`.
    Rust,
}

impl Platform {
    /// Removes a prefix such as `web:` or `native, rust:`, and also returns its platforms.
    fn strip(text: &str) -> Option<(Vec<Self>, &str)> {
        let (names, rest) = text.split_once(": ")?;
        let named = [("native", Self::Native), ("web", Self::Web), ("c", Self::C), ("rust", Self::Rust)];
        let platform = |name| Some(named.iter().find(|(known, _)| *known == name)?.1);
        Some((names.split(", ").map(platform).collect::<Option<_>>()?, rest))
    }

    /// Returns the platform whose names, types and documentation this one has.
    pub(crate) fn family(self) -> Self {
        if self == Self::C { Self::Web } else { self }
    }
}

/// A declaration: `HEAD = BODY`.
#[derive(Debug, Default)]
pub(crate) struct Line {
    pub(crate) number: usize,
    pub(crate) is_member: bool,
    pub(crate) docs: Vec<String>,
    pub(crate) head: String,
    pub(crate) body: Option<String>,
    /// True if the platform does not have it.
    pub(crate) is_absent: bool,
}

impl Line {
    /// Replaces the parts that `text` has, as far as they apply.
    fn set(&mut self, text: &str, takes_head: bool, takes_body: bool) {
        let text = format!(" {text}");
        let (head, body) = text.split_once(" = ").map_or((text.as_str(), None), |(head, body)| (head, Some(body)));
        if takes_head && !head.is_empty() {
            head.trim().clone_into(&mut self.head);
        }
        if takes_body && let Some(body) = body {
            self.body = Some(body.to_owned());
        }
    }
}

/// Returns the lines of `platform`. Where it has no expression, it takes that of `expressions`.
pub(crate) fn select(source: &str, platform: Platform, expressions: Platform) -> Result<Vec<Line>> {
    let is_own = |named: &[Platform]| named.contains(&platform) || named.contains(&platform.family());
    let mut joined: Vec<(usize, String)> = Vec::new();
    for (number, text) in (1..).zip(source.lines()) {
        match joined.last_mut() {
            Some((_, last)) if text.starts_with("        ") => last.extend([" ", text.trim()]),
            _ => joined.push((number, text.to_owned())),
        }
    }
    let mut lines = Vec::<Line>::new();
    let mut docs = Vec::new();
    for (number, text) in joined {
        let is_member = text.starts_with(' ');
        let text = text.trim();
        if let Some(doc) = text.strip_prefix("///").map(str::trim) {
            let (named, doc) = Platform::strip(doc).unwrap_or((vec![platform], doc));
            docs.extend(is_own(&named).then(|| doc.to_owned()));
        } else if let Some((named, text)) = Platform::strip(text) {
            let last = lines.last_mut().ok_or(format!("{number}: there is no line that this one could change"))?;
            let is_none = text.split([',', ' ']).next() == Some("none");
            if is_none && !text.starts_with("none, because ") {
                return Err(format!("{number}: the SDKs may differ only for a reason; write `none, because …`"));
            } else if is_none {
                last.is_absent |= is_own(&named);
            } else {
                last.set(text, is_own(&named), named.contains(&platform) || named.contains(&expressions));
            }
        } else if !text.is_empty() && !text.starts_with("//") {
            let mut line = Line { number, is_member, docs: std::mem::take(&mut docs), ..Line::default() };
            // The common expressions call `rove-client`, so they cannot be its own.
            line.set(text, true, platform != Platform::Rust);
            lines.push(line);
        }
    }
    Ok(lines)
}

/// Splits a list at the commas that are outside of brackets.
pub(crate) fn split(list: &str) -> impl Iterator<Item = &str> {
    let mut depth = 0;
    let is_comma = move |letter| {
        depth += i32::from("(<[{".contains(letter)) - i32::from(")>]}".contains(letter));
        letter == ',' && depth == 0
    };
    list.split(is_comma).map(str::trim).filter(|part| !part.is_empty())
}

/// Converts `NameTaken` or `name_taken` to `nameTaken`.
pub(crate) fn camel(name: &str) -> String {
    let word = |(index, word): (usize, &str)| {
        let (first, rest) = word.split_at_checked(1).unwrap_or(("", word));
        (if index == 0 { first.to_lowercase() } else { first.to_uppercase() }) + rest
    };
    name.split('_').enumerate().map(word).collect()
}
