//! Writes the documentation of a definition with the names of one language.

use crate::lines::camel;

/// The errors of Rust, and what stands for each in Python, Kotlin and Swift. The manual's reference
/// reads this table too.
const ERRORS: &[(&str, &str)] = &[
    ("Error::Closed", "RoveError::Closed"),
    ("Error::InvalidArgument", "RoveError::InvalidInput"),
    ("Error::NeedsConsent", "RoveError::NeedsConsent"),
    ("Error::NotFound", "RoveError::NotFound"),
    ("Error::Store", "RoveError::StoreFailed"),
    ("Error::Timeout", "RoveError::Offline"),
    ("Error::TooLong", "RoveError::InvalidInput"),
    ("ErrorCode::NoKeys", "Obstacle::NoKeys"),
];

fn native_name(name: &str) -> &str {
    ERRORS.iter().find(|(rust, _)| *rust == name).map_or(name, |(_, native)| native)
}

/// Writes a name for Python, Kotlin and Swift.
pub(crate) fn native(name: &str) -> String {
    format!("`{}`", native_name(name))
}

/// Writes a name, such as `Right::Edit`, as TypeScript does.
pub(crate) fn typescript(name: &str) -> String {
    match native_name(name).split_once("::") {
        Some(("Right", right)) => format!("the right `{}`", camel(right)),
        Some(("RoveError", kind)) => format!("the kind `{}`", camel(kind)),
        Some(("ErrorCode", code)) => format!("the code `{}`", camel(code)),
        Some(("Obstacle", "NoKeys")) => "`lacksKeys`".to_owned(),
        Some(("Filter", filter)) => format!("the filter `{}`", camel(filter)),
        Some((_, variant)) if variant.starts_with(char::is_uppercase) => format!("`{}`", camel(variant)),
        Some((owner, member)) => format!("`{owner}.{}`", camel(member)),
        None if name.starts_with(char::is_lowercase) => format!("`{}`", camel(name)),
        None => format!("`{name}`"),
    }
}

/// Returns the lines of `docs` with at most `width` characters. `spell` replaces each name in
/// backticks. Paragraphs and the items of lists stay apart, and an example stays as it is.
pub(crate) fn wrap(docs: &[String], width: usize, spell: impl Fn(&str) -> String) -> Vec<String> {
    let mut paragraphs = Vec::new();
    for paragraph in docs.split(String::is_empty).filter(|paragraph| !paragraph.is_empty()) {
        if paragraph[0].starts_with("```") {
            paragraphs.push(paragraph.to_vec());
            continue;
        }
        let part = |(index, part): (usize, &str)| if index % 2 == 1 { spell(part) } else { part.to_owned() };
        let texts = paragraph.chunk_by(|_, next| !next.starts_with("- "));
        let texts = texts.map(|lines| lines.join(" ").split('`').enumerate().map(part).collect::<String>());
        paragraphs.push(texts.flat_map(|text| fill(&text, width)).collect());
    }
    paragraphs.join(&String::new())
}

fn fill(text: &str, width: usize) -> Vec<String> {
    let indent = if text.starts_with("- ") { "  " } else { "" };
    let mut lines: Vec<String> = Vec::new();
    for word in text.split(' ') {
        match lines.last_mut() {
            Some(line) if line.chars().count() + word.chars().count() < width => line.extend([" ", word]),
            Some(_) => lines.push(format!("{indent}{word}")),
            None => lines.push(word.to_owned()),
        }
    }
    lines
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn paragraphs_lists_and_examples_keep_their_form() {
        let docs = "One\n`a_b`.\n\n\n```\n  `a_b`\n```\n\nFails with:\n- `Error::TooLong` for much text.\n- More.\n\n";
        let docs: Vec<String> = docs.lines().map(str::to_owned).collect();
        assert_eq!(
            wrap(&docs, 30, typescript).join("\n"),
            "One `aB`.\n\n```\n  `a_b`\n```\n\nFails with:\n- the kind `invalidInput` for\n  much text.\n- More."
        );
    }
}
