// The service worker, and updates of the page.

import { HOUR_MS } from "../base/format.ts";
import { SERVICE_WORKER, hasUpdate, scriptUrl } from "../platform/install.ts";
import { go } from "../state/route.ts";
import { connection, isVisible } from "../state/session.ts";

let registration: ServiceWorkerRegistration | undefined;

export function applyUpdate(): void {
  registration?.waiting?.postMessage("activate");
}

async function register(workers: ServiceWorkerContainer): Promise<void> {
  const made = (registration = await workers.register(scriptUrl(SERVICE_WORKER)));
  const check = () => (hasUpdate.value = !!made.waiting && !!made.active);
  check();
  made.installing?.addEventListener("statechange", check);
  made.onupdatefound = () => made.installing?.addEventListener("statechange", check);
}

export async function installServiceWorker(): Promise<void> {
  const workers = navigator.serviceWorker as ServiceWorkerContainer | undefined;
  if (!workers) return;

  // All tabs share one client, so they change to a new version together.
  let isInstalled = !!(await workers.getRegistration())?.active;
  workers.addEventListener("controllerchange", () => (isInstalled ? location.reload() : (isInstalled = true)));
  // The user has clicked a notification.
  workers.onmessage = ({ data }) => go(data);

  // Private windows, and pages with an untrusted certificate, work without a service worker.
  await register(workers).catch(() => {});
  // An outage may have ended the installation.
  connection.subscribe(({ status }) => {
    if (status === "connected" && !registration?.active && !registration?.installing) register(workers).catch(() => {});
  });

  // A chat stays open for weeks, and browsers look for updates only when a page loads.
  let checkedMs = Date.now();
  isVisible.subscribe(() => {
    if (Date.now() - checkedMs < HOUR_MS) return;
    checkedMs = Date.now();
    registration?.update().catch(() => {});
  });
}
