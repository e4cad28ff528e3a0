//! Handles: the unique names of accounts.
//!
//! Two accounts must not have handles that look alike, because one account could impersonate the
//! other. Therefore:
//!
//! - A new handle contains only characters that are allowed in identifiers.
//! - A handle is stored in lower case.
//! - The unique key of a handle is its *skeleton* (UTS 39, section 4): the same text for all
//!   handles that a reader cannot distinguish, such as `alice` and the same word with a Cyrillic
//!   `а`.
//!
//! Unicode's tables differ between versions of this program, but apply must not depend on them
//! (decision "Closed apply"). So the node that receives a sign-up computes the key and puts it into
//! the command. Replicas only compare keys.
//!
//! Stored keys never change. With later tables, the handle of an older account may get another key
//! than the stored one. Therefore [`HandleLookup`] compares the handles themselves.

use std::fmt;

use rove_protocol::limits;
use serde::{Deserialize, Serialize};
use unicode_normalization::UnicodeNormalization;
use unicode_normalization::char::is_combining_mark;
use unicode_security::GeneralSecurityProfile as _;
use unicode_security::confusable_detection::skeleton;
use unicode_security::general_security_profile::IdentifierType;

use super::error::DirectoryError;
use super::rows::AccountRow;
use super::store::DirectoryRead;

/// The handle of a new account, with its unique key.
#[derive(Debug, Clone, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Handle {
    text: String,
    key: String,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum HandleError {
    #[error("the handle is empty; it needs 1 to {} bytes", limits::HANDLE)]
    Empty,
    #[error("the handle is too long; it may have at most {} bytes", limits::HANDLE)]
    TooLong,
    /// The character is not allowed in a handle, or not at its beginning.
    #[error("{}", refusal(*.0))]
    Character(char),
    #[error("the handle `everyone` is reserved, because @everyone addresses a whole group; choose another one")]
    Reserved,
}

/// Explains a refused character. Only one that may be invisible or confusing gets its code.
fn refusal(bad: char) -> String {
    let verb = if is_identifying(bad) && !forbidden(bad) { "begin with" } else { "contain" };
    let name = match bad {
        ' ' => return "a handle may not contain spaces; write it as one word, such as anna_berg".to_owned(),
        '!'..='~' => format!("{bad:?}"),
        _ => format!("{bad:?} (U+{:04X})", u32::from(bad)),
    };
    format!("a handle may not {verb} {name}; use letters, digits and signs such as _ . -")
}

impl Handle {
    /// Checks a handle for a new account, and computes its key.
    pub fn parse(text: &str) -> Result<Self, HandleError> {
        let typed = checked(text)?;
        if let Some(bad) = typed.chars().find(|c| !is_identifying(*c)) {
            return Err(HandleError::Character(bad));
        }
        // A mark at the beginning would be drawn over the character before the handle.
        if let Some(mark) = typed.chars().next().filter(|c| is_combining_mark(*c)) {
            return Err(HandleError::Character(mark));
        }
        let text = lower(&typed);
        if text.len() > limits::HANDLE {
            return Err(HandleError::TooLong);
        }
        let key = skeleton_key(&normal_form(&typed));
        if key == skeleton_key("everyone") {
            return Err(HandleError::Reserved);
        }
        Ok(Self { text, key })
    }

    /// Returns the handle as it is shown.
    pub fn as_str(&self) -> &str {
        &self.text
    }

    /// Returns the unique key, which is the same for all handles that look like this one.
    pub fn key(&self) -> &str {
        &self.key
    }

    /// Returns the account that prevents a new one with this handle.
    pub fn owner(&self, rows: &(impl DirectoryRead + ?Sized)) -> Result<Option<AccountRow>, DirectoryError> {
        match (rows.account_by_handle(&self.key)?, HandleLookup::parse(&self.text)) {
            (None, Ok(lookup)) => lookup.find(rows),
            (owner, _) => Ok(owner),
        }
    }
}

impl fmt::Display for Handle {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.text)
    }
}

/// A handle to search for. Finds its account regardless of case, but no account that only looks
/// like it.
///
/// It may contain characters that new handles may not, because older accounts have them.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct HandleLookup {
    normal_form: String,
    /// The possible keys of the account: the current one, and the folded handle, which older
    /// versions used.
    keys: [String; 2],
}

impl HandleLookup {
    /// Checks and normalises `text`.
    ///
    /// # Errors
    /// If no account can have this handle.
    pub fn parse(text: &str) -> Result<Self, HandleError> {
        let typed = checked(text)?;
        let normal_form = normal_form(&typed);
        let keys = [skeleton_key(&normal_form), fold(&typed)];
        Ok(Self { normal_form, keys })
    }

    /// Returns the normal form. Equal handles have the same one.
    pub fn normalised(&self) -> &str {
        &self.normal_form
    }

    pub fn find(&self, rows: &(impl DirectoryRead + ?Sized)) -> Result<Option<AccountRow>, DirectoryError> {
        for key in &self.keys {
            if let Some(row) = rows.account_by_handle(key)?.filter(|row| normal_form(&row.handle) == self.normal_form) {
                return Ok(Some(row));
            }
        }
        Ok(None)
    }
}

/// Returns `text` in NFC, if an account can have this handle.
fn checked(text: &str) -> Result<String, HandleError> {
    if text.is_empty() {
        return Err(HandleError::Empty);
    }
    if text.len() > limits::HANDLE {
        return Err(HandleError::TooLong);
    }
    let text: String = text.nfc().collect();
    let folded = fold(&text);
    // The folded text is checked as well, because folding can create forbidden characters (U+FE13
    // becomes a colon).
    if let Some(bad) = text.chars().chain(folded.chars()).find(|c| forbidden(*c)) {
        return Err(HandleError::Character(bad));
    }
    // Normalisation can lengthen a text.
    if text.len() > limits::HANDLE || folded.len() > 4 * limits::HANDLE {
        return Err(HandleError::TooLong);
    }
    Ok(text)
}

/// Returns `text` in lower case and in NFKC. It is normalised before and after, because each step
/// can undo the other.
fn fold(text: &str) -> String {
    let lower: String = text.nfkc().flat_map(char::to_lowercase).collect();
    lower.nfkc().collect()
}

/// Returns `text` in lower case, as it is shown. The lower case of `İ` is an `i` with an additional
/// dot, which is invisible and removed.
fn lower(text: &str) -> String {
    fold(text).replace("i\u{307}", "i")
}

/// Returns the same text for two handles that differ only in case and Unicode form. The Greek sigma
/// has one capital letter and two small ones.
fn normal_form(text: &str) -> String {
    lower(text).replace('ς', "σ")
}

/// Returns the skeleton of a handle in lower case, which is the same for all handles that look
/// alike.
///
/// Unicode replaces characters that look alike by one of them. Where its choice is rare in handles,
/// the common one is used instead (`m` and not `rn`, `0` and not `O`). So most handles are their
/// own key. This makes no two skeletons equal, because Unicode's skeletons contain neither `m` nor
/// `0`.
fn skeleton_key(text: &str) -> String {
    let mut look = String::with_capacity(text.len());
    let mut last = None;
    for c in skeleton(text) {
        // A second dot above an i, and a repeated mark, are drawn over the first one.
        let hidden = (c == '\u{307}' && matches!(last, Some('i' | 'j'))) || (last == Some(c) && is_combining_mark(c));
        if !hidden {
            look.push(c);
            last = Some(c);
        }
    }
    look.replace("rn", "m").replace('O', "0")
}

/// Returns whether a new handle may contain `c`: printable ASCII, which is common in names of IRC,
/// and the characters that UTS 39 allows in identifiers. Characters of scripts in limited use
/// (Cherokee, Tifinagh, N'Ko) are allowed too.
fn is_identifying(c: char) -> bool {
    c.is_ascii_graphic() || c.identifier_allowed() || c.identifier_type() == Some(IdentifierType::Limited_Use)
}

/// Returns whether `c` is forbidden in all handles:
///
/// - `@` and `:` are reserved for addresses.
/// - White space and control characters break lines and columns.
/// - Invisible characters, and those that change the direction of writing, make two handles look
///   the same.
fn forbidden(c: char) -> bool {
    matches!(c, '@' | ':'
        | '\u{ad}' | '\u{61c}' | '\u{180e}' | '\u{200b}'..='\u{200f}' | '\u{202a}'..='\u{202e}' | '\u{2060}'..='\u{206f}'
        | '\u{feff}' | '\u{fff9}'..='\u{fffb}' | '\u{e0000}'..='\u{e0fff}')
        || c.is_whitespace()
        || c.is_control()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn key(text: &str) -> String {
        Handle::parse(text).unwrap_or_else(|error| panic!("{text:?}: {error}")).key
    }

    #[test]
    fn everyone_and_handles_that_look_like_it_are_reserved() {
        for text in ["everyone", "EveryOne", "\u{435}veryone"] {
            assert_eq!(Handle::parse(text), Err(HandleError::Reserved), "{text}");
        }
        assert!(Handle::parse("everyone2").is_ok());
        assert!(HandleLookup::parse("everyone").is_ok(), "an older account with this handle can log in");
    }

    #[test]
    fn a_handle_is_kept_in_lower_case() {
        let handle = Handle::parse("Zoë").unwrap();
        assert_eq!(handle.as_str(), "zoë");
        assert_eq!(handle, Handle::parse("ZOE\u{308}").unwrap());
        assert_ne!(handle.key(), key("zoe"));
        assert_eq!(Handle::parse("İpek").unwrap().as_str(), "ipek");
        assert_eq!(Handle::parse("Αλέξης").unwrap().as_str(), "αλέξης");
        assert_eq!(key("Αλέξης"), key("ΑΛΈΞΗΣ"));
        assert_eq!(
            HandleLookup::parse("Αλέξης").unwrap().normalised(),
            HandleLookup::parse("ΑΛΈΞΗΣ").unwrap().normalised()
        );
    }

    #[test]
    fn common_names_in_many_scripts_are_valid_handles() {
        let names = [
            "[alice]",
            "bob^",
            "`carol`",
            "d|away",
            "e_-",
            "{f}",
            "G\\h",
            "12345",
            "o'brien",
            "Müller",
            "Łukasz",
            "Đặng",
            "José.María",
            "Наталья",
            "Їжак",
            "Ελένη",
            "王小明",
            "陳大文",
            "さくら",
            "ヤマダ太郎",
            "김민준",
            "محمد",
            "فاطمة",
            "پرویز",
            "דוד",
            "प्रिया",
            "राजेश",
            "தமிழ்",
            "আনিকা",
            "ਗੁਰਪ੍ਰੀਤ",
            "సీత",
            "สมชาย",
            "ნინო",
            "Արամ",
            "አበበ",
            "ខ្មែរ",
            "မြန်မာ",
            "ᏣᎳᎩ",
            "ⵜⵉⴼⵉⵏⴰⵖ",
            "ߒߞߏ",
        ];
        let mut keys = std::collections::BTreeSet::new();
        for name in names {
            assert!(keys.insert(key(name)), "{name} has the same key as another name");
        }
    }

    #[test]
    fn separators_spaces_and_invisible_characters_are_rejected() {
        assert_eq!(Handle::parse(""), Err(HandleError::Empty));
        assert_eq!(Handle::parse(&"a".repeat(65)), Err(HandleError::TooLong));
        assert!(Handle::parse(&"a".repeat(64)).is_ok());
        for bad in ["a b", "a@b", "a:b", "a\u{0}", "a\tb", "a\u{a0}b", "a\u{200b}b", "\u{202e}ab", "a\u{fe13}b"] {
            assert!(matches!(Handle::parse(bad), Err(HandleError::Character(_))), "{bad:?}");
            assert!(matches!(HandleLookup::parse(bad), Err(HandleError::Character(_))), "{bad:?}");
        }
    }

    #[test]
    fn rove_7_3_3_a_forbidden_character_is_rejected_and_named() {
        for bad in [
            '\u{3164}',
            '\u{115f}',
            '\u{34f}',
            '\u{180b}',
            '\u{fe0f}',
            '\u{2800}',
            '\u{17b4}',
            '\u{1d173}',
            '\u{ffa0}',
            '\u{e0100}',
            'ﬁ',
            '☃',
            '😀',
        ] {
            let error = Handle::parse(&format!("alice{bad}")).unwrap_err();
            assert!(matches!(error, HandleError::Character(_)), "{bad:?}: {error}");
        }
        let error = Handle::parse("alice\u{3164}").unwrap_err().to_string();
        assert!(error.contains("(U+3164)"), "{error}");
        let error = Handle::parse("anna berg").unwrap_err().to_string();
        assert!(error.starts_with("a handle may not contain spaces;"), "{error}");
        assert_eq!(Handle::parse("\u{301}alice"), Err(HandleError::Character('\u{301}')));
    }

    #[test]
    fn rove_7_3_4_handles_that_look_alike_have_one_key() {
        for (one, other) in [
            ("alice", "\u{430}lice"),
            ("alice", "a1ice"),
            ("alice", "al\u{456}ce"),
            ("Alice", "\u{410}LICE"),
            ("mike", "rnike"),
            ("bob", "b\u{43e}b"),
            ("ivan", "i\u{307}van"),
            ("zoë", "zoë\u{308}"),
            ("o'brien", "o’brien"),
            ("оса", "oca"),
        ] {
            assert_eq!(key(one), key(other), "{one} {other}");
        }
        for (one, other) in [("alice", "alicia"), ("bob0", "bobo"), ("ali", "all"), ("Ivan", "lvan"), ("mia", "nia")] {
            assert_ne!(key(one), key(other), "{one} {other}");
        }
    }

    #[test]
    fn most_handles_are_their_own_key() {
        for handle in ["alice", "mike", "bob20", "maxine_77", "a-b.c", "zq"] {
            assert_eq!(key(handle), handle);
        }
    }

    #[test]
    fn the_length_is_checked_after_normalising_too() {
        // U+1D160 has four bytes, and twelve in NFC.
        assert_eq!(Handle::parse(&"\u{1d160}".repeat(16)), Err(HandleError::TooLong));
    }
}
