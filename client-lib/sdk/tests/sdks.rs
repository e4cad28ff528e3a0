//! Checks the sources of the SDKs against the definitions, and against each other.

#![allow(clippy::unwrap_used, reason = "a test")]

use std::collections::BTreeSet;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use rove_sdk::Platform::{self, Native, Web};

/// The methods that only one family of SDKs has, with the reasons.
const DIFFERENCES: &[(Platform, &str, &str, &str)] = &[
    (Native, "Client", "pause resume", "a browser suspends a page without its help"),
    (Native, "Client", "stateAfter watchPresence presenceAfter", "UniFFI has no generators and no generic feeds"),
    (Native, "Client", "openAsUser", "UniFFI takes no functions"),
    (Web, "Client", "logInAsUser", "the native packages build it from `openAsUser`"),
    (Web, "Client", "states", "the native packages build it from `stateAfter`"),
    (Web, "Client", "encryption", "another tab can change the keys; a native app makes all calls itself"),
    (Native, "Client", "askAboutReaders", "each new engine needs it before its first post, so the web has an option"),
    (Native, "Client", "decrypted", "it is for programs that read once and end; a page follows feeds"),
    (Web, "Client", "resetPassword spans", "they need the wasm; the native SDKs have plain functions"),
    (
        Web,
        "Client",
        "prepare preview previewUrl avatarUrl download stream fileUrl save",
        "a browser has blobs and URLs, and names files by ids",
    ),
    (Native, "Conversation", "preview readFile saveFile", "an app has paths, and names files by items"),
    (Native, "Conversation", "forwardFiles", "`forward` of the web takes the item, with its files"),
    (Native, "Conversation", "sendData sendFilesData editData", "a new argument would break compiled Kotlin apps"),
    (Web, "Conversation", "summaries", "`summary` waits for the worker there; a native app calls it after each change"),
];

fn library() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("..")
}

fn first_word(text: &str) -> &str {
    text.split(|letter: char| !letter.is_alphanumeric() && letter != '_').next().unwrap_or_default()
}

/// Returns the lines of each block that begins with `start`.
fn blocks<'a>(source: &'a str, start: &'a str) -> impl Iterator<Item = &'a str> {
    source.split(start).skip(1).flat_map(|rest| rest.lines().take_while(|line| *line != "}"))
}

/// Returns the public methods and properties of a class, in lower case and without underscores.
fn methods(platform: Platform, class: &str) -> BTreeSet<String> {
    let mut names = rove_sdk::methods(platform, class).unwrap();
    if platform == Native {
        for file in fs::read_dir(library().join("ffi/src")).unwrap() {
            let source = fs::read_to_string(file.unwrap().path()).unwrap().replace('\r', "");
            let start = format!("#[uniffi::export]\nimpl {class} {{");
            let functions = blocks(&source, &start).filter_map(|line| line.strip_prefix("    pub ")?.split_once("fn "));
            names.extend(functions.map(|(_, rest)| first_word(rest).to_owned()));
        }
    } else {
        let source = fs::read_to_string(library().join(format!("web/src/{}.ts", class.to_lowercase()))).unwrap();
        for line in blocks(&source, &format!("export class {class} {{")).filter_map(|line| line.strip_prefix("  ")) {
            let modifiers = ["static ", "async ", "get ", "readonly ", "*"];
            names.push(first_word(modifiers.iter().fold(line, |line, word| line.trim_start_matches(word))).to_owned());
        }
    }
    names.retain(|name| !["", "constructor", "private"].contains(&name.as_str()));
    names.iter().map(|name| name.replace('_', "").to_lowercase()).collect()
}

#[test]
fn all_sdks_have_the_same_methods_except_for_a_reason() {
    for class in ["Client", "Conversation"] {
        for (platform, other) in [(Native, Web), (Web, Native)] {
            let listed = DIFFERENCES.iter().filter(|(on, of, ..)| (*on, *of) == (platform, class));
            let listed: BTreeSet<_> =
                listed.flat_map(|(_, _, names, _)| names.split(' ').map(str::to_lowercase)).collect();
            let only = &methods(platform, class) - &methods(other, class);
            assert_eq!(only, listed, "methods of {class} that only {platform:?} has");
        }
    }
}

#[test]
fn the_committed_code_is_current_and_a_change_of_it_is_found() {
    let copy = Path::new(env!("CARGO_TARGET_TMPDIR")).join(format!("generated-{}", std::process::id()));
    let run = |flags: &[&str]| Command::new(env!("CARGO_BIN_EXE_sdkgen")).args(flags).arg(&copy).output().unwrap();
    let plants = [
        ("src/client/calls.rs", "api().pin(", "api().unpin("),
        ("web/src/types.ts", "isBot: boolean", "isBot: string"),
        ("web/src/calls.ts", "\"setTyping\"", "\"setTiping\""),
        ("web/src/client.ts", "call(\"block\"", "call(\"unblock\""),
        ("web/src/conversation.ts", "items(last = 50)", "items(last = 5)"),
        ("c/calls.d.ts", "\"sendFiles\"", "\"sendFile\""),
    ];
    for (name, ..) in plants {
        fs::create_dir_all(copy.join(name).parent().unwrap()).unwrap();
        fs::copy(library().join(name), copy.join(name)).unwrap();
    }
    let checked = run(&["--check"]);
    assert!(checked.status.success(), "{}", String::from_utf8_lossy(&checked.stderr));

    for (name, old, new) in plants {
        let source = fs::read_to_string(copy.join(name)).unwrap().replace('\r', "");
        fs::write(copy.join(name), source.replace(old, new)).unwrap();
        let checked = run(&["--check"]);
        assert!(!checked.status.success() && String::from_utf8_lossy(&checked.stderr).contains(name), "{name}");
        assert!(run(&[]).status.success());
        assert_eq!(fs::read_to_string(copy.join(name)).unwrap(), source);
    }
    fs::remove_dir_all(copy).unwrap();
}
