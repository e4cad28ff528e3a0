// Watches the system's clock for `base/clock.ts`.

import { clock } from "../base/clock.ts";

/** 1 s. A long timer stands still during sleep, and no event reports a new time or time zone. */
const LOOK_MS = 1_000;

/** Returns the date, with the offset and the name of the time zone. */
const dayOf = (time: Date) => time.toString().replace(/\d+:\d+:\d+/, "");

// The first screen is drawn before this file loads, perhaps before midnight.
let lastMs = performance.timeOrigin;
let lastDay = dayOf(new Date(lastMs));

setInterval(() => {
  const nowMs = Date.now();
  const day = dayOf(new Date(nowMs));
  if (day !== lastDay || nowMs < lastMs || nowMs >= clock.alarmMs) {
    clock.alarmMs = Infinity;
    clock.changes.value++;
  }
  lastMs = nowMs;
  lastDay = day;
}, LOOK_MS);
