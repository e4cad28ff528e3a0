//! Files with certificates and private keys in PEM. No error names the path.

use std::fs::File;
use std::io::{self, Read};
use std::path::Path;

use ::pem::{EncodeConfig, LineEnding, Pem, encode_config};
use rustls_pki_types::pem::PemObject;
use rustls_pki_types::{CertificateDer, PrivateKeyDer};

/// 16 MiB: all public authorities together need 0.25 MiB.
const LIMIT: u64 = 16 << 20;
const BEGIN: &str = "-----BEGIN ";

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
    let conversions = "DER with `openssl x509 -inform der -in FILE -out NEW`, PKCS#7 with \
                       `openssl pkcs7 -print_certs -in FILE -out NEW`";
    objects(source, "certificate", conversions)
}

/// Does what [`private_key`] does, with the content of the file.
pub fn private_key_in(source: impl Read) -> io::Result<PrivateKeyDer<'static>> {
    let conversions = "a key with a passphrase with `openssl pkey -in FILE -out NEW`, DER with \
                       `openssl pkey -inform der -in FILE -out NEW`";
    Ok(objects(source, "private key", conversions)?.swap_remove(0))
}

/// Returns one block of PEM.
pub fn encode(label: &str, der: &[u8]) -> String {
    encode_config(&Pem::new(label, der), EncodeConfig::new().set_line_ending(LineEnding::LF))
}

/// Returns at least one object. Otherwise the error names the `conversions` that may help.
fn objects<T: PemObject>(source: impl Read, what: &str, conversions: &str) -> io::Result<Vec<T>> {
    // The parser silently skips a block that does not begin its line. `cat` puts a byte order mark
    // there, or the end of a file that lacks its last line feed.
    let text = read(source)?.replace('\u{feff}', "").replace("----------", "-----\n-----");
    let lines: Vec<&str> = text.lines().map(crate::trim).collect();
    match T::pem_slice_iter(lines.join("\n").as_bytes()).collect::<Result<Vec<T>, _>>() {
        // A crash can leave zeros in place of a block.
        Ok(objects) if !objects.is_empty() && !text.contains('\0') => Ok(objects),
        // The parser's error can contain parts of a key.
        _ => Err(io::Error::new(
            io::ErrorKind::InvalidData,
            format!(
                "it contains no {what} in PEM, or a damaged one; PEM needs real line ends. Convert {conversions}, \
                 or PKCS#12 with `openssl pkcs12 -nodes -in FILE -out NEW`"
            ),
        )),
    }
}

/// Returns the text of a file. Fails if the text lacks a block that the file has in another
/// encoding, because the parser would silently shorten the chain.
fn read(source: impl Read) -> io::Result<String> {
    let mut bytes = Vec::new();
    if source.take(LIMIT + 1).read_to_end(&mut bytes)? as u64 > LIMIT {
        return Err(io::Error::new(io::ErrorKind::FileTooLarge, "the file has more than 16 MiB"));
    }
    let mut decoded = Vec::new();
    crate::decoder(&bytes[..]).read_to_end(&mut decoded)?;
    let text = String::from_utf8_lossy(&decoded).into_owned();

    // Without their zeros, UTF-16 and UTF-32 spell the markers as UTF-8 does.
    bytes.retain(|byte| *byte != 0);
    if text.matches(BEGIN).count() < String::from_utf8_lossy(&bytes).matches(BEGIN).count() {
        return Err(io::Error::new(
            io::ErrorKind::InvalidData,
            "the file, or a part of it, is in another encoding; save all of it as UTF-8, or write it again with openssl",
        ));
    }
    Ok(text)
}
