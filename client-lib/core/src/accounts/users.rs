//! The users of a backend. They go by the app's ids, because the server generates their handles.

/// Returns the text that mentions a user: `@anna`, or `@"anna b"` if the id is not like a handle.
pub fn mention_of(user_id: &str) -> String {
    let plain = ["@", user_id].concat();
    let guess = rove_text::mentions(&plain).next().and_then(|mention| mention.guess());
    if guess.is_some_and(|guess| guess.end == plain.len() && guess.key != rove_text::EVERYONE) {
        plain
    } else {
        ["@\"", user_id, "\""].concat()
    }
}
