//! Reads any bytes as a log of IRC, or as an export of Telegram or WhatsApp.

use std::collections::BTreeSet;
use std::path::PathBuf;

use rove_import::model::Collector;
use rove_import::{DateOrder, ReadError, irc, telegram, whatsapp};

pub fn irc(data: &[u8]) {
    let transcript = irc::parse(data).unwrap_or_default();
    assert!(transcript.lines.is_sorted_by_key(|line| line.minute));
    assert!(transcript.lines.iter().all(|line| !line.nick.is_empty() && !line.text.trim().is_empty()));
    check("2024-05-31.log", data, |path, into| irc::read("#dock", &[path], &irc::Options::default(), into), true);
}

pub fn telegram(data: &[u8]) {
    // The export chooses the ids, so they may repeat.
    check("result.json", data, |path, into| telegram::read(&path, None, into), false);
}

pub fn whatsapp(data: &[u8]) {
    for date_order in [None, Some(DateOrder::Dmy)] {
        let options = whatsapp::Options { date_order, ..whatsapp::Options::default() };
        check("_chat.txt", data, |path, into| whatsapp::read(&path, &options, into), true);
    }
}

/// A reader refuses the file, or all its messages have an author and can be rendered.
fn check(
    name: &str,
    data: &[u8],
    read: impl FnOnce(PathBuf, &mut Collector) -> Result<(), ReadError>,
    has_own_ids: bool,
) {
    let folder = tempfile::tempdir().unwrap();
    std::fs::write(folder.path().join(name), data).unwrap();
    let mut collector = Collector::default();
    if read(folder.path().join(name), &mut collector).is_err() {
        return;
    }
    let archive = collector.finish().unwrap();
    for (number, _) in &archive.channels {
        let mut ids = BTreeSet::new();
        for message in archive.messages(*number).map(Result::unwrap) {
            assert!(message.people().all(|person| archive.people.contains_key(person)));
            assert!(!message.text.is_blank() || !message.files.is_empty());
            message.text.render(|_| Some("handle"));
            assert!(ids.insert(message.id) || !has_own_ids);
        }
    }
}
