/** Runs in the page. It takes its turn, like `src/platform/notifications.ts`. */
export async function shownNotifications(tag?: string): Promise<{ title: string; body: string }[]> {
  const registration = await navigator.serviceWorker.ready;
  const all = await navigator.locks.request("notifications", () => registration.getNotifications({ tag }));
  return all.map(({ title, body }) => ({ title, body }));
}
