// Turns Web Push on and off.

import { t } from "../base/language.ts";
import { forgetPush, isPushOn } from "../platform/push.ts";
import { ask } from "../platform/server.ts";
import { PUSH_CACHE, READER_TOKEN } from "../platform/shared.ts";
import { ignore } from "../state/errors.ts";
import { client } from "../state/session.ts";
import { alerts, shareAlerts } from "./alert-settings.ts";

/** A key of `localStorage`: the account that has turned notifications on in this browser. */
const PUSH_ACCOUNT = "pushAccount";

/** Returns the key with which browsers subscribe, if browser and server have Web Push. */
async function pushKey(): Promise<string | undefined> {
  if (!("PushManager" in window)) return undefined;
  const { value, refusal } = await ask<{ services: string[]; public_key?: string }>("/v1/push", ["services"]);
  if (refusal) throw new Error(refusal.message);
  return value.services.includes("webpush") ? value.public_key : undefined;
}

/** Returns whether any tab has turned Web Push on. */
export function hasPush(): boolean {
  return localStorage[PUSH_ACCOUNT] === client.account && Notification.permission === "granted";
}

/** Does nothing without Web Push. The user must have allowed notifications. */
export async function enablePush(): Promise<void> {
  if (!(await pushKey())) return;
  await subscribe();
  localStorage[PUSH_ACCOUNT] = client.account;
  isPushOn.value = true;
}

export async function disablePush(): Promise<void> {
  await client.unregisterPush();
  localStorage.removeItem(PUSH_ACCOUNT);
  isPushOn.value = false;
  await forgetPush();
}

/** Registers again at each start, because the browser may have changed the subscription. */
export async function renewPush(): Promise<void> {
  isPushOn.value = hasPush();
  if (isPushOn.value) await client.connected().then(subscribe).catch(ignore);
}

async function subscribe(): Promise<void> {
  const options = { userVisibleOnly: true, applicationServerKey: await pushKey() };
  if (!(await navigator.serviceWorker.getRegistration())) throw new Error(t("This window cannot show notifications."));
  const { pushManager } = await navigator.serviceWorker.ready;
  const subscription = await pushManager.subscribe(options).catch(async (error: DOMException) => {
    // The present subscription is for an earlier key of the server.
    if (error.name !== "InvalidStateError") throw error;
    await (await pushManager.getSubscription())?.unsubscribe();
    return pushManager.subscribe(options);
  });
  const bytes = (name: PushEncryptionKeyName) => new Uint8Array(subscription.getKey(name)!);
  const { endpoint } = subscription;
  const token = await client.registerPush({
    endpoint,
    key: bytes("p256dh"),
    auth: bytes("auth"),
    preview: alerts.value.hasPreview,
  });
  await (await caches.open(PUSH_CACHE)).put(READER_TOKEN, new Response(token));
  await shareAlerts();
}
