//! Files with certificates and private keys in PEM. No error names the path.

use std::fs::File;
use std::io::{self, Read};
use std::path::Path;

use ::pem::{EncodeConfig, LineEnding, Pem, encode_config};
use rustls_pki_types::pem::PemObject;
use rustls_pki_types::{CertificateDer, PrivateKeyDer};

/// 16 MiB: all public authorities together need 0.25 MiB.
const LIMIT: u64 = 16 << 20;

/// Returns the certificates in the order of the file: at least one.
pub fn certificates(path: &Path) -> io::Result<Vec<CertificateDer<'static>>> {
    certificates_in(File::open(path)?)
}

/// Returns the first private key of a file.
pub fn private_key(path: &Path) -> io::Result<PrivateKeyDer<'static>> {
    private_key_in(File::open(path)?)
}

/// Does what [`certificates`] does, with the content of the file.
pub fn certificates_in(source: impl Read) -> io::Result<Vec<CertificateDer<'static>>> {
    objects(source, "certificate", "x509", "DER")
}

/// Does what [`private_key`] does, with the content of the file.
pub fn private_key_in(source: impl Read) -> io::Result<PrivateKeyDer<'static>> {
    Ok(objects(source, "private key", "pkey", "DER or a key with a passphrase")?.swap_remove(0))
}

/// Returns one block of PEM.
pub fn encode(label: &str, der: &[u8]) -> String {
    encode_config(&Pem::new(label, der), EncodeConfig::new().set_line_ending(LineEnding::LF))
}

/// Returns at least one object. Otherwise the error says that `openssl` and `command` convert
/// `others`.
fn objects<T: PemObject>(source: impl Read, what: &str, command: &str, others: &str) -> io::Result<Vec<T>> {
    let mut bytes = Vec::new();
    if crate::decoder(source).take(LIMIT + 1).read_to_end(&mut bytes)? as u64 > LIMIT {
        return Err(io::Error::new(io::ErrorKind::FileTooLarge, "the file has more than 16 MiB"));
    }
    // The parser silently skips a block that does not begin its line. `cat` puts a byte order mark
    // there, or the end of a file that lacks its last line feed.
    let text = String::from_utf8_lossy(&bytes).replace('\u{feff}', "").replace("----------", "-----\n-----");
    let lines: Vec<&str> = text.lines().map(crate::trim).collect();
    match T::pem_slice_iter(lines.join("\n").as_bytes()).collect::<Result<Vec<T>, _>>() {
        // The parser also skips a part in UTF-16 after one in UTF-8, which would shorten a chain.
        Ok(objects) if !objects.is_empty() && !bytes.contains(&0) => Ok(objects),
        // The parser's error can contain parts of a key.
        _ => Err(io::Error::new(
            io::ErrorKind::InvalidData,
            format!(
                "it contains no {what} in PEM, or a damaged one; save all of it as UTF-8 with real line ends, \
                 convert {others} with `openssl {command} -in FILE -out NEW`, or PKCS#12 with \
                 `openssl pkcs12 -nodes -in FILE -out NEW`"
            ),
        )),
    }
}
