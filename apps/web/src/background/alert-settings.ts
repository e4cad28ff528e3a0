// How this browser tells of new messages. The settings hold for all its tabs, and for Web Push.

import { signal } from "@preact/signals";
import { ALERTS, type Alerts, PUSH_CACHE } from "../platform/shared.ts";
import { ignore } from "../state/errors.ts";

const DEFAULTS: Alerts = { hasSound: true, hasPreview: true };

function read(): Alerts {
  return { ...DEFAULTS, ...(JSON.parse(localStorage.getItem(ALERTS) ?? "{}") as Partial<Alerts>) };
}

export const alerts = signal(read());
addEventListener("storage", ({ key }) => key === ALERTS && (alerts.value = read()));

export async function setAlerts(change: Partial<Alerts>): Promise<void> {
  alerts.value = { ...alerts.value, ...change };
  localStorage.setItem(ALERTS, JSON.stringify(alerts.value));
  await shareAlerts().catch(ignore);
}

/** Leaves the settings for the service worker, which cannot read `localStorage`. */
export async function shareAlerts(): Promise<void> {
  await (await caches.open(PUSH_CACHE)).put(ALERTS, Response.json(alerts.value));
}

export const hasNotifications = "Notification" in window;

export function mayNotify(): boolean {
  return alerts.value.notifies === true && hasNotifications && Notification.permission === "granted";
}
