// The service worker of the browser tests.

import { serveFile } from "rove-client/service-worker";

declare const self: {
  clients: { claim(): Promise<void> };
  onactivate(event: { waitUntil(work: Promise<void>): void }): void;
  onfetch(event: { request: Request; respondWith(response: Promise<Response>): void }): void;
};

self.onactivate = (event) => event.waitUntil(self.clients.claim());

self.onfetch = (event) => {
  const file = serveFile(event.request);
  if (file) event.respondWith(file);
};
