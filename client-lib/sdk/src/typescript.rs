//! Generates the TypeScript of the npm package.

use crate::definition::{Definition, Item, Kind, Member, Type};
use crate::lines::Platform;
use crate::{Result, docs};

const HEAD: &str = "// Generated from client-lib/sdk by `cargo run -p rove-sdk`. Do not edit.\n";
/// The line in a class after which all is generated, up to the end of the class.
const MARK: &str = "  // The rest of this class is generated from client-lib/sdk/calls.rove. Do not edit.\n";
const ABOUT_C: &str = "//\n\
    // The calls of the C API: their names, and the JSON of their arguments and results.\n\
    // docs/sdk/c.md shows how to read this file.\n";
const COMMENT_WIDTH: usize = 100;
/// Prettier checks the classes, so their methods must break where it would break them.
const CODE_WIDTH: usize = 120;

/// Returns `types.ts`.
pub(crate) fn types(all: &Definition) -> String {
    let about = "//\n\
        // The values that an app receives and passes. All are plain data, and can be sent to a\n\
        // worker. Ids are opaque strings. A later version may add members to a union, so give\n\
        // every `switch` a default.\n";
    format!("{HEAD}{about}\nexport type * from \"./file-types.ts\";\n{}", declarations(all, false, ""))
}

/// Returns the names, arguments and results of the wasm or of the C API.
pub(crate) fn calls(all: &Definition) -> String {
    let (about, types) = if all.platform == Platform::C { (ABOUT_C, "../web/src") } else { ("", ".") };
    let mut code = format!("{HEAD}{about}\nimport type * as T from \"{types}/types.ts\";\n");
    for (name, kind) in [("Calls", Kind::Calls), ("Feeds", Kind::Feeds)] {
        code.extend(["\nexport interface ", name, " {\n"]);
        for group in all.items.iter().filter(|item| item.kind == kind) {
            code.extend(group.members.iter().map(|call| signature(all, group, call)));
        }
        code += "}\n";
    }
    code + &declarations(all, true, "T.")
}

/// Replaces the generated methods in the source of a class.
pub(crate) fn with_methods(all: &Definition, class: &str, source: &str) -> Result<String> {
    let parts = source
        .split_once(MARK)
        .and_then(|(before, rest)| Some((before, format!("\n{rest}").split_once("\n}\n")?.1.to_owned())));
    let (before, after) = parts.ok_or(format!("the class must have this line:\n{MARK}"))?;
    let methods: String = all.item(class).members.iter().map(|call| method(all, class, call)).collect();
    Ok(format!("{before}{MARK}{methods}}}\n{after}"))
}

/// Returns the documentation of an item or a member. The variants of `listed` follow as a list.
fn comment(indent: &str, docs: &[String], listed: &[Member]) -> String {
    let variants = listed.iter().filter(|variant| !variant.docs.is_empty());
    let variants = variants.map(|variant| format!("- `{}`: {}", variant.web_name, variant.docs.join(" ")));
    let docs: Vec<String> = docs.iter().cloned().chain(variants).collect();
    let lines = docs::wrap(&docs, COMMENT_WIDTH - indent.len() - " * ".len(), docs::typescript);
    match &lines[..] {
        [] => String::new(),
        [line] if indent.len() + line.chars().count() + 7 <= COMMENT_WIDTH => format!("{indent}/** {line} */\n"),
        _ => {
            let start = |line: &str| if line.is_empty() { " *" } else { " * " };
            let lines: String = lines.iter().flat_map(|line| [indent, start(line), line, "\n"]).collect();
            format!("{indent}/**\n{lines}{indent} */\n")
        }
    }
}

/// `prefix` comes before the names of `types.ts`.
fn type_of(all: &Definition, type_: &Type, prefix: &str) -> String {
    match type_ {
        Type::Scalar { typescript, .. } => (*typescript).to_owned(),
        Type::Optional(inner) => type_of(all, inner, prefix) + " | undefined",
        Type::List(inner) => format!("readonly {}[]", type_of(all, inner, prefix)),
        Type::Map(key, value) => {
            format!("Readonly<Record<{}, {}>>", type_of(all, key, prefix), type_of(all, value, prefix))
        }
        Type::Named(name) => match all.item(name) {
            item if !item.is_inline => format!("{}{}", if item.is_internal { "" } else { prefix }, item.web_name),
            item if item.kind == Kind::Enum => union(item),
            item => object(all, &item.members, item.kind != Kind::Record, prefix),
        },
    }
}

fn union(item: &Item) -> String {
    item.members.iter().map(|variant| format!("{:?}", variant.web_name)).collect::<Vec<_>>().join(" | ")
}

/// A default makes a field optional only in a value that an app passes.
fn field(all: &Definition, field: &Member, is_passed: bool, prefix: &str) -> String {
    let (type_, is_optional) = match &field.type_ {
        Type::Optional(inner) => (&**inner, true),
        type_ => (type_, is_passed && field.default.is_some()),
    };
    format!("{}{}: {}", field.web_name, if is_optional { "?" } else { "" }, type_of(all, type_, prefix))
}

fn object(all: &Definition, members: &[Member], is_passed: bool, prefix: &str) -> String {
    let modifier = if is_passed { "" } else { "readonly " };
    let fields: Vec<_> = members.iter().map(|it| modifier.to_owned() + &field(all, it, is_passed, prefix)).collect();
    format!("{{ {} }}", fields.join("; "))
}

fn declarations(all: &Definition, is_internal: bool, prefix: &str) -> String {
    let mut code = String::new();
    for item in all.items.iter().filter(|item| item.is_internal == is_internal && !item.is_inline) {
        let name = &item.web_name;
        if item.kind == Kind::Enum {
            code.extend([
                "\n",
                &comment("", &item.docs, &item.members),
                "export type ",
                name,
                " = ",
                &union(item),
                ";\n",
            ]);
        } else if !matches!(item.kind, Kind::Calls | Kind::Feeds) {
            let extends = item.extends.as_ref().map(|parent| format!(" extends {parent}")).unwrap_or_default();
            code.extend(["\n", &comment("", &item.docs, &[]), "export interface ", name, &extends, " {\n"]);
            for member in &item.members {
                code.extend([&field_comment(all, member), "  readonly "]);
                code.extend([&field(all, member, item.kind != Kind::Record, prefix), ";\n"]);
            }
            code += "}\n";
        }
    }
    code
}

/// A type that is spelled out has its documentation at the field.
fn field_comment(all: &Definition, field: &Member) -> String {
    let type_ = if let Type::Optional(inner) = &field.type_ { inner } else { &field.type_ };
    match type_ {
        Type::Named(name) if all.item(name).is_inline && field.docs.is_empty() => {
            let item = all.item(name);
            comment("  ", &item.docs, if item.kind == Kind::Enum { &item.members } else { &[] })
        }
        _ => comment("  ", &field.docs, &[]),
    }
}

/// The app owns the list that a call returns.
fn result(all: &Definition, call: &Member) -> String {
    type_of(all, &call.type_, "T.").trim_start_matches("readonly ").to_owned()
}

fn signature(all: &Definition, group: &Item, call: &Member) -> String {
    let (flat, plain): (Vec<_>, Vec<_>) = call.arguments.iter().cloned().partition(|it| all.flattened(it).is_some());
    let mut parts: Vec<_> = flat.iter().map(|argument| type_of(all, &argument.type_, "T.")).collect();
    parts.extend((!plain.is_empty()).then(|| object(all, &plain, true, "T.")));
    parts.extend((group.name == "Conversation").then(|| "{ conversation: string }".to_owned()));
    let arguments = if parts.is_empty() { "Record<never, never>".to_owned() } else { parts.join(" & ") };
    let about =
        if group.is_internal || all.platform == Platform::C { comment("  ", &call.docs, &[]) } else { String::new() };
    format!("{about}  {:?}: {{ args: {arguments}; result: {} }};\n", call.wasm_name(), result(all, call))
}

/// Returns a list on one line if it fits, or else with one entry on each line.
fn wrapped(indent: &str, start: &str, entries: &[String], end: &str) -> String {
    let space = if start.ends_with('{') && !entries.is_empty() { " " } else { "" };
    let line = format!("{indent}{start}{space}{}{space}{end}\n", entries.join(", "));
    if line.len() <= CODE_WIDTH + 1 {
        return line;
    }
    let entries: String = entries.iter().flat_map(|entry| [indent, "  ", entry, ",\n"]).collect();
    format!("{indent}{start}\n{entries}{indent}{end}\n")
}

fn method(all: &Definition, class: &str, call: &Member) -> String {
    let mut parameters = Vec::new();
    let mut passed = Vec::new();
    for argument in &call.arguments {
        let name = &argument.web_name;
        let flat = all.flattened(argument);
        parameters.push(match &argument.default {
            Some(value) => format!("{name} = {value}"),
            None if flat.is_some_and(|item| item.members.iter().all(Member::is_optional)) => {
                field(all, argument, true, "T.") + " = {}"
            }
            None => field(all, argument, true, "T."),
        });
        // Options come first, so that they cannot replace another argument.
        if flat.is_some() {
            passed.insert(0, format!("...{name}"));
        } else if argument.type_.is_json() {
            passed.push(format!("{name}: JSON.stringify({name})"));
        } else {
            passed.push(name.clone());
        }
    }
    passed.extend((class == "Conversation").then(|| "conversation: this.#openId()".to_owned()));
    let start =
        format!("return this.#caller.{}({:?}, {{", if call.is("once") { "once" } else { "call" }, call.wasm_name());
    let head = wrapped(
        "  ",
        &format!("async {}(", call.web_name),
        &parameters,
        &format!("): Promise<{}> {{", result(all, call)),
    );
    format!("\n{}{head}{}  }}\n", comment("  ", &call.docs, &[]), wrapped("    ", &start, &passed, "});"))
}
