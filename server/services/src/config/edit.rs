//! Changes one value in a configuration file, and keeps everything else.

use std::error::Error;
use std::io::Write as _;
use std::path::Path;

use toml_edit::{DocumentMut, Item};

use super::Source;

/// Sets `key`, which may have the name of its table and a dot before it. The file changes at once
/// or not at all, and only if the result is valid.
pub fn set_value(source: &Source, key: &str, value: &toml::Value) -> Result<(), Box<dyn Error>> {
    let file = source.file.as_ref().ok_or("this node has no configuration file")?.canonicalize()?;
    let value = &super::spelling::value(key, value)?;
    let text = with_value(&super::read(&file)?, key, value)?;
    if super::keys(&source.parse(&text)?).get(key) != Some(value) {
        return Err("a variable in the environment of the node overrides this key".into());
    }
    Ok(replace(&file, &text).map_err(|error| format!("{} cannot be written: {error}", file.display()))?)
}

/// Changes a configuration file at once or not at all, and only if the result is valid.
pub fn change_file(source: &Source, change: impl FnOnce(&mut DocumentMut)) -> Result<(), Box<dyn Error>> {
    let file = source.file.as_ref().ok_or("this node has no configuration file")?.canonicalize()?;
    let mut document: DocumentMut = super::read(&file)?.parse()?;
    change(&mut document);
    source.parse(&document.to_string())?;
    Ok(replace(&file, &document.to_string())?)
}

pub(super) fn with_value(text: &str, key: &str, value: &toml::Value) -> Result<String, Box<dyn Error>> {
    let has = |text: &str, key: &str| {
        text.parse::<DocumentMut>()
            .is_ok_and(|document| key.split('.').try_fold(document.as_item(), Item::get).is_some())
    };
    // `rove-server init` writes tables and keys as comments. They get their places there.
    let uncommented = |text: String, key: &str, line: String| {
        let changed = text.replacen(&format!("\n# {line}"), &format!("\n{line}"), 1);
        if !has(&text, key) && has(&changed, key) { changed } else { text }
    };
    let (table, name) = key.split_once('.').unwrap_or(("", key));
    // A header takes the keys below it, so it stays a comment if there are any.
    let with_header = uncommented(text.to_owned(), table, format!("[{table}]"));
    let text = if is_empty_table(&with_header.parse()?, table) { with_header } else { text.to_owned() };
    let mut document: DocumentMut = uncommented(text, key, format!("{name} = ")).parse()?;
    let table = if table.is_empty() { document.as_item_mut() } else { document[table].or_insert(toml_edit::table()) };
    let item = table.get_mut(name).ok_or("the file has a value in place of this table")?;
    let mut value: toml_edit::Value = value.to_string().parse()?;
    *value.decor_mut() = item.as_value().map(|old| old.decor().clone()).unwrap_or_default();
    *item = Item::Value(value);
    Ok(document.to_string())
}

fn is_empty_table(document: &DocumentMut, name: &str) -> bool {
    document.get(name).and_then(Item::as_table).is_some_and(|table| table.get_values().is_empty())
}

pub(super) fn replace(file: &Path, text: &str) -> std::io::Result<()> {
    let path = file.with_extension("new");
    let mut new = std::fs::File::create(&path)?;
    new.set_permissions(file.metadata()?.permissions())?;
    new.write_all(text.as_bytes())?;
    new.sync_all()?;
    std::fs::rename(path, file)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_value_takes_the_place_of_its_comment_or_of_the_old_value() {
        let changed = |text, key| with_value(text, key, &2.into()).unwrap();
        assert_eq!(changed("\n# [t]\n# Why.\n# k = 1\n", "t.k"), "\n[t]\n# Why.\nk = 2\n");
        assert_eq!(changed("k = 1  # Why.\n", "k"), "k = 2  # Why.\n");
        assert_eq!(changed("", "t.k"), "[t]\nk = 2\n");
    }

    #[test]
    fn a_new_table_takes_no_key_from_below_its_comment() {
        for above in ["", "[other]"] {
            let text = format!("{above}\n# [t]\n# k = 1\nlast = 3\n");
            let mut changed: toml::Table = with_value(&text, "t.k", &2.into()).unwrap().parse().unwrap();
            assert_eq!(changed.remove("t"), Some(toml::toml! { k = 2 }.into()));
            assert_eq!(changed, text.parse().unwrap());
        }
    }
}
