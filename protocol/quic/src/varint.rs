//! QUIC's variable-length integers (RFC 9000, section 16). `rove/1` itself uses another format.

use bytes::{Buf as _, BufMut as _};

/// Takes an integer from the front of `bytes`. `None` if it is incomplete.
pub(crate) fn take(bytes: &mut &[u8]) -> Option<u64> {
    let length = 1 << (bytes.first()? >> 6);
    let value = bytes.try_get_uint(length).ok()?;
    Some(value & (u64::MAX >> (66 - 8 * length)))
}

/// Takes a length, and that many bytes. `None` if they are incomplete.
pub(crate) fn take_bytes<'a>(bytes: &mut &'a [u8]) -> Option<&'a [u8]> {
    let length = usize::try_from(take(bytes)?).ok()?;
    bytes.split_off(..length)
}

/// Appends integers. Each must be less than 2^62.
pub(crate) fn put(out: &mut Vec<u8>, values: &[u64]) {
    for &value in values {
        match value {
            ..0x40 => out.put_uint(value, 1),
            0x40..0x4000 => out.put_uint(value | 0x4000, 2),
            0x4000..0x4000_0000 => out.put_uint(value | 0x8000_0000, 4),
            _ => out.put_u64(value | 0xc000_0000_0000_0000),
        }
    }
}

/// Appends the length of `bytes`, and the bytes.
pub(crate) fn put_bytes(out: &mut Vec<u8>, bytes: &[u8]) {
    put(out, &[bytes.len() as u64]);
    out.extend_from_slice(bytes);
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_examples_of_rfc_9000_are_read_and_written() {
        let examples: [(&[u8], u64); 4] = [
            (&[0xc2, 0x19, 0x7c, 0x5e, 0xff, 0x14, 0xe8, 0x8c], 151_288_809_941_952_652),
            (&[0x9d, 0x7f, 0x3e, 0x7d], 494_878_333),
            (&[0x7b, 0xbd], 15_293),
            (&[0x25], 37),
        ];
        for (bytes, value) in examples {
            assert_eq!(take(&mut &*bytes), Some(value));
            assert_eq!(take(&mut &bytes[..bytes.len() - 1]), None);
            let mut written = Vec::new();
            put(&mut written, &[value]);
            assert_eq!(written, bytes);
        }
    }
}
