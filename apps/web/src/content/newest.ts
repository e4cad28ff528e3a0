// Keeps a message up to date that a component shows outside of a feed.

import { useEffect, useState } from "preact/hooks";
import type { TimelineItem } from "rove-client";
import { extras } from "../later.tsx";

/** Returns the newest version of a message, or nothing once it is gone. */
export function useNewest(conversation: string, first: TimelineItem | undefined): TimelineItem | undefined {
  const [newest, setNewest] = useState<{ first?: TimelineItem; item?: TimelineItem }>({});
  const watch = extras.value?.watch;
  useEffect(() => {
    const { position, expiresMs } = first ?? {};
    if (!position) return;
    return watch?.({ conversation, position, expiresMs, onLoad: (item) => setNewest({ first, item }) });
  }, [first, watch]);
  return newest.first === first ? newest.item : first;
}
