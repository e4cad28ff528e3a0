//! The names of emoji in Slack and Mattermost.
//!
//! Both use the names of the npm package `emoji-datasource`. The crate `emojis` has those of
//! GitHub, and `names.txt` has the differences.

use std::collections::HashMap;
use std::sync::LazyLock;

use crate::model::Reaction;

const TONES: [char; 5] = ['\u{1f3fb}', '\u{1f3fc}', '\u{1f3fd}', '\u{1f3fe}', '\u{1f3ff}'];
/// Mattermost's endings, each with its index in [`TONES`]. An ending precedes its own endings.
const TONE_NAMES: [(&str, usize); 5] =
    [("_medium_light", 1), ("_medium_dark", 3), ("_light", 0), ("_medium", 2), ("_dark", 4)];
/// Bytes of a name. The longest one, with two tones, has about 70.
const NAME: usize = 100;

static DIFFERENCES: LazyLock<HashMap<&str, &str>> = LazyLock::new(|| {
    let lines = include_str!("names.txt").lines().filter(|line| !line.starts_with("# "));
    lines.filter_map(|line| line.split_once(' ')).collect()
});

/// Returns the emoji for a name such as `tada`, `+1::skin-tone-2` or `+1_light_skin_tone`.
pub fn named(name: &str) -> Option<&'static str> {
    let name = name.to_ascii_lowercase();
    let (mut base, mut tones) = match name.split_once("::") {
        Some((base, tones)) => (base, slack_tones(tones)?),
        None => (name.as_str(), Vec::new()),
    };
    while let Some(rest) = base.strip_suffix("_skin_tone")
        && let Some((rest, tone)) = TONE_NAMES.iter().find_map(|(end, tone)| Some((rest.strip_suffix(end)?, tone)))
    {
        tones.insert(0, TONES[*tone]);
        base = rest;
    }
    let emoji = untoned(base).or_else(|| untoned(&base.replace('_', "-")))?;
    Some(toned(emoji, tones).unwrap_or(emoji))
}

fn untoned(name: &str) -> Option<&'static str> {
    let letter = |byte: u8| byte.is_ascii_lowercase().then(|| char::from_u32(0x1f1e6 + u32::from(byte - b'a')))?;
    if let Some(country) = name.strip_prefix("flag-").filter(|country| country.len() == 2) {
        return emojis::get(&country.bytes().map(letter).collect::<Option<String>>()?).map(emojis::Emoji::as_str);
    }
    DIFFERENCES.get(name).copied().or_else(|| of_first_release(name).filter(|emoji| !emoji.is_empty()))
}

/// Parses `skin-tone-2`, or `skin-tone-2-5` for two people.
fn slack_tones(name: &str) -> Option<Vec<char>> {
    let numbers = name.strip_prefix("skin-tone-")?.split('-').filter(|number| *number != "1");
    numbers.map(|number| TONES.get(number.parse::<usize>().ok()?.checked_sub(2)?).copied()).collect()
}

fn toned(emoji: &str, mut tones: Vec<char>) -> Option<&'static str> {
    tones.dedup();
    let has_them = |variant: &&emojis::Emoji| {
        let mut own: Vec<_> = variant.as_str().chars().filter(|letter| TONES.contains(letter)).collect();
        own.dedup();
        own == tones
    };
    if tones.is_empty() {
        return None;
    }
    emojis::get(emoji)?.skin_tones()?.find(has_them).map(emojis::Emoji::as_str)
}

/// Looks up a name as the first release did. The ids of reactions depend on it.
fn of_first_release(name: &str) -> Option<&'static str> {
    let name = match name {
        "simple_smile" => "slightly_smiling_face",
        "rolling_on_the_floor_laughing" => "rofl",
        _ if name.starts_with("skin-tone-") => return Some(""),
        name => name,
    };
    let found = emojis::get_by_shortcode(name).or_else(|| emojis::get_by_shortcode(name.strip_suffix("_face")?));
    found.map(emojis::Emoji::as_str)
}

/// Converts the reactions to one message, each a person and the name of an emoji.
pub(crate) fn reactions<'a>(all: impl IntoIterator<Item = (String, &'a str)>) -> Vec<Reaction> {
    let mut used = HashMap::new();
    let convert = |(person, name): (String, &str)| {
        let base = name.split_once("::").map_or(name, |(base, _)| base);
        let emoji = named(name).or_else(|| named(base)).map_or_else(|| format!(":{base}:"), str::to_owned);
        let id = of_first_release(base).map_or_else(|| format!(":{base}:"), str::to_owned);
        // That id is the same for all tones of an emoji.
        let is_free = *used.entry((person.clone(), id.clone())).or_insert_with(|| emoji.clone()) == emoji;
        Reaction { person, id: if is_free { id } else { name.to_owned() }, emoji }
    };
    all.into_iter().map(convert).collect()
}

/// Returns the emoji whose `:name:` begins `rest`, and the length of this name. `before` is the
/// text since the last emoji. Colons in `root:x:0`, `10:100:5` and `std::link::new` begin no name.
pub(crate) fn at(before: &str, rest: &str) -> Option<(&'static str, usize)> {
    let name_at = |at: usize| {
        let inner = rest.get(at..)?.strip_prefix(':')?;
        let is_part = |byte: &u8| byte.is_ascii_alphanumeric() || b"_+-'".contains(byte);
        let length = inner.bytes().take(NAME).take_while(is_part).count();
        inner[length..].starts_with(':').then(|| &inner[..length])
    };
    let name = name_at(0)?;
    let tone = name_at(name.len() + 2).filter(|tone| slack_tones(tone).is_some());
    let length = name.len() + 2 + tone.map_or(0, |tone| tone.len() + 2);
    let is_word = |letter: char| letter.is_ascii_alphanumeric();
    let is_short = name.len() < 3 || name.bytes().all(|byte| byte.is_ascii_digit());
    let is_in_word = before.ends_with(is_word) && (is_short || rest[length..].starts_with(is_word));
    let is_in_path =
        before.ends_with(':') && rest[length..].strip_prefix(':').is_some_and(|it| it.starts_with(is_word));
    let is_emoji = !is_in_word && (!is_in_path || name_at(length).is_some());
    if !is_emoji {
        return None;
    }
    Some((named(&rest[1..length - 1])?, length))
}

/// Replaces the names in a text by their emoji.
pub(crate) fn replaced(text: &str) -> String {
    let mut result = String::new();
    let mut done = 0;
    for (start, _) in text.match_indices(':') {
        if let Some((emoji, length)) = text.get(done..start).and_then(|before| at(before, &text[start..])) {
            result.extend([&text[done..start], emoji]);
            done = start + length;
        }
    }
    result + &text[done..]
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_with_tones_and_flags_become_emoji() {
        for (text, expected) in [
            ("so: :tada::+1::skin-tone-2: :custom::tada:", "so: 🎉👍🏻 :custom:🎉"),
            (":man-shrugging::skin-tone-6::flag-de: done:face_palm:", "🤷🏿‍♂️🇩🇪 done🤦"),
            (":handshake::skin-tone-2-6: :wave_medium_light_skin_tone: :Star-Struck:", "🫱🏻‍🫲🏿 👋🏼 🤩"),
            (":satellite: :simple_smile: :flag-zz:", "🛰️ 🙂 :flag-zz:"),
        ] {
            assert_eq!(replaced(text), expected);
        }
        for text in ["root:x:0", "std::link::new", "10:100:", "a:b:"] {
            assert_eq!(replaced(text), text);
        }
    }

    #[test]
    fn reactions_keep_the_ids_of_the_first_release() {
        let names = ["+1::skin-tone-3", "+1", "face_palm", "ship_it::skin-tone-2"];
        let all = reactions(names.map(|name| ("ada".to_owned(), name)));
        let pairs: Vec<_> = all.iter().map(|one| (&*one.emoji, &*one.id)).collect();
        assert_eq!(pairs, [("👍🏼", "👍"), ("👍", "+1"), ("🤦", ":face_palm:"), (":ship_it:", ":ship_it:")]);
    }
}
