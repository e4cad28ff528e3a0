// Lists and shows the notifications of the service worker, in one tab or worker at a time.
//
// If a listing overlaps with the showing, Chromium leaves the new notification out of all later
// lists. No page could then close it.

/** 5 s: a suspended tab may keep its turn, and a push must still show something. */
const TURN_MS = 5_000;

async function inTurn<T>(action: () => Promise<T>): Promise<T> {
  let result: Promise<T> | undefined;
  const run = (): Promise<T> => (result ??= action());
  return navigator.locks.request("notifications", { signal: AbortSignal.timeout(TURN_MS) }, run).catch(run);
}

export function listNotifications(registration: ServiceWorkerRegistration): Promise<Notification[]> {
  return inTurn(() => registration.getNotifications());
}

/** Shows a notification in place of those with its tag. In Safari, a tag alone replaces nothing. */
export function replaceNotification(
  registration: ServiceWorkerRegistration,
  title: string,
  options: NotificationOptions,
): Promise<void> {
  return inTurn(async () => {
    for (const old of await registration.getNotifications({ tag: options.tag }).catch(() => [])) old.close();
    await registration.showNotification(title, options);
  });
}
