//! Finds the boundaries of the frames on a request stream (RFC 9114, section 7.1).

use quinn_proto::VarInt;
use quinn_proto::coding::Codec as _;

/// The type of a DATA frame.
const DATA: u64 = 0;

/// The position of a reader in the frames of a stream.
#[derive(Debug, Default)]
pub(super) struct Frames {
    /// The incomplete header of the next frame: less than two varints.
    header: Vec<u8>,
    /// The bytes of the present payload that have not arrived.
    payload: u64,
    is_data: bool,
}

impl Frames {
    /// Advances over the beginning of `bytes`, up to the end of a header or a payload. Returns the
    /// number of these bytes, and whether they belong to a DATA frame.
    pub(super) fn next(&mut self, bytes: &[u8]) -> (usize, bool) {
        if self.payload > 0 {
            let length = usize::try_from(self.payload).unwrap_or(usize::MAX).min(bytes.len());
            self.payload -= length as u64;
            return (length, self.is_data);
        }
        for (index, byte) in bytes.iter().enumerate() {
            self.header.push(*byte);
            let mut header = self.header.as_slice();
            let Ok(kind) = VarInt::decode(&mut header) else { continue };
            self.is_data = kind.into_inner() == DATA;
            if let Ok(length) = VarInt::decode(&mut header) {
                self.payload = length.into_inner();
                self.header.clear();
                return (index + 1, self.is_data);
            }
        }
        (bytes.len(), self.is_data)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn frames_are_found_however_their_bytes_arrive() {
        // HEADERS, DATA with a length of two bytes, empty DATA, and an unknown frame.
        let stream = [1, 2, 0, 0, 0, 0x40, 3, 1, 1, 1, 0, 0, 0x21, 1, 0];
        for packet in 1..=stream.len() {
            let mut frames = Frames::default();
            let mut ends = Vec::new();
            let mut end = 0;
            let mut data = 0;
            for mut bytes in stream.chunks(packet) {
                while !bytes.is_empty() {
                    let (length, is_data) = frames.next(bytes);
                    (bytes, end) = (&bytes[length..], end + length);
                    data += if is_data { length } else { 0 };
                    ends.push(end);
                }
            }
            assert_eq!(data, 8, "packets of {packet}");
            assert!([2, 4, 7, 10, 12, 14, 15].iter().all(|end| ends.contains(end)), "{ends:?}");
        }
    }
}
