// Opens the conversation of a notification whose tap has not reached the page.
//
// iOS starts a closed app at its first screen, whatever address the service worker gives, and a
// page that still loads misses a message. So the service worker also leaves a note.

import { LAST_TAP, PUSH_CACHE, type Tap } from "../platform/shared.ts";
import { ignore } from "../state/errors.ts";
import { go } from "../state/route.ts";
import { isVisible } from "../state/session.ts";

/** 60 s: longer than a slow phone needs to start the page. An older note is from another visit. */
const FRESH_MS = 60_000;

async function followTap(): Promise<void> {
  const note = await caches.match(LAST_TAP, { cacheName: PUSH_CACHE });
  if (!note) return;
  const { address, timeMs }: Tap = await note.json();
  // Only one tab can delete the note.
  const isMine = await (await caches.open(PUSH_CACHE)).delete(LAST_TAP);
  if (isMine && Date.now() - timeMs < FRESH_MS && address !== location.hash) go(address);
}

const check = () => void followTap().catch(ignore);
isVisible.subscribe((value) => value && check());
navigator.serviceWorker?.addEventListener("message", check);
