// Notifications and the sound of an open tab. They need no Web Push, and give way to it.

import { effect } from "@preact/signals";
import type { ConversationSummary, TimelineItem } from "rove-client";
import { use } from "../actions/actions.tsx";
import { t } from "../base/language.ts";
import { withCaution } from "../content/caution.tsx";
import { summarize } from "../content/summary.ts";
import { replaceNotification } from "../platform/notifications.ts";
import type { Notified } from "../platform/shared.ts";
import { EVERY, titleOf } from "../state/conversations.ts";
import { ignore } from "../state/errors.ts";
import { follow } from "../state/hooks.ts";
import { addressOf, go } from "../state/route.ts";
import { beganMs, client } from "../state/session.ts";
import { type Candidate, FRESH_MS, NOTIFY_ALL_MEMBERS, candidateOf, isNews } from "./alert-rules.ts";
import { alerts, mayNotify } from "./alert-settings.ts";
import { canChime, chime } from "./chime.ts";
import { checkNotifications, closeOutdated, ownNotifications } from "./outdated.ts";
import { hasPush } from "./subscription.ts";

/** 200 ms: the head start of the tabs that can play the sound. */
const YIELD_MS = 200;
/** 3 s: the header `Date` has whole seconds, so a smaller difference of clocks means nothing. */
const SKEW_MS = 3_000;

/** The newest position of each conversation about which this tab has decided. */
const decided = new Map<string, number>();

const sleep = (ms: number) => new Promise((done) => setTimeout(done, ms));

/** Tells of new messages for as long as the page is open. */
export function followAlerts(): void {
  const measured = measureSkew()
    .catch(() => client.connected().then(measureSkew))
    .catch(() => 0);
  // On a slow link, the first alerts do not wait for the measurement.
  const assumed = sleep(SKEW_MS).then(() => 0);
  // A tab with Web Push listens too, to close outdated notifications.
  effect(() => client.setListening(alerts.value.hasSound || mayNotify()));
  closeOutdated();
  follow(client.findConversations("", { filter: "anyStanding", limit: EVERY }), (list) => {
    checkNotifications(list);
    for (const summary of list) {
      const { id } = summary;
      const candidate = candidateOf(summary, Date.now());
      const before = decided.get(id) ?? 0;
      // Of a request, only the first message notifies.
      if (!candidate || candidate.position <= before || (before > 0 && summary.standing === "request")) continue;
      // The inbox names a mention before the device has opened its message.
      if (summary.last?.notice?.kind === "notOpened") continue;
      // The name of a new author follows its message, and changes the item again.
      if (summary.last?.position === candidate.position && !summary.last.authorName) continue;
      decided.set(id, candidate.position);
      consider(summary, candidate, Promise.race([measured, assumed])).catch(ignore);
    }
  });
}

/** Returns how far the server's clock, which dates the messages, is ahead of this one. */
async function measureSkew(): Promise<number> {
  const beforeMs = Date.now();
  const response = await fetch("/healthz", { cache: "no-store", redirect: "error" });
  if ((await response.text()).trim() !== "ok") throw new Error("a portal has answered, with its own clock");
  const serverMs = Date.parse(response.headers.get("date") ?? "");
  return serverMs < beforeMs - SKEW_MS || serverMs > Date.now() + SKEW_MS ? serverMs - Date.now() : 0;
}

/** Keeps all tabs silent about a timeline that the user sees. Returns a function that stops. */
export function announceReading(id: string, root = 0): () => void {
  let release = (): void => {};
  const left = new Promise<void>((resolve) => (release = resolve));
  void navigator.locks.request(`reading ${id} ${root}`, { mode: "shared" }, () => left);
  return release;
}

async function isBeingRead(id: string, root = 0): Promise<boolean> {
  const { held = [] } = await navigator.locks.query();
  return held.some(({ name }) => name === `reading ${id} ${root}`);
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
  const root = [last, ...summary.unreadMentions].find((it) => it?.position === position)?.thread;
  if (hasPush() || !(alerts.value.hasSound || mayNotify()) || (await isBeingRead(id, root))) return;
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
  // The message may have changed in the meantime.
  checkNotifications();
}

async function notify(summary: ConversationSummary, item: TimelineItem, silent: boolean): Promise<void> {
  const { id: tag, kind } = summary;
  const text = summarize(item);
  const line = kind === "direct" ? text : t("{author}: {text}", { author: item.authorName, text });
  // The text of a message cannot reach the title.
  const heading = withCaution(titleOf(summary), item, summary.isEncrypted);
  const [title, body] = alerts.value.hasPreview ? [heading, line] : ["Rove", t("New message")];
  const data: Notified = [
    { position: item.position!, text: alerts.value.hasPreview ? item.summary : undefined, expiresMs: item.expiresMs },
  ];
  const options = { body, tag, data, silent, icon: ASSETS["icon-192.png"], renotify: true };
  // Android shows only the notifications of a service worker, and a private window has none.
  const registration = await navigator.serviceWorker?.getRegistration().catch(ignore);
  if (registration?.active) return replaceNotification(registration, title, options);
  const notification = new Notification(title, options);
  ownNotifications.set(tag, notification);
  notification.onclose = () => ownNotifications.get(tag) === notification && ownNotifications.delete(tag);
  notification.onclick = () => (focus(), go(addressOf(tag)), notification.close());
}
