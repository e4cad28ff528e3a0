//! Generates the methods of `Client` and `Conversation` in `rove-client`.

use crate::definition::{Definition, Item, Member, Type};
use crate::docs;

const HEAD: &str = "\
    // Generated from client-lib/sdk by `cargo run -p rove-sdk`. Do not edit.\n\n\
    //! The calls of `calls.rove` and `rust.rove`. Most only forward to [`rove_client_core::api`].\n\n\
    #![allow(clippy::wildcard_imports, reason = \"the definitions may use all public names\")]\n\n\
    use crate::ids::*;\nuse crate::registry::*;\nuse crate::*;\n";
const COMMENT_WIDTH: usize = 92;
const CODE_WIDTH: usize = 120;

/// Returns `src/client/calls.rs`.
pub(crate) fn calls(all: &Definition) -> String {
    let mut code = HEAD.to_owned();
    for class in [all.item("Client"), all.item("Conversation")] {
        let methods: Vec<String> = class.members.iter().map(|call| method(all, class, call)).collect();
        code.extend(["\nimpl ", &class.name, " {\n", &methods.join("\n"), "}\n"]);
    }
    code
}

/// Returns the Rust type behind a declared one, such as `AccountInfo` for `Account`. Any other name
/// is that of Rust already.
fn rust_name<'a>(all: &'a Definition, name: &'a str) -> &'a str {
    let mut sources = all.items.iter().filter(|item| item.name == name).flat_map(|item| &item.sources);
    let main = sources.find(|(source, _)| source.is_empty() || source == "it");
    main.map_or(name, |(_, type_)| type_.trim_start_matches('&'))
}

/// An argument borrows its texts and lists, and a result owns them.
fn type_of(all: &Definition, type_: &Type, is_argument: bool) -> String {
    let inner = |type_| type_of(all, type_, is_argument);
    match type_ {
        Type::Scalar { rust: "&str", .. } if !is_argument => "String".to_owned(),
        Type::Scalar { rust, .. } => (*rust).to_owned(),
        Type::Named(name) => rust_name(all, name).to_owned(),
        Type::Optional(type_) => format!("Option<{}>", inner(type_)),
        Type::List(type_) if is_argument => format!("&[{}]", inner(type_)),
        Type::List(type_) => format!("Vec<{}>", inner(type_)),
        Type::Map(key, value) => format!("Vec<({}, {})>", inner(key), inner(value)),
    }
}

/// Makes a link of each name that begins with a type or with `crate::`.
fn link(all: &Definition, name: &str) -> String {
    match name.split_once("::") {
        Some(("crate", function)) => format!("[`{function}`]"),
        _ if !name.starts_with(char::is_uppercase) => format!("`{name}`"),
        Some((owner, member)) => format!("[`{}::{member}`]", rust_name(all, owner)),
        None => format!("[`{}`]", rust_name(all, name)),
    }
}

fn comment(all: &Definition, call: &Member) -> String {
    let mut lines = docs::wrap(&call.docs, COMMENT_WIDTH, |name| link(all, name));
    if let Some(blank) = lines.windows(2).position(|pair| pair[0].is_empty() && pair[1].starts_with("Fails ")) {
        lines.insert(blank + 1, "# Errors".to_owned());
    }
    lines.iter().flat_map(|line| ["    ///", if line.is_empty() { "" } else { " " }, line, "\n"]).collect()
}

fn method(all: &Definition, class: &Item, call: &Member) -> String {
    let mut parameters = vec!["&self".to_owned()];
    let mut passed = Vec::new();
    for Member { name, type_, .. } in &call.arguments {
        let type_ = type_of(all, type_, true);
        let is_item = type_ == "ItemId";
        parameters.push(format!("{name}: {}", if is_item { "impl Into<ItemId>" } else { &type_ }));
        passed.push(format!("{name}{}", if is_item { ".into()" } else { "" }));
    }

    let start = format!("    pub {}fn {}(", if call.is("local") { "" } else { "async " }, call.name);
    let result = type_of(all, &call.type_, false);
    let result = if call.is("local") || call.is("infallible") { result } else { format!("Result<{result}, Error>") };
    let mut head = format!("{start}{}) -> {result} {{", parameters.join(", "));
    if head.len() > CODE_WIDTH {
        head = format!("{start}\n        {},\n    ) -> {result} {{", parameters.join(",\n        "));
    }

    let mut body = call.body.clone().unwrap_or_else(|| format!("api.{}({})", call.name, passed.join(", ")));
    if let Some((before, after)) = body.split_once("api.") {
        let id = if class.name == "Conversation" { "(self.id(), " } else { "(" };
        body = format!("{before}self.api().{}", after.replacen('(', id, 1).replace(", )", ")"));
    }
    if !call.is("local") && !body.contains(".await") {
        body += ".await";
    }
    format!("{}{head}\n        {}\n    }}\n", comment(all, call), body.replace("; ", ";\n        "))
}
