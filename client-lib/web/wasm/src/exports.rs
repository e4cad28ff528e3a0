//! The functions that TypeScript calls. Both buffers belong to this side, so no pointer is read
//! here.

#![allow(unsafe_code, reason = "an export needs a fixed name; there is no unsafe block")]

use std::cell::RefCell;

use bytes::Bytes;
use rove_client_core::files::{LocationScan, OutgoingPicture, PHOTO_SIDE, Patch, Removal, Treatment};
use rove_protocol::file::FileHash;
use sha2::{Digest as _, Sha256};

use crate::Engine;
use crate::value::{Value, list, record};

thread_local! {
    static ENGINE: RefCell<Engine> = RefCell::default();
    static HASH: RefCell<Sha256> = RefCell::default();
    static SCAN: RefCell<Option<LocationScan>> = const { RefCell::new(None) };
    /// The input before a step, and the output after it.
    static BUFFER: RefCell<Vec<u8>> = const { RefCell::new(Vec::new()) };
}

/// Makes room for the next input, and returns its address.
#[unsafe(no_mangle)]
extern "C" fn rove_input(length: usize) -> *mut u8 {
    BUFFER.set(vec![0; length]);
    BUFFER.with_borrow_mut(Vec::as_mut_ptr)
}

/// Handles the input, and returns the length of the output.
#[unsafe(no_mangle)]
extern "C" fn rove_step() -> usize {
    BUFFER.set(ENGINE.with_borrow_mut(|engine| engine.step(BUFFER.take())));
    BUFFER.with_borrow(Vec::len)
}

/// Adds the input to the hash.
#[unsafe(no_mangle)]
extern "C" fn rove_hash() {
    HASH.with_borrow_mut(|hash| hash.update(BUFFER.take()));
}

/// Makes the hash the output, in hex, and returns its length.
#[unsafe(no_mangle)]
extern "C" fn rove_digest() -> usize {
    BUFFER.set(FileHash(HASH.take().finalize().into()).to_string().into_bytes());
    BUFFER.with_borrow(Vec::len)
}

/// Examines the picture in the input, and returns the length of the output.
#[unsafe(no_mangle)]
extern "C" fn rove_picture() -> usize {
    let picture = OutgoingPicture::examine(&BUFFER.take()).map(|picture| {
        record! {
            "isPhoto": Value::Boolean(picture.treatment == Treatment::Photo),
            "isFile": Value::Boolean(picture.treatment == Treatment::File),
            "hasProfile": Value::Boolean(picture.has_profile),
            "photoSide": Value::Number(PHOTO_SIDE.into()),
            "previewSide": Value::Number(picture.preview_side.into()),
            "stripped": Value::Bytes(Bytes::from(picture.stripped)),
        }
    });
    BUFFER.with_borrow_mut(|output| Value::from(picture).encode(output));
    BUFFER.with_borrow(Vec::len)
}

/// Takes a step of the search for a location, and returns the length of the output. The first input
/// has the name and the size of the file, and each later one the bytes that the output has wanted.
#[unsafe(no_mangle)]
extern "C" fn rove_location() -> usize {
    let input = BUFFER.take();
    let scan = if let Some(mut scan) = SCAN.take() {
        scan.feed(&input);
        Some(scan)
    } else {
        Value::decode(input.into())
            .and_then(|file| Some(LocationScan::new(file.field("name").to()?, file.field("size").to()?)))
    };
    let step = scan.map(|scan| {
        if let Some(range) = scan.wanted() {
            SCAN.set(Some(scan));
            return record! { "start": range.start, "end": range.end };
        }
        let Removal { patches, warning } = scan.finish();
        let patches = patches.into_iter().map(|Patch { range, bytes, zeros }| {
            record! { "start": range.start, "end": range.end, "bytes": Bytes::from(bytes), "zeros": zeros }
        });
        record! { "patches": list(patches), "warning": warning }
    });
    BUFFER.with_borrow_mut(|output| Value::from(step).encode(output));
    BUFFER.with_borrow(Vec::len)
}

/// Returns the address of the output.
#[unsafe(no_mangle)]
extern "C" fn rove_output() -> *const u8 {
    BUFFER.with_borrow(Vec::as_ptr)
}
