// Keeps the timeline of a lively chat short. The browser's work for a new message grows with the
// number of rows: 1,000 rows cost several times as much as 50.

import { effect, untracked } from "@preact/signals";
import type { Viewport } from "./viewport.ts";

/** 150 rows: more than two screens of the tallest window, which would load them again at once. */
const MOST_ROWS = 150;
/** 5 s: the user stays at the end, and has not only had a look at it. */
const STAY_MS = 5_000;

/**
 * Opens the feed again with its newest items while the user stays at the end of a long timeline.
 * Scrolling loads the others from the store. Returns a function that stops.
 */
export function keepShort(viewport: Viewport): () => void {
  const { pane, isAway, unread } = viewport;
  let sinceMs: number | undefined;
  return effect(() => {
    if (pane.root || isAway.value || pane.items.value.length <= MOST_ROWS) return void (sinceMs = undefined);
    sinceMs ??= performance.now();
    if (unread.value || performance.now() - sinceMs < STAY_MS || isInUse()) return;
    sinceMs = undefined;
    // This is the end, unless unread messages arrive meanwhile.
    untracked(() => viewport.open("new"));
  });
}

/** Returns whether a row has the focus, a selection, or a video that plays. */
function isInUse(): boolean {
  const plays = [...document.querySelectorAll<HTMLVideoElement>(".items video")].some(({ paused }) => !paused);
  return plays || getSelection()?.isCollapsed === false || !!document.activeElement?.closest(".items");
}
