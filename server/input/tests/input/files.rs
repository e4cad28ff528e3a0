use std::io::{self, ErrorKind, Read};

use proptest::prelude::*;
use rove_input::{decoder, pem, read_all, read_line};

use crate::invariants::Slow;

/// Returns a text in UTF-8, and in both byte orders of UTF-16.
fn encodings(text: &str) -> [Vec<u8>; 3] {
    [
        text.into(),
        text.encode_utf16().flat_map(u16::to_le_bytes).collect(),
        text.encode_utf16().flat_map(u16::to_be_bytes).collect(),
    ]
}

fn utf_32(text: &str) -> [Vec<u8>; 2] {
    [u32::to_le_bytes, u32::to_be_bytes].map(|order| text.chars().map(u32::from).flat_map(order).collect())
}

fn decoded(bytes: &[u8], step: usize) -> Vec<u8> {
    let mut decoded = Vec::new();
    decoder(Slow { bytes, step }).read_to_end(&mut decoded).unwrap();
    decoded
}

proptest! {
    #[test]
    fn a_marked_text_is_decoded_however_its_bytes_arrive(text in "[\\PC\r\n]{0,400}", step in 1..2_000_usize) {
        for bytes in encodings(&format!("\u{feff}{text}")) {
            prop_assert_eq!(decoded(&bytes, step), text.as_bytes());
        }
    }

    /// The decoder returns its first three bytes alone, so a line has at least two characters.
    #[test]
    fn utf_32_and_unmarked_utf_16_are_refused(text in "[ a-zäöüа-я😀-😉]{2,20}\r?\n") {
        let [_, little, big] = encodings(&text);
        for bytes in [[little, big], utf_32(&text), utf_32(&format!("\u{feff}{text}"))].concat() {
            for read in [read_all(&bytes[..], 1_000), read_line(&mut decoder(&bytes[..]))] {
                prop_assert!(read.unwrap_err().to_string().contains("without a byte order mark; save it as UTF-8"));
            }
        }
    }

    #[test]
    fn eight_bit_text_passes_also_with_a_stray_zero(mut bytes in prop::collection::vec(9..0xe0_u8, 8..2_000), at: prop::sample::Index) {
        *at.get_mut(&mut bytes) = 0;
        prop_assert_eq!(decoded(&bytes, 4_096), bytes);
    }

    #[test]
    fn a_long_text_is_too_long_wherever_the_limit_falls(text in "[aж語😀\n]{1,60}", limit in 0..200_usize) {
        for bytes in encodings(&format!("\u{feff}{}", text.replace('\n', "\r\n"))) {
            let expected = if text.len() <= limit { Ok(text.clone()) } else { Err(ErrorKind::FileTooLarge) };
            prop_assert_eq!(read_all(&bytes[..], limit).map_err(|error| error.kind()), expected);
        }
    }
}

#[test]
fn a_line_of_a_pipe_is_returned_before_more_arrives() {
    struct Silent;
    impl Read for Silent {
        fn read(&mut self, _: &mut [u8]) -> io::Result<usize> {
            panic!("this read would wait");
        }
    }
    for bytes in ["\u{feff}secret\n", "secret\n"].map(str::as_bytes) {
        assert_eq!(read_line(&mut decoder(bytes.chain(Silent))).unwrap(), "secret");
    }
}

#[test]
fn a_damaged_text_and_an_old_encoding_are_refused() {
    for bytes in [&b"\xff\xfea\0\n\0\x00\xd8b\0"[..], b"a\ngr\xfc\xdfe"] {
        let error = read_all(bytes, 100).unwrap_err().to_string();
        assert!(error.starts_with("line 2 ") && error.ends_with("save the text as UTF-8"), "{error}");
        let mut input = decoder(bytes);
        assert_eq!(read_line(&mut input).unwrap(), "a");
        assert!(read_line(&mut input).unwrap_err().to_string().ends_with("save the text as UTF-8"));
    }
}

fn block(label: &str, body: &str) -> String {
    format!("-----BEGIN {label}-----\n{body}\n-----END {label}-----\n")
}

#[test]
fn pem_survives_editors_and_concatenation() {
    let one = block("CERTIFICATE", &format!("{}\nQUJD", "A".repeat(64)));
    let two = block("CERTIFICATE", "REVG");
    let key = block("EC PRIVATE KEY", "R0hJ");
    let all = format!("{one}{key}{two}");
    for text in [
        all.replace('\n', "\r\n"),
        format!("{one}\u{feff}{key}\u{feff}{two}"),
        format!("Bag Attributes\n{}{}\u{feff}{two}Issuer: Süd", one.trim_end(), key.trim_end()),
        format!("# {}\n{all}", two.replace('\n', "\n# ")),
        all.replace('\n', " \n\t"),
        all.replace('\n', "\r"),
    ] {
        let latin_1 = [b"friendlyName: S\xfcd\n", text.as_bytes()].concat();
        for bytes in encodings(&format!("\u{feff}{text}")).into_iter().chain([latin_1]) {
            let certificates = pem::certificates_in(&bytes[..]).unwrap();
            let written: String = certificates.iter().map(|der| pem::encode("CERTIFICATE", der)).collect();
            assert_eq!(written, format!("{one}{two}"), "{text}");
            assert_eq!(pem::private_key_in(&bytes[..]).unwrap().secret_der(), b"GHI", "{text}");
        }
    }
}

#[test]
fn a_chain_in_two_encodings_loses_no_certificate() {
    let files = |body| {
        let text = block("CERTIFICATE", body);
        [encodings(&text), encodings(&format!("\u{feff}{text}"))].concat()
    };
    for leaf in files("QUJD") {
        for authority in files("REVG") {
            let chain = [&leaf[..], &authority].concat();
            match pem::certificates_in(&chain[..]) {
                Ok(certificates) => assert_eq!(certificates.len(), 2, "{chain:?}"),
                Err(error) => assert!(error.to_string().contains("a part of it, is in another encoding"), "{error}"),
            }
        }
    }
}

#[test]
fn a_file_without_usable_pem_gets_the_command_that_converts_it() {
    let both = block("CERTIFICATE", "REVG") + &block("PRIVATE KEY", "R0hJ");
    for bytes in [
        block("ENCRYPTED PRIVATE KEY", "AAAA").into_bytes(),
        block("RSA PRIVATE KEY", "Proc-Type: 4,ENCRYPTED\nDEK-Info: AES-256-CBC,00\n\nAAAA").into(),
        b"\x30\x05\x02\x01\x03\x30\0".into(),
        block("PUBLIC KEY", "AAAA").into(),
        format!("{both}-----BEGIN CERTIFICATE-----\nREVG").into(),
        both.replace('\n', " ").into(),
        both.replace('\n', "\\n").into(),
        [both.as_bytes(), &[0; 512]].concat(),
    ] {
        assert!(pem::private_key_in(&bytes[..]).unwrap_err().to_string().contains("`openssl pkey -in"));
        assert!(pem::certificates_in(&bytes[..]).unwrap_err().to_string().contains("`openssl x509 -in"));
    }
    let [_, unmarked, _] = encodings(&both);
    let [wide, _] = utf_32(&format!("\u{feff}{both}"));
    for bytes in [[both.as_bytes(), &unmarked].concat(), unmarked, wide] {
        assert!(pem::private_key_in(&bytes[..]).unwrap_err().to_string().contains("save all of it as UTF-8"));
        assert!(pem::certificates_in(&bytes[..]).unwrap_err().to_string().contains("save all of it as UTF-8"));
    }
}
