//! The filters that a user types among the words of a search.

use crate::error::Error;

/// A search as the user has typed it, such as `hotel from:bob in:here since:3d has:file`.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct TypedSearch {
    /// The words without the filters.
    pub text: String,
    /// The value of `from:`, for `Client::find_author`.
    pub author: Option<String>,
    /// True after `in:here`: only the open conversation is searched.
    pub here: bool,
    /// True after `has:file`.
    pub files: bool,
    /// The value of `since:`, for `SearchDate::parse`.
    pub since: Option<String>,
    /// The value of `before:`.
    pub before: Option<String>,
}

impl TypedSearch {
    /// Takes the filters out of a line. Their names may have any case, and the last value counts.
    ///
    /// # Errors
    /// [`Error::InvalidArgument`] if a filter has no value, or an unknown one.
    pub fn parse(line: &str) -> Result<Self, Error> {
        let mut search = Self::default();
        let mut words = Vec::new();
        for word in line.split_whitespace() {
            // Chinese and Japanese keyboards type the wide colon.
            let (name, value) = word.split_once([':', '：']).unwrap_or_default();
            match (name.to_ascii_lowercase().as_str(), value.to_ascii_lowercase().as_str()) {
                ("in", "here") => search.here = true,
                ("has", "file" | "files") => search.files = true,
                ("in" | "has", _) | ("from" | "since" | "before", "") => {
                    let help = "the filters are from:HANDLE in:here since:DATE before:DATE has:file";
                    return Err(Error::InvalidArgument(help.to_owned()));
                }
                ("from", _) => search.author = Some(value.to_owned()),
                ("since", _) => search.since = Some(value.to_owned()),
                ("before", _) => search.before = Some(value.to_owned()),
                _ => words.push(word),
            }
        }
        search.text = words.join(" ");
        Ok(search)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn filters_are_taken_out_of_the_words() {
        let search = TypedSearch::parse(" at From:@Bob 12:30\u{3000}in：here has:FILE since:3d before:9:30").unwrap();
        let [author, since, before] = ["@Bob", "3d", "9:30"].map(|value| Some(value.to_owned()));
        assert_eq!(search, TypedSearch { text: "at 12:30".to_owned(), author, here: true, files: true, since, before });
        for wrong in ["in:lunch", "has:", "a from:", "since:", "before:"] {
            assert!(TypedSearch::parse(wrong).is_err(), "{wrong}");
        }
    }
}
