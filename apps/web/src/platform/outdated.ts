// Closes the notifications whose messages are deleted, edited or gone, also those of pushes.

import { watch } from "../state/copies.ts";
import { ignore } from "../state/errors.ts";
import { connection } from "../state/session.ts";
import { isOutdated } from "./alert-rules.ts";
import type { Notified } from "./shared.ts";

/** 2 s: no event tells a page of the notifications that other tabs and pushes have shown. */
const LIST_MS = 2_000;

/** The notifications that this tab has shown without a service worker, by their tags. */
export const ownNotifications = new Map<string, Notification>();
/** The functions that stop watching the messages of each notification. */
let watched = new Map<string, (() => void)[]>();

export function closeOutdated(): void {
  setInterval(() => void list().catch(ignore), LIST_MS);
}

async function list(): Promise<void> {
  if (globalThis.Notification?.permission !== "granted") return;
  const registration = await navigator.serviceWorker?.getRegistration().catch(ignore);
  const all = [...ownNotifications.values(), ...((await registration?.getNotifications()) ?? [])];
  const before = watched;
  watched = new Map();
  // Each connection checks all messages again.
  for (const notification of connection.value.status === "connected" ? all : []) {
    const key = JSON.stringify([notification.tag, notification.data]);
    watched.set(key, watched.get(key) ?? before.get(key) ?? watchMessages(notification));
    before.delete(key);
  }
  for (const stop of [...before.values()].flat()) stop();
}

function watchMessages(notification: Notification): (() => void)[] {
  const messages: Notified = notification.data ?? [];
  return messages.map(({ position, text }) =>
    watch({
      conversation: notification.tag,
      position,
      revision: -1,
      onLoad: (item) => isOutdated(item, text) && notification.close(),
    }),
  );
}
