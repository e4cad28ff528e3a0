// Starts the page without a network, streams decrypted files, and shows push notifications.
//
// One version of this file belongs to one version of the page. A new version waits until all tabs
// are closed or the user accepts it, so files of two versions never meet.

import { serveFile } from "rove-client/service-worker";
import { language, t } from "../base/language.ts";
import { listNotifications, replaceNotification } from "./notifications.ts";
import { ask } from "./server.ts";
import {
  ALERTS,
  type Alerts,
  LANGUAGE,
  LANGUAGE_CACHE,
  LAST_TAP,
  type Notified,
  PUSH_CACHE,
  READER_TOKEN,
  type Tap,
} from "./shared.ts";

/** The files of this version, with their hashes for `integrity`. `build.mjs` inserts them. */
declare const SHELL: Record<string, string>;

// TypeScript cannot have the types of a window and of a service worker in one project.
interface WorkerEvent {
  request: Request;
  notification: Notification;
  data: { json(): Push };
  waitUntil(work: Promise<unknown>): void;
  respondWith(response: Promise<Response>): void;
}
interface Tab {
  focus(): Promise<unknown>;
  postMessage(address: string): void;
}
declare const self: {
  addEventListener(type: string, listener: (event: WorkerEvent) => void): void;
  skipWaiting(): Promise<void>;
  registration: ServiceWorkerRegistration;
  clients: { claim(): Promise<void>; matchAll(): Promise<Tab[]>; openWindow(url: string): Promise<unknown> };
};

/** The payload of a push; see docs/operating/push.md. */
interface Push {
  content: { conversation: string; seq: number; push: string };
  sound: boolean;
  badge?: number;
  title?: string;
  body?: string;
}

/** The answer of `GET /v1/notification`. */
interface Details {
  kind: string;
  title: string;
  messages: { seq: number; from: string; text?: string }[];
}

/** 5 s: a notification without a text is better than a late one. The text follows. */
const DETAILS_MS = 5_000;

/** The page names all other files by their hashes, so its own hash identifies the version. */
const CACHE = `shell-${SHELL["/"]}`;

/** The files that are kept at their first use, and not at the installation. */
const ON_DEMAND = [ASSETS["emoji.json"], ASSETS["rove-encryption.wasm"]];

/** Fails for the page of a portal, and for another version, as during an upgrade of a cluster. */
async function download(path: string, cache: RequestCache): Promise<void> {
  await (await caches.open(CACHE)).add(new Request(path, { integrity: SHELL[path], cache }));
}

/** Downloads a file unless an interrupted installation has kept it. */
async function keep(path: string): Promise<void> {
  if (await caches.match(path, { cacheName: CACHE, ignoreVary: true })) return;
  // The browser's own cache may have the page of a portal.
  await download(path, "default").catch(() => download(path, "reload"));
}

/** Downloads a file only if its policy has changed. A new copy loses its compiled code. */
async function renewPolicy(path: string, kept?: Response): Promise<void> {
  const name = "content-security-policy";
  const { headers } = await fetch(path, { method: "HEAD", cache: "no-store" });
  if (headers.get(name) !== kept?.headers.get(name)) await download(path, "reload");
}

/** Returns whether a version of the page has kept this file, with any hash in its name. */
async function wasNeeded(path: string): Promise<boolean> {
  const unhashed = (address: string) => address.replace(/-\w+(\.\w+)$/, "$1");
  const kept = await Promise.all((await caches.keys()).map(async (name) => (await caches.open(name)).keys()));
  return kept.flat().some(({ url }) => unhashed(url).endsWith(unhashed(path)));
}

self.addEventListener("install", (event) => {
  // A store with keys cannot open without its wasm, so an update must bring that for offline use.
  const install = async (path: string) => (!ON_DEMAND.includes(path) || (await wasNeeded(path))) && keep(path);
  event.waitUntil(Promise.all(Object.keys(SHELL).map(install)));
});

self.addEventListener("message", () => void self.skipWaiting());

self.addEventListener("activate", (event) => {
  const isOld = (name: string) => name.startsWith("shell-") && name !== CACHE;
  const cleaned = caches.keys().then((names) => Promise.all(names.filter(isOld).map((name) => caches.delete(name))));
  event.waitUntil(cleaned.then(() => self.clients.claim()));
});

self.addEventListener("fetch", (event) => {
  const file = serveFile(event.request);
  if (file) return event.respondWith(file);
  const { origin, pathname } = new URL(event.request.url);
  const path = pathname === "/j" ? "/" : pathname;
  if (origin !== location.origin || event.request.method !== "GET" || !SHELL[path]) return;
  // Browsers end a worker that waits for minutes. So a second attempt goes past the worker.
  if (ON_DEMAND.includes(path) && event.request.cache === "reload") return;
  const match = () => caches.match(path, { cacheName: CACHE, ignoreVary: true });
  const cached = ON_DEMAND.includes(path) ? keep(path).then(match, match) : match();
  event.respondWith(cached.then((response) => response ?? fetch(event.request)));
  // The security policy in the headers of these two names the nodes of the cluster, which change.
  if (path === "/" || path === ASSETS["worker.js"]) {
    event.waitUntil(cached.then((kept) => renewPolicy(path, kept)).catch(() => {}));
  }
});

self.addEventListener("push", (event) => event.waitUntil(notify(event.data.json())));

/** Always shows a notification: browsers end a subscription whose pushes show nothing. */
async function notify(push: Push): Promise<void> {
  Object.assign(language, await readNote(LANGUAGE_CACHE, LANGUAGE));
  const { hasSound = true, hasPreview = true }: Partial<Alerts> = await readNote(PUSH_CACHE, ALERTS);
  const loading = hasPreview ? loadDetails(push).catch(() => undefined) : undefined;
  const early = await Promise.race([loading, new Promise<undefined>((done) => setTimeout(done, DETAILS_MS))]);
  await show(push, early, { hasSound, hasPreview });
  const late = !early && (await loading);
  if (!late) return;
  // The user may have closed the notification, or a newer one may have replaced it.
  const { conversation, seq } = push.content;
  const isOwn = ({ tag, data }: Notification) =>
    tag === conversation && (data as Notified | null)?.at(-1)?.position === seq;
  if ((await listNotifications(self.registration)).some(isOwn)) await show(push, late, { hasSound: false, hasPreview });
}

async function show(push: Push, details: Details | undefined, { hasSound, hasPreview }: Alerts): Promise<void> {
  // The message was read or deleted since the push began, or this device may no longer see it.
  const isVoid = details?.messages.length === 0;
  const sound = push.sound && hasSound && !isVoid;
  const isDirect = details?.kind === "Direct";
  const lines = details?.messages.map((message) => {
    // The server has no text of an encrypted message, and this worker has no keys.
    const text = message.text || t("New message");
    return isDirect ? text : t("{author}: {text}", { author: message.from, text });
  });
  const title =
    (isDirect ? details.messages[0]?.from : details?.title) || (hasPreview && !isVoid && push.title) || "Rove";
  if (push.badge !== undefined) navigator.setAppBadge?.(push.badge).catch(() => {});
  const tag = push.content.conversation;
  // The text of the push is older than the answer of the server, and may be deleted by now.
  const pushed = hasPreview && !details ? push.body : undefined;
  const messages = details?.messages.length ? details.messages : [{ seq: push.content.seq, text: pushed }];
  // The new notification repeats the texts of the old ones.
  await replaceNotification(self.registration, title, {
    body: lines?.join("\n") || pushed || t("New message"),
    data: messages.map(({ seq, text }) => ({ position: seq, text })) satisfies Notified,
    tag,
    icon: ASSETS["icon-192.png"],
    silent: !sound,
    ...{ renotify: sound },
  });
}

/** Returns what the page has left in a cache, or an empty object. */
function readNote(cacheName: string, key: string): Promise<object> {
  const note = caches.match(key, { cacheName }).then((response) => response?.json() ?? {});
  return note.catch(() => ({}));
}

async function loadDetails({ content: { conversation, push } }: Push): Promise<Details | undefined> {
  const token = await (await caches.match(READER_TOKEN, { cacheName: PUSH_CACHE }))?.text();
  const path = `/v1/notification?${new URLSearchParams({ conversation, push })}`;
  const { status, value } = await ask<Details>(path, ["kind", "messages"], {
    headers: { authorization: `Bearer ${token}` },
  });
  return token && [401, 403, 404].includes(status) ? { kind: "", title: "", messages: [] } : value;
}

self.addEventListener("notificationclick", (event) => {
  event.notification.close();
  event.waitUntil(open(`#/c/${event.notification.tag}`));
});

async function open(address: string): Promise<unknown> {
  // See `taps.ts`.
  const note = Response.json({ address, timeMs: Date.now() } satisfies Tap);
  await caches
    .open(PUSH_CACHE)
    .then((cache) => cache.put(LAST_TAP, note))
    .catch(() => {});
  const [tab] = await self.clients.matchAll();
  tab?.postMessage(address);
  return tab ? tab.focus() : self.clients.openWindow(`/${address}`);
}
