// The service worker, and updates of the page.

import { go } from "../state/route.ts";
import { isVisible } from "../state/session.ts";
import { HOUR_MS } from "../ui/format.ts";
import { SERVICE_WORKER, hasUpdate, scriptUrl } from "./install.ts";

let registration: ServiceWorkerRegistration | undefined;

export function applyUpdate(): void {
  registration?.waiting?.postMessage("activate");
}

export async function installServiceWorker(): Promise<void> {
  const workers = navigator.serviceWorker as ServiceWorkerContainer | undefined;
  // Private windows, and pages with an untrusted certificate, work without a service worker.
  registration = await workers?.register(scriptUrl(SERVICE_WORKER)).catch(() => undefined);
  if (!workers || !registration) return;
  const { active, installing } = registration;

  // All tabs share one client, so they change to a new version together.
  let isInstalled = !!active;
  workers.addEventListener("controllerchange", () => (isInstalled ? location.reload() : (isInstalled = true)));
  // The user has clicked a notification.
  workers.onmessage = ({ data }) => go(data);

  const check = () => (hasUpdate.value = !!registration!.waiting && !!registration!.active);
  check();
  installing?.addEventListener("statechange", check);
  registration.onupdatefound = () => registration!.installing?.addEventListener("statechange", check);

  // A chat stays open for weeks, and browsers look for updates only when a page loads.
  let checkedMs = Date.now();
  isVisible.subscribe(() => {
    if (Date.now() - checkedMs < HOUR_MS) return;
    checkedMs = Date.now();
    registration!.update().catch(() => {});
  });
}
