// Notifications and the sound of an open tab. They need no Web Push, and give way to it.

import { effect } from "@preact/signals";
import type { ConversationSummary, TimelineItem } from "rove-client";
import { withCaution } from "../chat/caution.tsx";
import { summarize } from "../chat/summary.ts";
import { use } from "../list/actions.tsx";
import { titleOf } from "../state/conversations.ts";
import { ignore } from "../state/errors.ts";
import { follow } from "../state/hooks.ts";
import { addressOf, go, route } from "../state/route.ts";
import { beganMs, client, isVisible } from "../state/session.ts";
import { t } from "../ui/language.ts";
import { type Candidate, FRESH_MS, NOTIFY_ALL_MEMBERS, candidateOf, isNews } from "./alert-rules.ts";
import { alerts, mayNotify } from "./alert-settings.ts";
import { canChime, chime } from "./chime.ts";
import { closeOutdated, ownNotifications } from "./outdated.ts";
import type { Notified } from "./shared.ts";
import { hasPush } from "./subscription.ts";

/** 200 ms: the head start of the tabs that can play the sound. */
const YIELD_MS = 200;
/** 3 s: the header `Date` has whole seconds, so a smaller difference of clocks means nothing. */
const SKEW_MS = 3_000;

/** The newest position of each conversation about which this tab has decided. */
const decided = new Map<string, number>();
/** The functions that close the notifications of this tab, by conversation. */
const shown = new Map<string, () => unknown>();

const sleep = (ms: number) => new Promise((done) => setTimeout(done, ms));

/** Tells of new messages for as long as the page is open. */
export function followAlerts(): void {
  const skew = measureSkew().catch(() => 0);
  effect(announceReading);
  closeOutdated();
  follow(client.conversations("anyStanding"), (list) => {
    for (const summary of list) {
      const { id, unread, unreadMentions } = summary;
      if (unread === 0 && unreadMentions.length === 0) {
        shown.get(id)?.();
        shown.delete(id);
      }
      const candidate = candidateOf(summary, Date.now());
      const before = decided.get(id) ?? 0;
      // Of a request, only the first message notifies.
      if (!candidate || candidate.position <= before || (before > 0 && summary.standing === "request")) continue;
      // The inbox names a mention before the device has opened its message.
      if (summary.last?.notice?.kind === "notOpened") continue;
      // The name of a new author follows its message, and changes the item again.
      if (summary.last?.position === candidate.position && !summary.last.authorName) continue;
      decided.set(id, candidate.position);
      consider(summary, candidate, skew).catch(ignore);
    }
  });
}

/** Returns how far the server's clock, which dates the messages, is ahead of this one. */
async function measureSkew(): Promise<number> {
  const beforeMs = Date.now();
  const { headers } = await fetch("/healthz", { cache: "no-store", signal: AbortSignal.timeout(SKEW_MS) });
  const serverMs = Date.parse(headers.get("date") ?? "");
  return serverMs < beforeMs - SKEW_MS || serverMs > Date.now() + SKEW_MS ? serverMs - Date.now() : 0;
}

/** Holds a lock while the user looks at a conversation, so that all tabs stay silent about it. */
function announceReading(): () => void {
  const id = isVisible.value && route.value.conversation;
  let release = (): void => {};
  const left = new Promise<void>((resolve) => (release = resolve));
  if (id) void navigator.locks.request(`reading ${id}`, { mode: "shared" }, () => left);
  return release;
}

async function isBeingRead(id: string): Promise<boolean> {
  const { held = [] } = await navigator.locks.query();
  return held.some(({ name }) => name === `reading ${id}`);
}

/** Returns true in the first tab that asks. It keeps the lock until the message is too old. */
function claim(name: string): Promise<boolean> {
  return new Promise((resolve) => {
    void navigator.locks.request(name, { ifAvailable: true }, (lock) => (resolve(!!lock), lock && sleep(FRESH_MS)));
  });
}

async function consider(summary: ConversationSummary, candidate: Candidate, skew: Promise<number>): Promise<void> {
  const { id, last, memberCount } = summary;
  const { position, needsSmallGroup } = candidate;
  if (hasPush() || !(alerts.value.hasSound || mayNotify()) || (await isBeingRead(id))) return;
  const skewMs = await skew;
  const sinceMs = beganMs + skewMs;
  // This saves opening each conversation with an old mention at the start.
  if (last?.position && last.position >= position && last.timeMs < sinceMs) return;
  const item = last?.position === position ? last : await use(client.conversation(id), (it) => it.message(position));
  if (!item || !isNews(item, sinceMs, Date.now() + skewMs)) return;
  if (needsSmallGroup && memberCount === 0) {
    const { count } = await use(client.conversation(id), (it) => it.members());
    if (count > NOTIFY_ALL_MEMBERS) return;
  }

  if (!canChime()) await sleep(YIELD_MS);
  if (!(await claim(`alert ${id} ${position}`))) return;
  const { hasSound } = alerts.value;
  if (hasSound && canChime()) chime();
  if (mayNotify()) await notify(summary, item, !hasSound || canChime());
}

async function notify(summary: ConversationSummary, item: TimelineItem, silent: boolean): Promise<void> {
  const { id: tag, kind } = summary;
  const text = summarize(item);
  const line = kind === "direct" ? text : t("{author}: {text}", { author: item.authorName, text });
  // The text of a message cannot reach the title.
  const heading = withCaution(titleOf(summary), item, summary.isEncrypted);
  const [title, body] = alerts.value.hasPreview ? [heading, line] : ["Rove", t("New message")];
  const data: Notified = [{ position: item.position!, text: alerts.value.hasPreview ? item.summary : undefined }];
  const options = { body, tag, data, silent, icon: ASSETS["icon-192.png"], renotify: true };
  // Android shows only the notifications of a service worker, and a private window has none.
  const registration = await navigator.serviceWorker?.getRegistration().catch(ignore);
  if (registration?.active) {
    const close = async () => (await registration.getNotifications({ tag })).forEach((it) => it.close());
    // In Safari, a tag replaces nothing.
    await close();
    shown.set(tag, () => close().catch(ignore));
    return registration.showNotification(title, options);
  }
  const notification = new Notification(title, options);
  ownNotifications.set(tag, notification);
  notification.onclose = () => ownNotifications.get(tag) === notification && ownNotifications.delete(tag);
  notification.onclick = () => (focus(), go(addressOf(tag)), notification.close());
  shown.set(tag, () => notification.close());
}
