//! Programs and calls of other releases, together with this one.

mod old_release;
mod upgrade;
