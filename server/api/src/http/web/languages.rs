//! The translations of the web chat: one JSON file for each language, in the operator's directory.

use std::collections::BTreeMap;
use std::io::{self, Write};
use std::path::{Path, PathBuf};

use bytes::Bytes;
use flate2::write::GzEncoder;
use serde::Deserialize;
use serde_json::{Map, Value, json};

use super::Files;

/// The page asks for its language here, with the tags that it wants in the query.
pub(super) const PATH: &str = "/language.json";
/// The page's file with all its texts.
const TEMPLATE: &str = "/template.json";
/// The page's file with the present key of each released text that was reworded.
const REWORDED: &str = "/reworded.json";
/// The language of the page itself. It needs no file.
const ENGLISH: &str = "en";
/// The plural categories of Unicode.
const FORMS: [&str; 6] = ["zero", "one", "two", "few", "many", "other"];
/// 32: browsers name a few languages, and each one costs a search.
const MOST_WANTED: usize = 32;

#[derive(Debug, thiserror::Error)]
#[error("web_languages_dir: {path}: {reason}")]
pub struct LanguageError {
    path: PathBuf,
    reason: String,
}

#[derive(Debug, Clone, Deserialize)]
#[serde(deny_unknown_fields)]
struct Language {
    name: String,
    #[serde(default)]
    direction: Option<Direction>,
    texts: Map<String, Value>,
}

impl Language {
    /// Returns the texts. The translation of a reworded text also stands in for its present key.
    fn present_texts(&self, reworded: &BTreeMap<String, String>) -> Map<String, Value> {
        let carried = reworded.iter().filter_map(|(old, new)| Some((new.clone(), self.texts.get(old)?.clone())));
        carried.chain(self.texts.clone()).collect()
    }
}

#[derive(Debug, Clone, Copy, Deserialize, serde::Serialize)]
#[serde(rename_all = "lowercase")]
enum Direction {
    Ltr,
    Rtl,
}

/// The languages by their tags. English is always among them.
#[derive(Debug)]
pub struct Languages(BTreeMap<String, Language>);

impl Default for Languages {
    fn default() -> Self {
        let english = Language { name: "English".to_owned(), direction: None, texts: Map::new() };
        Self([(ENGLISH.to_owned(), english)].into())
    }
}

impl Languages {
    /// Reads and checks each `TAG.json` in `dir`. An empty path means no translations.
    pub fn read(dir: &Path) -> Result<Self, LanguageError> {
        let mut languages = Self::default();
        if dir.as_os_str().is_empty() {
            return Ok(languages);
        }
        let list = || std::fs::read_dir(dir)?.map(|entry| Ok(entry?.path())).collect::<io::Result<Vec<_>>>();
        let mut paths = list().map_err(|error| LanguageError { path: dir.to_owned(), reason: error.to_string() })?;
        paths.sort();
        let mut sources = BTreeMap::new();
        for path in paths {
            let stem = path.file_stem().unwrap_or_default().to_string_lossy();
            if stem.starts_with('.') || !path.extension().is_some_and(|end| end.eq_ignore_ascii_case("json")) {
                continue;
            }
            let wrong = |reason| LanguageError { path: path.clone(), reason };
            let tag = tag_of(&stem).ok_or_else(|| wrong("name it after its language: de.json, pt-BR.json".into()))?;
            if let Some(other) = sources.insert(tag.clone(), path.clone()) {
                return Err(wrong(format!("{} has the same language", other.display())));
            }
            let text = rove_input::read_text(&path, rove_input::SETTINGS_LIMIT);
            let language = text.map_err(|error| error.to_string()).and_then(|text| parse(&text)).map_err(wrong)?;
            languages.0.insert(tag, language);
        }
        Ok(languages)
    }

    /// Adds the answer for each language to the files of the page, and warns of missing texts.
    pub fn add_to(&self, files: &mut Files) {
        let available: Vec<_> = self.0.iter().map(|(tag, it)| json!({ "tag": tag, "name": it.name })).collect();
        let reworded: BTreeMap<String, String> = json_of(files, REWORDED).unwrap_or_default();
        let template = json_of::<Language>(files, TEMPLATE).map(|it| it.texts).unwrap_or_default();
        for tag in self.0.keys() {
            // `pt` comes before `pt-BR`, so the regional texts replace the general ones.
            let layers = self.0.iter().filter(|(other, _)| is_within(tag, other)).map(|(_, language)| language);
            let texts: Map<_, _> = layers.clone().flat_map(|language| language.present_texts(&reworded)).collect();
            let missing = template.keys().filter(|key| !texts.contains_key(*key)).count();
            if missing > 0 && !is_within(tag, ENGLISH) {
                tracing::warn!(language = %tag, missing, "some texts stay English; compare the file with {TEMPLATE}");
            }
            let direction = layers.filter_map(|language| language.direction).next_back().unwrap_or(Direction::Ltr);
            let answer = json!({ "tag": tag, "direction": direction, "texts": texts, "available": available });
            let answer = Bytes::from(answer.to_string());
            let mut encoder = GzEncoder::new(Vec::new(), flate2::Compression::best());
            if let Ok(compressed) = encoder.write_all(&answer).and_then(|()| encoder.finish()) {
                files.insert(format!("{}.gz", file_of(tag)), compressed.into());
            }
            files.insert(file_of(tag), answer);
        }
    }

    /// Returns the name in [`Files`] of the answer to a query such as `wanted=pt-BR,en`.
    pub(super) fn file_for(&self, query: &str) -> String {
        let wanted = query.split('&').find_map(|pair| pair.strip_prefix("wanted=")).unwrap_or("");
        let wanted = wanted.replace("%2C", ",");
        file_of(wanted.split(',').take(MOST_WANTED).find_map(|tag| self.nearest(tag)).unwrap_or(ENGLISH))
    }

    /// Returns the language itself, or else the general form of it, or else that of another region.
    fn nearest(&self, wanted: &str) -> Option<&str> {
        let base = wanted.split('-').next().unwrap_or(wanted);
        let tags = || self.0.keys().map(String::as_str);
        tags().rfind(|tag| is_within(wanted, tag)).or_else(|| tags().find(|tag| is_within(tag, base)))
    }
}

fn json_of<T: serde::de::DeserializeOwned>(files: &Files, path: &str) -> Option<T> {
    serde_json::from_slice(&files.get(path, "")?.0.bytes).ok()
}

/// The name has no leading slash, so no address leads to it.
fn file_of(tag: &str) -> String {
    format!("language-{tag}.json")
}

/// Returns whether `tag` is `general`, or a regional form of it.
fn is_within(tag: &str, general: &str) -> bool {
    let mut parts = tag.split('-');
    general.split('-').all(|part| parts.next().is_some_and(|own| own.eq_ignore_ascii_case(part)))
}

/// Returns the usual spelling of a language with an optional script and region: `zh-Hant-TW`.
/// Browsers refuse to format anything for an invalid tag.
fn tag_of(name: &str) -> Option<String> {
    let is_word = |part: &str, length| part.len() == length && part.bytes().all(|byte| byte.is_ascii_alphabetic());
    let is_area = |part: &str| part.len() == 3 && part.bytes().all(|byte| byte.is_ascii_digit());
    let mut parts = name.split(['-', '_']).peekable();
    let language = parts.next_if(|part| is_word(part, 2) || is_word(part, 3))?.to_ascii_lowercase();
    let script = parts.next_if(|part| is_word(part, 4));
    let script = script.map(|part| part[..1].to_ascii_uppercase() + part[1..].to_ascii_lowercase().as_str());
    let region = parts.next_if(|part| is_word(part, 2) || is_area(part)).map(str::to_ascii_uppercase);
    let tag: Vec<_> = [Some(language), script, region].into_iter().flatten().collect();
    parts.next().is_none().then(|| tag.join("-"))
}

fn parse(text: &str) -> Result<Language, String> {
    let mut language: Language = serde_json::from_str(text).map_err(|error| error.to_string())?;
    if language.name.trim().is_empty() {
        return Err("\"name\" is empty; write the name of the language in that language".to_owned());
    }
    for (key, translation) in &mut language.texts {
        // Tools for translators write an empty text for one that is not translated yet.
        if let Value::Object(forms) = translation {
            forms.retain(|_, form| *form != "");
        }
        check(key, translation).map_err(|reason| format!("the text {key:?}: {reason}"))?;
    }
    language.texts.retain(|_, translation| *translation != "" && !translation.as_object().is_some_and(Map::is_empty));
    Ok(language)
}

fn check(key: &str, translation: &Value) -> Result<(), String> {
    let Value::Object(forms) = translation else { return check_placeholders(key, translation, None) };
    if let Some(form) = forms.keys().find(|form| !FORMS.contains(&form.as_str())) {
        return Err(format!("{form:?} is not a plural form; use {}", FORMS.join(", ")));
    }
    if !forms.is_empty() && !forms.contains_key("other") {
        return Err("the plural form \"other\" is missing".to_owned());
    }
    forms.values().try_for_each(|form| check_placeholders(key, form, Some("count")))
}

/// A text may leave a placeholder out, as "one reply" does, but the page cannot fill an unknown
/// one.
fn check_placeholders(key: &str, text: &Value, extra: Option<&str>) -> Result<(), String> {
    let text = text.as_str().ok_or("it must be a string, or an object with a string for each plural form")?;
    match placeholders(text)
        .find(|placeholder| extra != Some(*placeholder) && !placeholders(key).any(|known| known == *placeholder))
    {
        Some(placeholder) => Err(format!("it has no place {{{placeholder}}}; keep the names in braces as they are")),
        None => Ok(()),
    }
}

fn placeholders(text: &str) -> impl Iterator<Item = &str> {
    text.split('{').skip(1).filter_map(|rest| Some(rest.split_once('}')?.0))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read(files: &[(&str, &str)]) -> Result<Languages, String> {
        let dir = tempfile::tempdir().unwrap();
        for (name, text) in files {
            std::fs::write(dir.path().join(name), text).unwrap();
        }
        Languages::read(dir.path()).map_err(|error| error.to_string())
    }

    fn answer(languages: &Languages, wanted: &str) -> Value {
        let reworded = Bytes::from_static(br#"{"old": "new", "older": "newer"}"#);
        let mut files: Files = [(REWORDED.to_owned(), reworded)].into_iter().collect();
        languages.add_to(&mut files);
        let (file, _) = files.get(&languages.file_for(&format!("wanted={wanted}")), "").unwrap();
        serde_json::from_slice(&file.bytes).unwrap()
    }

    #[test]
    fn the_first_wanted_language_with_a_near_file_is_chosen() {
        let empty = r#"{"name": "A", "texts": {}}"#;
        let names = ["pt.json", "pt_br.JSON", "zh-hant.json", "es-419.json", "notes.txt", "._de.json"];
        let languages = read(&names.map(|name| (name, empty))).unwrap();
        for (wanted, tag) in [
            ("pt-BR,en", "pt-BR"),
            ("PT-br", "pt-BR"),
            ("pt-PT", "pt"),
            ("de,zh-Hant-TW,pt", "zh-Hant"),
            ("de%2Ces", "es-419"),
            ("en-GB,pt", "en"),
            ("de", "en"),
            ("", "en"),
        ] {
            assert_eq!(answer(&languages, wanted)["tag"], tag, "{wanted}");
        }
        assert_eq!(answer(&languages, "")["available"].as_array().unwrap().len(), 5);
    }

    #[test]
    fn a_regional_file_needs_only_its_differences() {
        let general =
            "\u{feff}{\"name\": \"A\", \"direction\": \"rtl\",\r\n\"texts\": {\"a\": \"1\", \"b\": \"2\"}}\r\n";
        let regional = r#"{"name": "B", "texts": {"a": "", "b": "3", "c": {"one": "", "other": ""}}}"#;
        let languages = read(&[("ar.json", general), ("ar-EG.json", regional)]).unwrap();
        let regional = answer(&languages, "ar-EG");
        assert_eq!((&regional["texts"], &regional["direction"]), (&json!({"a": "1", "b": "3"}), &json!("rtl")));
        assert_eq!(answer(&languages, "ar")["texts"], json!({"a": "1", "b": "2"}));
    }

    #[test]
    fn a_reworded_text_keeps_its_translation_until_it_has_a_new_one() {
        let file = r#"{"name": "A", "texts": {"old": "1", "older": "2", "newer": "3"}}"#;
        let german = answer(&read(&[("de.json", file)]).unwrap(), "de");
        assert_eq!((&german["texts"]["new"], &german["texts"]["newer"]), (&json!("1"), &json!("3")));
    }

    #[test]
    fn an_error_names_the_file_and_the_text() {
        for (texts, words) in [
            (r#"{"Hi {name}": "Hallo {Name}"}"#, r#"the text "Hi {name}": it has no place {Name}"#),
            (r#"{"Hi": 3}"#, r#"the text "Hi": it must be a string"#),
            (r#"{"{count} files": {"one": "x"}}"#, r#""other" is missing"#),
            (r#"{"{count} files": {"several": "x"}}"#, r#""several" is not a plural form"#),
            (r#"{"{count} files": {"other": "{n}"}}"#, "no place {n}"),
            ("{\n\"Hi\": \"x\",}", "line 2"),
        ] {
            let error = read(&[("de.json", &format!(r#"{{"name": "Deutsch", "texts": {texts}}}"#))]).unwrap_err();
            assert!(error.contains("de.json: ") && error.contains(words), "{error}");
        }
        let good = r#"{"name": "A", "texts": {}}"#;
        assert!(read(&[("german.json", good)]).unwrap_err().contains("german.json: name it after its language"));
        assert!(read(&[("pt-BR.json", good), ("pt_BR.json", good)]).unwrap_err().contains("the same language"));
    }

    #[test]
    fn the_template_is_a_valid_language() {
        let template = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../apps/web/languages");
        assert!(Languages::read(&template).unwrap().0[ENGLISH].texts.contains_key("Log in"));
    }
}
