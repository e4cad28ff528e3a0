//! Parses server-sent events (`text/event-stream` of the HTML standard) from pieces of any size.
//!
//! Rove's servers end lines with `\n` and put the data of an event on one line. The parser also
//! accepts the other forms of the standard, except for lines that end with `\r` alone.

/// The maximum size of an event, in bytes. The largest one, with a long title and a preview, has
/// about 3 kB.
pub const MAX_EVENT: usize = 64 * 1024;

#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct ServerEvent {
    /// The field `event`; empty if the event has none.
    pub name: String,
    pub id: Option<String>,
    pub data: String,
}

/// An event has more than [`MAX_EVENT`] bytes. The rest of the stream cannot be read.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct TooLong;

#[derive(Debug, Default)]
pub struct EventStream {
    bytes: Vec<u8>,
    event: ServerEvent,
    has_data: bool,
    /// How long to wait before a reconnect, in milliseconds, if the server has sent it.
    retry_ms: Option<u64>,
}

impl EventStream {
    pub fn push(&mut self, bytes: &[u8]) -> Result<(), TooLong> {
        // The caller reads all complete events before it adds more bytes.
        if self.bytes.len() + bytes.len() > 2 * MAX_EVENT {
            return Err(TooLong);
        }
        self.bytes.extend_from_slice(bytes);
        Ok(())
    }

    pub fn next_event(&mut self) -> Result<Option<ServerEvent>, TooLong> {
        let mut read = 0;
        let mut found = None;
        while let Some(length) = self.bytes[read..].iter().position(|byte| *byte == b'\n') {
            let line = String::from_utf8_lossy(&self.bytes[read..read + length]).into_owned();
            read += length + 1;
            found = self.line(line.strip_suffix('\r').unwrap_or(&line));
            if found.is_some() {
                break;
            }
        }
        self.bytes.drain(..read);
        let waiting = if found.is_none() { self.bytes.len() } else { 0 };
        if waiting + self.event.data.len() > MAX_EVENT { Err(TooLong) } else { Ok(found) }
    }

    /// Returns how long to wait before a reconnect, in milliseconds, if the server has sent it.
    pub fn retry_ms(&self) -> Option<u64> {
        self.retry_ms
    }

    fn line(&mut self, line: &str) -> Option<ServerEvent> {
        if line.is_empty() {
            let event = std::mem::take(&mut self.event);
            return std::mem::take(&mut self.has_data).then_some(event);
        }
        let (field, value) = line.split_once(':').unwrap_or((line, ""));
        let value = value.strip_prefix(' ').unwrap_or(value);
        match field {
            "event" => value.clone_into(&mut self.event.name),
            "id" => self.event.id = Some(value.to_owned()),
            "data" => {
                if std::mem::replace(&mut self.has_data, true) {
                    self.event.data.push('\n');
                }
                self.event.data.push_str(value);
            }
            "retry" => self.retry_ms = value.parse().ok().or(self.retry_ms),
            // A comment, or a field of a later standard.
            _ => {}
        }
        None
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    const STREAM: &str = "retry: 2500\n\n: a comment\n\nevent: conversation\ndata: {\"title\":\"Zoë\"}\n\n:\n\n\
                          event: synced\r\nid: AQ\r\ndata: {}\r\n\r\nevent: no data\n\ndata\ndata:  two\n\nevent: unfinished\ndata: 1\n";

    fn expected() -> Vec<ServerEvent> {
        let event = |name: &str, id: Option<&str>, data: &str| ServerEvent {
            name: name.to_owned(),
            id: id.map(str::to_owned),
            data: data.to_owned(),
        };
        vec![
            event("conversation", None, "{\"title\":\"Zoë\"}"),
            event("synced", Some("AQ"), "{}"),
            event("", None, "\n two"),
        ]
    }

    proptest! {
        #[test]
        fn events_do_not_depend_on_how_the_stream_is_cut(mut cuts in prop::collection::vec(0..STREAM.len(), 0..20)) {
            cuts.extend([0, STREAM.len()]);
            cuts.sort_unstable();
            let mut stream = EventStream::default();
            let mut events = Vec::new();
            for piece in cuts.windows(2) {
                stream.push(&STREAM.as_bytes()[piece[0]..piece[1]]).unwrap();
                while let Some(event) = stream.next_event().unwrap() {
                    events.push(event);
                }
            }
            prop_assert_eq!(events, expected());
            prop_assert_eq!(stream.retry_ms(), Some(2_500));
        }

        #[test]
        fn the_buffer_of_any_stream_is_limited(pieces in prop::collection::vec("(data: ?)?[a\n]{0,4000}", 0..8)) {
            let mut stream = EventStream::default();
            for piece in pieces.iter().cycle().take(300) {
                if stream.push(piece.as_bytes()).is_err() {
                    break;
                }
                while let Ok(Some(_)) = stream.next_event() {}
                prop_assert!(stream.bytes.len() + stream.event.data.len() <= 4 * MAX_EVENT);
            }
        }
    }

    #[test]
    fn an_event_that_never_ends_is_refused() {
        for piece in ["x".repeat(1_000), format!("data: {}\n", "x".repeat(1_000))] {
            let mut stream = EventStream::default();
            let refused = (0..1_000).any(|_| stream.push(piece.as_bytes()).is_err() || stream.next_event().is_err());
            assert!(refused);
        }
    }
}
