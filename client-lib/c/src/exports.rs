//! The functions of `include/rove.h`, which documents them.

#![allow(unsafe_code, reason = "C passes pointers")]

use std::ffi::{CStr, c_char, c_void};
use std::panic::{AssertUnwindSafe, catch_unwind};

use crate::worker::{self, Answer, Refusal};

type Callback = unsafe extern "C" fn(context: *mut c_void, is_error: bool, json: *const c_char, length: usize);

const OK: i32 = 0;
const NULL_ARGUMENT: i32 = 1;
const CLOSED: i32 = 2;
const BUSY: i32 = 3;
const INTERNAL: i32 = 4;

struct Context(*mut c_void);

// SAFETY: The library only passes the pointer back, and the header names the thread.
unsafe impl Send for Context {}

/// # Safety
/// `callback` must accept `context` until it has been called.
unsafe fn answer_to(callback: Callback, context: *mut c_void) -> Answer {
    let context = Context(context);
    Box::new(move |is_error, mut json| {
        // A closure that names only the field would not be `Send`.
        let context = &context;
        let length = json.len();
        json.push(0);
        // SAFETY: `json` outlives the call, and the caller vouches for the rest.
        unsafe { callback(context.0, is_error, json.as_ptr().cast(), length) };
    })
}

/// # Safety
/// `text` must be null, or end with a NUL.
unsafe fn copy(text: *const c_char) -> Option<Vec<u8>> {
    // SAFETY: The caller vouches for a pointer that is not null.
    (!text.is_null()).then(|| unsafe { CStr::from_ptr(text) }.to_bytes().to_vec())
}

fn status(work: impl FnOnce() -> Result<(), Refusal>) -> i32 {
    match catch_unwind(AssertUnwindSafe(work)) {
        Ok(Ok(())) => OK,
        Ok(Err(Refusal::Closed)) => CLOSED,
        Ok(Err(Refusal::Busy)) => BUSY,
        Ok(Err(Refusal::NoThread)) | Err(_) => INTERNAL,
    }
}

#[unsafe(no_mangle)]
unsafe extern "C" fn rove_open(options: *const c_char, client: *mut u64) -> i32 {
    // SAFETY: The header demands a text and a place for the number.
    let (Some(options), Some(client)) = (unsafe { copy(options) }, unsafe { client.as_mut() }) else {
        return NULL_ARGUMENT;
    };
    status(|| worker::open(options).map(|number| *client = number))
}

#[unsafe(no_mangle)]
unsafe extern "C" fn rove_call(
    client: u64,
    name: *const c_char,
    arguments: *const c_char,
    callback: Option<Callback>,
    context: *mut c_void,
    call: *mut u64,
) -> i32 {
    // SAFETY: The header demands a text.
    let (Some(name), Some(callback)) = (unsafe { copy(name) }, callback) else { return NULL_ARGUMENT };
    // SAFETY: The header demands a text or null.
    let arguments = unsafe { copy(arguments) }.unwrap_or_else(|| b"{}".to_vec());
    // SAFETY: The header says how long the context is needed.
    let answer = unsafe { answer_to(callback, context) };
    let numbered = |number| {
        if !call.is_null() {
            // SAFETY: The header demands a place for the number. The callback has not freed it yet.
            unsafe { call.write(number) };
        }
    };
    status(|| worker::call(client, name, arguments, answer, numbered))
}

#[unsafe(no_mangle)]
extern "C" fn rove_cancel(client: u64, call: u64) -> i32 {
    status(|| worker::cancel(client, call))
}

#[unsafe(no_mangle)]
unsafe extern "C" fn rove_close(client: u64, callback: Option<Callback>, context: *mut c_void) -> i32 {
    // SAFETY: The header says how long the context is needed.
    let answer = callback.map(|callback| unsafe { answer_to(callback, context) });
    status(|| worker::close(client, answer))
}
