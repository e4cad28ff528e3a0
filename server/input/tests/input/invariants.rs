//! What holds for every input. The fuzz target `input` runs the same check.

use std::io::{self, Read};

use jiff::Timestamp;
use jiff::tz::TimeZone;
use rove_input::{decoder, pem};

/// Returns at most `step` bytes for each read, as a pipe does.
pub(crate) struct Slow<'a> {
    pub(crate) bytes: &'a [u8],
    pub(crate) step: usize,
}

impl Read for Slow<'_> {
    fn read(&mut self, into: &mut [u8]) -> io::Result<usize> {
        let most = into.len().min(self.step);
        self.bytes.read(&mut into[..most])
    }
}

/// Panics if a parser panics, or gives a result that contradicts another one.
pub(crate) fn check(bytes: &[u8]) {
    let mut decoded = Vec::new();
    decoder(Slow { bytes, step: 1 + bytes.len() % 7 }).read_to_end(&mut decoded).unwrap();
    match bytes {
        [0xff, 0xfe, ..] | [0xfe, 0xff, ..] => assert!(std::str::from_utf8(&decoded).is_ok()),
        [0xef, 0xbb, 0xbf, text @ ..] | text => assert_eq!(decoded, text),
    }
    assert!(rove_input::read_all(bytes, 100).ok().is_none_or(|text| text.len() <= 100 && !text.contains('\0')));
    assert!(rove_input::read_line(&mut decoder(bytes)).ok().is_none_or(|line| !line.contains(['\0', '\u{fffd}'])));
    assert!(pem::certificates_in(bytes).ok().is_none_or(|all| !all.is_empty()));
    assert!(pem::private_key_in(bytes).err().is_none_or(|error| error.to_string().contains("openssl")));

    let text = String::from_utf8_lossy(bytes);
    assert!(!rove_input::console::escape(&text).contains(|it: char| it.is_control() && !"\n\t".contains(it)));
    assert!(rove_input::form(&text).ok().flatten().is_none_or(|fields| fields.len() <= rove_input::FORM_FIELDS));
    let encoded = text.bytes().map(|byte| format!("%{byte:02x}")).collect::<Vec<_>>().concat();
    assert!(rove_input::has_member(&format!("{text}&token=1"), |name, value| (name, value) == ("token", "1")));
    assert_eq!(rove_input::form(&format!("text={encoded}")), Ok(Some(vec![("text".to_owned(), text.to_string())])));
    let padded = format!("\u{feff} {text}\u{a0}\r\n");
    let now = Timestamp::from_second(1_750_000_000).unwrap().to_zoned_datetime(TimeZone::UTC);
    assert_eq!(rove_input::size(&text), rove_input::size(&padded));
    assert_eq!(rove_input::duration(&text), rove_input::duration(&padded));
    assert_eq!(rove_input::since(&text, &now), rove_input::since(&padded, &now));
    if let Ok(moment) = rove_input::past(&text, &now) {
        assert!((Timestamp::UNIX_EPOCH..=now.timestamp()).contains(&moment.timestamp()));
        assert_eq!(rove_input::since(&text, &now), Ok(moment));
    }
}
