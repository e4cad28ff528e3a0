// Closes the notifications whose messages are read, deleted, edited or gone, also those of pushes.

import type { ConversationSummary, TimelineItem } from "rove-client";
import { listNotifications } from "../platform/notifications.ts";
import type { Notified } from "../platform/shared.ts";
import { watch } from "../state/copies.ts";
import { ignore } from "../state/errors.ts";
import { connection } from "../state/session.ts";
import { hasEnded, isOutdated, isRead } from "./alert-rules.ts";

/** 2 s: no event tells a page of the notifications that other tabs and pushes have shown. */
const LIST_MS = 2_000;

interface Watched {
  /** The counts and the connection when the watch began. A block changes only the counts. */
  state?: string;
  /** The loaded messages, in the order of the notification's data. */
  items: (TimelineItem | undefined)[];
  isOutdated?: boolean;
  wasListed?: boolean;
  stops: (() => void)[];
}

/** The notifications that this tab has shown without a service worker, by their tags. */
export const ownNotifications = new Map<string, Notification>();
let watched = new Map<string, Watched>();
let summaries: readonly ConversationSummary[] = [];
/** The number of requests for a check that no finished check has covered. */
let due = 0;

export function closeOutdated(): void {
  setInterval(() => checkNotifications(), LIST_MS);
  // No later page can reach these, such as the one after a log-out.
  addEventListener("pagehide", () => ownNotifications.forEach((it) => it.close()));
}

/** Call it with each new list: the timers of a hidden tab may run only once a minute. */
export function checkNotifications(list = summaries): void {
  summaries = list;
  if (globalThis.Notification?.permission !== "granted" || due++ > 0) return;
  void checkAll()
    .catch(ignore)
    .then(() => {
      const isStale = due > 1;
      due = 0;
      if (isStale) checkNotifications();
    });
}

async function checkAll(): Promise<void> {
  const registration = await navigator.serviceWorker?.getRegistration().catch(ignore);
  const all = [...(registration ? await listNotifications(registration) : []), ...ownNotifications.values()];
  const before = watched;
  watched = new Map();
  for (const notification of all) {
    const key = JSON.stringify([notification.tag, notification.data]);
    const entry = watched.get(key) ?? before.get(key) ?? { items: [], stops: [] };
    watched.set(key, entry);
    before.delete(key);
    // Only a fresh list may close one: a notification takes the identity of the one it replaces.
    if (mustGo(notification, entry)) notification.close();
    else follow(notification, entry);
  }
  for (const { stops } of before.values()) stops.forEach((stop) => stop());
}

const summaryOf = (tag: string) => summaries.find(({ id }) => id === tag);

function mustGo({ tag, data }: Notification, entry: Watched): boolean {
  const messages: Notified = data ?? [];
  const hasExpired = [...messages, ...entry.items].some((it) => (it?.expiresMs ?? Infinity) <= Date.now());
  if (entry.isOutdated || hasExpired) return true;
  const summary = summaryOf(tag);
  // A push may be ahead of the list. A conversation that has left the list was deleted.
  if (!summary) return !!entry.wasListed;
  entry.wasListed = true;
  const newest = entry.items[messages.length - 1];
  return (hasEnded(summary) && connection.value.status === "connected") || (!!newest && isRead(summary, newest));
}

/** Loads the messages of a notification, and again when they may have changed. */
function follow({ tag, data }: Notification, entry: Watched): void {
  const summary = summaryOf(tag);
  const isConnected = connection.value.status === "connected";
  if (!summary && !isConnected) return;
  const state = `${isConnected} ${summary?.unread} ${summary?.mentions}`;
  if (state !== entry.state) {
    entry.state = state;
    entry.stops.forEach((stop) => stop());
    entry.stops = ((data ?? []) as Notified).map(({ position, text }, index) =>
      watch({
        conversation: tag,
        position,
        isMissing: true,
        onLoad(item) {
          entry.items[index] = item;
          entry.isOutdated ||= isOutdated(item, text);
          checkNotifications();
        },
      }),
    );
  }
}
