// The page's half of Web Push. `service-worker.ts` shows the notifications.

import { signal } from "@preact/signals";
import { PUSH_CACHE } from "./shared.ts";

export const isPushOn = signal(false);

/** Ends the browser's half. After a log-out without a connection, the server would still push. */
export async function forgetPush(): Promise<void> {
  const registration = await navigator.serviceWorker.getRegistration();
  for (const shown of (await registration?.getNotifications()) ?? []) shown.close();
  await caches.delete(PUSH_CACHE);
  await (await registration?.pushManager.getSubscription())?.unsubscribe();
}
