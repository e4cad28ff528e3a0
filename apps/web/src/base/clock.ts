// Draws labels again when time makes them wrong. `platform/clock.ts` watches the system's clock.

import { signal } from "@preact/signals";

export const clock = {
  /** Grows at midnight, in a new time zone, and at `alarmMs`. */
  changes: signal(0),
  /** The earliest end for which a caller of `isOver` waits. */
  alarmMs: Infinity,
};

/** Returns the present time. A component that calls it is drawn again when the day changes. */
export function today(): Date {
  clock.changes.valueOf();
  return new Date();
}

/** Returns whether an end has passed. A component that calls it is drawn again at that time. */
export function isOver(endMs = Infinity): boolean {
  if (endMs <= today().getTime()) return true;
  clock.alarmMs = Math.min(clock.alarmMs, endMs);
  return false;
}
