//! Prepares the words of the provider for an error, the log and the terminal.

/// Enough for Entra, whose descriptions end with the ids that its support asks for.
const REASON_BYTES: usize = 500;
/// A shorter value is no secret, and hiding it would garble the words that contain it.
const SECRET_BYTES: usize = 8;

/// Returns one bounded line without invisible characters, and without the `secrets` of the request,
/// which some providers repeat.
pub(super) fn plain(text: &str, secrets: &[&str]) -> String {
    let secrets = secrets.iter().filter(|secret| secret.len() >= SECRET_BYTES);
    let text = secrets.fold(text.to_owned(), |text, secret| text.replace(secret, "…"));
    let words = text.split(|c: char| !(c.is_ascii_graphic() || c.is_alphanumeric() || c == '…'));
    let line = words.filter(|word| !word.is_empty()).collect::<Vec<_>>().join(" ");
    rove_text::cut(&line, REASON_BYTES).to_owned()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_reason_is_one_short_line_without_secrets() {
        let said = "AADSTS7: ungültig\r\nsecret: open sesame\u{1b}[2J\u{202e}end";
        assert_eq!(plain(said, &["open sesame", "e"]), "AADSTS7: ungültig secret: … [2J end");
        assert_eq!(plain(&"ü".repeat(9_000), &[]).len(), REASON_BYTES);
    }
}
