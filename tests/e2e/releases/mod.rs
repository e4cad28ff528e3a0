//! Programs and calls of other releases, together with this one.

mod deprecated;
mod old_release;
mod upgrade;
