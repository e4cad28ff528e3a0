//! Compares files with the limits of the server, before they are encrypted.

use rove_protocol::file::segments;
use rove_protocol::message::FileLimits;
use rove_protocol::registry::ErrorCode;

use super::name::clean_name;
use crate::error::{Error, RefusalCause};

/// Formats a limit exactly, in the unit of the server's settings if possible.
pub fn describe_limit(bytes: u64) -> String {
    if bytes.is_multiple_of(1 << 20) { format!("{} MiB", bytes >> 20) } else { format!("{bytes} bytes") }
}

/// Fails with the code that the server would give. A size is that of a file with its preview.
pub fn check_sizes(limits: FileLimits, names: &[impl AsRef<str>], sizes: &[u64]) -> Result<(), Error> {
    let mut total = 0_u64;
    for (name, size) in names.iter().zip(sizes) {
        let sealed = segments::sealed_size(*size);
        if let Some(limit) = limits.file.filter(|limit| sealed > *limit) {
            let when = if *size <= limit { " after its encryption" } else { "" };
            let name = clean_name(name.as_ref());
            let most = describe_limit(limit);
            let why = format!("{name} is larger{when} than this server's limit of {most}; send a smaller file");
            return Err(Error::refused_for(RefusalCause::FileTooLarge { name, limit }, ErrorCode::BodyTooLarge, why));
        }
        total = total.saturating_add(sealed);
    }
    let Some(limit) = limits.message.filter(|limit| total > *limit).map(describe_limit) else { return Ok(()) };
    let why = format!("the files together are larger than this server's limit of {limit}; send them one by one");
    Err(Error::refused(ErrorCode::LimitExceeded, why))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_limits_count_the_ciphertext_and_are_named() {
        let check = |sizes: &[u64]| check_sizes(FileLimits::new(1 << 20, 2 << 20), &["a", "b", "c"], sizes);
        let most = (1 << 20) - 16 * 16;
        assert!(check(&[most, most]).is_ok() && check_sizes(FileLimits::default(), &["a"], &[1 << 39]).is_ok());
        let [one, all] = [[0, most + 1, 0], [most, most, 0]].map(|sizes| check(&sizes).unwrap_err().to_string());
        assert!(one.starts_with("b is larger after its encryption than this server's limit of 1 MiB"), "{one}");
        let cause = RefusalCause::FileTooLarge { name: "a".to_owned(), limit: 1 << 20 };
        assert!(matches!(check(&[most + 1]), Err(Error::Server { cause: Some(found), .. }) if found == cause));
        assert!(all.contains("together") && all.contains("2 MiB"), "{all}");
    }
}
