//! Generates the Rust code of `rove-ffi`, `rove-wasm` and `rove-c`.
//!
//! Each gets a module `app` with the types that an app sees; except in `rove-ffi`, they are only
//! markers. A value of the core becomes one through the shell's trait `Show<T>`. So the compiler
//! rejects an expression whose value does not fit the declared type.

use crate::definition::{Definition, Item, Kind, Member, Type};
use crate::docs;
use crate::lines::Platform::{C, Native, Web};

/// One rule serves all declarations, so the code is not as short as that of a person.
const ALLOW: &str =
    "#[allow(unused, unreachable_patterns, unreachable_pub, missing_docs, clippy::all, clippy::pedantic)]";
const COMMENT_WIDTH: usize = 96;

pub(crate) fn files(all: &Definition) -> Vec<(String, String)> {
    let mut files = Vec::new();
    let mut app = String::new();
    let mut conversions = String::new();
    for item in &all.items {
        match item.kind {
            Kind::Calls | Kind::Feeds => {
                let name = item.name.to_lowercase();
                let code = group(all, item);
                let code = format!("{ALLOW}\nmod {name}_calls {{\nuse super::*;\nuse crate::types::*;\n{code}}}\n");
                files.push((format!("{name}.rs"), code));
            }
            Kind::Enum => conversions += &enum_conversions(all, item),
            Kind::Record => conversions.extend([show_record(all, item), take_record(all, item)]),
            Kind::Input => conversions += &take_record(all, item),
            Kind::Options => {}
        }
        app += &declaration(all, item);
    }
    let shared = include_str!("../shared.rs");
    let code = format!(
        "{ALLOW}\npub mod app {{\n{app}}}\n{ALLOW}\nmod shared {{\nuse super::*;\n{shared}\n{conversions}}}\n\
         pub(crate) use shared::*;\n"
    );
    files.push(("types.rs".to_owned(), code));
    files
}

fn each(members: &[Member], code: impl Fn(&Member) -> String) -> String {
    members.iter().map(code).collect()
}

fn docs(lines: &[String]) -> String {
    docs::wrap(lines, COMMENT_WIDTH, docs::native).iter().flat_map(|line| ["/// ", line, "\n"]).collect()
}

/// Returns the type that an app sees.
fn shown(type_: &Type) -> String {
    match type_ {
        Type::Scalar { native, .. } => (*native).to_owned(),
        Type::Named(name) => format!("crate::types::app::{name}"),
        Type::Optional(inner) => format!("Option<{}>", shown(inner)),
        Type::List(inner) => format!("Vec<{}>", shown(inner)),
        Type::Map(key, value) => format!("std::collections::HashMap<{}, {}>", shown(key), shown(value)),
    }
}

/// Returns the type of an argument in an expression.
fn taken(all: &Definition, type_: &Type) -> String {
    match type_ {
        Type::Scalar { rust, .. } => (*rust).to_owned(),
        Type::Named(name) => source(all.item(name)),
        Type::Optional(inner) => format!("Option<{}>", taken(all, inner)),
        Type::List(inner) => format!("Vec<{}>", taken(all, inner)),
        Type::Map(key, value) => format!("Vec<({}, {})>", taken(all, key), taken(all, value)),
    }
}

fn tuple<'a>(parts: impl Iterator<Item = &'a String>) -> String {
    let parts: Vec<&str> = parts.map(String::as_str).collect();
    if let [only] = parts[..] { only.to_owned() } else { format!("({})", parts.join(", ")) }
}

fn source(item: &Item) -> String {
    tuple(item.sources.iter().map(|(_, type_)| type_))
}

fn show(type_: &Type, expression: &str) -> String {
    format!("Show::<{}>::show(&({expression}))", shown(type_))
}

fn declaration(all: &Definition, item: &Item) -> String {
    let name = &item.name;
    let about = docs(&item.docs);
    match (all.platform, item.kind) {
        (Web | C, Kind::Enum | Kind::Record) => format!("pub enum {name} {{}}\n"),
        (Web | C, Kind::Feeds) => {
            let feeds = each(&item.members, |feed| format!("pub type {} = {};\n", feed.name, shown(&feed.type_)));
            format!("#[allow(non_camel_case_types)]\npub mod feeds {{\n{feeds}}}\n")
        }
        (Native, Kind::Enum) => {
            let variants = each(&item.members, |variant| {
                let number = variant.default.as_ref().map(|number| format!(" = {number}")).unwrap_or_default();
                format!("{}{}{number},\n", docs(&variant.docs), variant.name)
            });
            let repr = if item.members.iter().any(Member::is_optional) { "#[repr(i32)]\n" } else { "" };
            let derive = "#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, uniffi::Enum)]";
            format!("{about}{derive}\n{repr}pub enum {name} {{\n{variants}}}\n")
        }
        (Native, Kind::Record) => {
            let fields = each(&item.members, |field| {
                let default = match field.default.as_deref() {
                    None => String::new(),
                    Some("{}") => "#[uniffi(default)]\n".to_owned(),
                    Some(value) => format!("#[uniffi(default = {value})]\n"),
                };
                format!("{}{default}pub {}: {},\n", docs(&field.docs), field.name, shown(&field.type_))
            });
            format!("{about}#[derive(Debug, Clone, PartialEq, Eq, uniffi::Record)]\npub struct {name} {{\n{fields}}}\n")
        }
        _ => String::new(),
    }
}

fn impl_show(all: &Definition, item: &Item, body: &str) -> String {
    let app = format!("app::{}", item.name);
    let source = source(item);
    let result = if all.platform == Native { &app } else { "Value" };
    format!("impl Show<{app}> for {source} {{\nfn show(&self) -> {result} {{\n{body}\n}}\n}}\n")
}

/// `body` converts `given`.
fn impl_take(all: &Definition, item: &Item, body: &str) -> String {
    let name = &item.name;
    let source = source(item);
    let (trait_, function) = match all.platform {
        Native => (format!("Take<'_, app::{name}>"), format!("take(given: &app::{name}) -> Result<Self, Error>")),
        _ => ("FromValue<'_>".to_owned(), "from_value(given: &Value) -> Option<Self>".to_owned()),
    };
    format!("impl {trait_} for {source} {{\nfn {function} {{\n{body}\n}}\n}}\n")
}

fn enum_conversions(all: &Definition, item: &Item) -> String {
    let name = &item.name;
    let source = source(item);
    let mut shows = String::new();
    let mut others = String::new();
    let mut takes = String::new();
    let mut is_argument = true;
    for variant in &item.members {
        let app = match all.platform {
            Native => format!("app::{name}::{}", variant.name),
            _ => format!("{:?}", variant.web_name),
        };
        for (index, pattern) in variant.body.as_ref().unwrap_or(&variant.name).split(" | ").enumerate() {
            if pattern == "_" {
                others = format!("_ => {app},\n");
            } else {
                shows.extend([format!("{source}::{pattern} => {app},\n")]);
                takes.extend((index == 0).then(|| format!("{app} => {source}::{pattern},\n")));
                // An app cannot give the fields of a variant.
                is_argument &= pattern.chars().all(char::is_alphanumeric);
            }
        }
    }
    let (shows, takes) = match all.platform {
        Native => (
            format!("match *self {{\n{shows}{others}}}"),
            format!("Ok(match given {{\n{takes}_ => return Err(unknown({name:?})),\n}})"),
        ),
        _ => (
            format!("Value::from(match *self {{\n{shows}{others}}})"),
            format!("Some(match given.to::<&str>()? {{\n{takes}_ => return None,\n}})"),
        ),
    };
    impl_show(all, item, &shows) + &if is_argument { impl_take(all, item, &takes) } else { String::new() }
}

fn show_record(all: &Definition, item: &Item) -> String {
    let value = |field: &Member| {
        let is_source = item.sources.iter().any(|(name, _)| *name == field.name);
        let plain = if is_source { field.name.clone() } else { format!("it.{}", field.name) };
        show(&field.type_, field.body.as_ref().unwrap_or(&plain))
    };
    let body = if all.platform == Native {
        let fields = each(&item.members, |field| format!("{}: {},\n", field.name, value(field)));
        format!("app::{} {{\n{fields}}}", item.name)
    } else {
        let names = each(&item.members, |field| format!("{} ", field.web_name));
        let fields = each(&item.members, |field| format!("fields.add({});\n", value(field)));
        format!("let mut fields = Fields::new({names:?});\n{fields}fields.into()")
    };
    impl_show(all, item, &format!("let {} = self;\n{body}", tuple(item.sources.iter().map(|(name, _)| name))))
}

fn take_record(all: &Definition, item: &Item) -> String {
    let Some(body) = &item.body else { return String::new() };
    let fields = each(&item.members, |field| take(all, field, true));
    impl_take(all, item, &format!("{fields}{}({body})", if all.platform == Native { "Ok" } else { "Some" }))
}

/// Returns the statements that bind an argument of a call, or a field of the record `given`.
fn take(all: &Definition, member: &Member, is_field: bool) -> String {
    let Member { name, web_name, .. } = member;
    if !is_field && let Some(item) = all.flattened(member) {
        let whole = item.body.as_ref().map(|body| format!("let {name} = {body};\n")).unwrap_or_default();
        return each(&item.members, |field| take(all, field, false)) + &whole;
    }
    let type_ = taken(all, &member.type_);
    let value = if all.platform == Native {
        format!("Take::take(&{}{name})?", if is_field { "given." } else { "" })
    } else if type_ == "bool" && member.default.as_deref() != Some("true") {
        format!("given.flag({web_name:?})")
    } else {
        let get = if is_field { format!("given.field({web_name:?}).to") } else { "given.get".to_owned() };
        let key = if is_field { String::new() } else { format!("{web_name:?}") };
        match member.default.as_deref() {
            None => format!("{get}({key})?"),
            Some("[]") => format!("{get}::<Option<{type_}>>({key})?.unwrap_or_default()"),
            Some(value) => format!("{get}::<Option<{type_}>>({key})?.unwrap_or({value})"),
        }
    };
    format!("let {name}: {type_} = {value};\n")
}

/// Returns the expression of a call. `api.NAME(…)` is a call of the core in the wasm, and the
/// method of `rove-client` elsewhere.
fn expression(all: &Definition, group: &Item, call: &Member) -> String {
    let body = call.body.clone().unwrap_or_else(|| {
        let is_list = |argument: &Member| matches!(argument.type_, Type::List(_));
        let arguments = each(&call.arguments, |it| format!("{}{}, ", if is_list(it) { "&" } else { "" }, it.name));
        // A future that borrows a list must own it.
        let wait = if call.arguments.iter().any(is_list) && !call.is("local") { ".await?" } else { "" };
        let future = format!("api.{}({arguments})", call.name);
        if call.is("infallible") { format!("sure({future}){wait}") } else { future + wait }
    });
    let mut parts = body.split("api.");
    let first = parts.next().unwrap_or_default().to_owned();
    parts.fold(first, |code, part| match all.platform {
        Web if group.name == "Conversation" => code + "this.api." + &part.replacen('(', "(conversation, ", 1),
        Web => code + "this.api." + part,
        _ => code + "this." + part,
    })
}

/// Returns the names of arguments in JSON, and those of their fields after a dot.
fn paths(all: &Definition, members: &[Member]) -> Vec<String> {
    let mut found = Vec::new();
    for member in members {
        if let Some(options) = all.flattened(member) {
            found.extend(paths(all, &options.members));
            continue;
        }
        found.push(member.web_name.clone());
        let mut type_ = &member.type_;
        while let Type::Optional(inner) | Type::List(inner) = type_ {
            type_ = inner;
        }
        if let Type::Named(name) = type_
            && matches!(all.item(name).kind, Kind::Input | Kind::Record)
        {
            found.extend(paths(all, &all.item(name).members).iter().map(|path| format!("{}.{path}", member.web_name)));
        }
    }
    found
}

fn group(all: &Definition, group: &Item) -> String {
    let name = &group.name;
    if all.platform == Native {
        return format!("#[uniffi::export]\nimpl {name} {{\n{}}}\n", each(&group.members, |it| method(all, group, it)));
    }
    let arms = each(&group.members, |call| {
        let takes = each(&call.arguments, |it| take(all, it, false));
        let body = expression(all, group, call);
        let started = if group.kind == Kind::Feeds {
            if all.platform == C { format!("Box::pin(async move {{ Ok({body}) }})") } else { body }
        } else if call.is("local") {
            format!("done({})", show(&call.type_, &body))
        } else if body.contains(".await") {
            format!("Box::pin(async move {{ Ok({}) }})", show(&call.type_, &body))
        } else if all.platform == C {
            format!("Box::pin(async move {{ Ok({}) }})", show(&call.type_, &format!("{body}.await?")))
        } else {
            format!("crate::calls::start::<{}, _, _>({body})", shown(&call.type_))
        };
        let guard = if call.is("mls") && all.platform == Web { "crate::encryption::check()?;\n" } else { "" };
        format!("{:?} => {{\n{guard}{takes}{started}\n}}\n", call.wasm_name())
    });
    if all.platform == C {
        let owner = group.sources.first().map_or(name, |(_, owner)| owner);
        let result = if group.kind == Kind::Feeds { "Opening" } else { "Started" };
        let fields = each(&group.members, |call| {
            let mut paths = paths(all, &call.arguments);
            if name == "Conversation" {
                paths.insert(0, "conversation".to_owned());
            }
            format!("({:?}, &{paths:?}),\n", call.wasm_name())
        });
        return format!(
            "pub(super) const FIELDS: crate::fields::FieldTable = &[{fields}];\n\
             pub(super) fn start<'a>(this: &'a {owner}, name: &str, given: &'a Value) \
             -> Result<Option<{result}<'a>>> {{\nOk(Some(match name {{\n{arms}_ => return Ok(None),\n}}))\n}}\n"
        );
    }
    let owner = group.sources.first().map_or("Call", |(_, owner)| owner);
    let result = if group.kind == Kind::Feeds { "(Kind, usize)" } else { "Started<'a>" };
    let id =
        if name == "Conversation" { "let conversation: ConversationId = given.get(\"conversation\")?;" } else { "" };
    format!(
        "impl {owner}<'_> {{\n\
         pub(crate) fn of_{}<'a>(&'a self, name: &str, given: &'a Value) -> Result<Option<{result}>> {{\n\
         let this = self;\n{id}\nOk(Some(match name {{\n{arms}_ => return Ok(None),\n}}))\n}}\n}}\n",
        name.to_lowercase()
    )
}

/// Returns a method for UniFFI.
fn method(all: &Definition, group: &Item, call: &Member) -> String {
    let mut arguments = Vec::new();
    let mut about = docs(&call.docs);
    for argument in &call.arguments {
        arguments.extend_from_slice(all.flattened(argument).map_or(std::slice::from_ref(argument), |it| &it.members));
    }
    for argument in arguments.iter().filter(|argument| !argument.docs.is_empty()) {
        about.extend([format!("///\n/// `{}`: {}\n", argument.name, argument.docs.join(" "))]);
    }
    let optional = arguments.iter().filter(|argument| argument.is_optional());
    let defaults: Vec<_> =
        optional.map(|it| format!("{} = {}", it.name, it.default.as_deref().unwrap_or("None"))).collect();
    if !defaults.is_empty() {
        about.extend([format!("#[uniffi::method(default({}))]\n", defaults.join(", "))]);
    }
    let takes = each(&call.arguments, |it| take(all, it, false));
    let mut body = expression(all, group, call);
    if !call.is("local") && !body.contains(".await") {
        body += ".await?";
    }
    let work = format!("{takes}Ok::<_, RoveError>({})", show(&call.type_, &body));
    let (kind, work) =
        if call.is("local") { ("fn", work) } else { ("async fn", format!("run(async move {{\n{work}\n}}).await")) };
    let name = &call.name;
    let result = shown(&call.type_);
    let arguments = each(&arguments, |argument| format!(", {}: {}", argument.name, shown(&argument.type_)));
    format!(
        "{about}pub {kind} {name}(&self{arguments}) -> Result<{result}, RoveError> {{\n\
         let this = self.get()?;\n{work}\n}}\n"
    )
}
