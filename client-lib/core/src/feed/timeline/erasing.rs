//! Removes texts from a timeline that gets no event for that.

use super::Timeline;
use crate::messages::erasure::Erasure;

impl Timeline {
    pub(crate) fn erase(&mut self, erasure: &Erasure) {
        if self.loading > 0 {
            self.erased_since.push(erasure.clone());
        }
        for line in self.lines.values_mut() {
            self.bytes -= line.origin.size() + line.bytes;
            if line.erase(erasure) {
                self.next_expiry_ms = self.next_expiry_ms.min(line.expires_ms());
                self.feed.mark(line.id);
            }
            self.bytes += line.origin.size() + line.bytes;
        }
    }
}
