//! The checks of the fuzz targets in `fuzz_targets`. A failed assertion is a bug.

pub mod bodies;
#[path = "../../protocol/tests/common/carriers.rs"]
mod carriers;
pub mod chats;
pub mod encryption;
pub mod exports;
pub mod frames;
pub mod location;
pub mod messages;
pub mod pictures;
pub mod sessions;
pub mod text;
