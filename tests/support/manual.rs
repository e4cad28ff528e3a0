//! Blocks of the manual, for tests that run them.

/// Returns the block that begins with `comment`, from a page in `docs/operating/`.
pub fn block(page: &str, comment: &str) -> String {
    let page = std::fs::read_to_string(crate::folder().join("../docs/operating").join(page)).expect("the page exists");
    let mut blocks = page.split("```").skip(1).step_by(2).filter_map(|block| Some(block.split_once('\n')?.1));
    blocks.find(|block| block.starts_with(comment)).unwrap_or_else(|| panic!("no block {comment}")).to_owned()
}

/// Replaces `old`, which the text must contain.
pub fn replaced(text: &str, old: &str, new: &str) -> String {
    assert!(text.contains(old), "no {old} in {text}");
    text.replace(old, new)
}
