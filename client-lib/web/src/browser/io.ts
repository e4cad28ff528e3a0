// The network of a browser: WebTransport, WebSocket and fetch.

import { SESSION_PATH, closeTransport, readBody } from "../network.ts";
import { Obstacle } from "../obstacle.ts";
import type { Io } from "../shell.ts";
import { discoverHash, knownHash } from "./certificates.ts";
import { BARE, explainFetch, explainWebSocket, forgetFindings, statusOf } from "./diagnosis.ts";
import { probe } from "./probes.ts";
import { webSocket } from "./sockets.ts";
import { isWebKit } from "./webkit.ts";

/** How long a handshake that has lost its race may go on. Chromium counts a cut one as failed. */
const GRACE_MS = 1_000;

export const io: Io = {
  // WebKit stalls after about 16 MiB over WebTransport (its bug 319818), so it gets the WebSocket.
  carriers: "WebTransport" in globalThis && !isWebKit() ? ["webtransport", "websocket"] : ["websocket"],

  isBrowser: true,

  async dial({ origin, carrier }, signal, { dialing }) {
    try {
      const transport = await (carrier === "websocket"
        ? webSocket(origin, signal)
        : webTransport(origin, signal, dialing));
      forgetFindings();
      return transport;
    } catch (error) {
      const seen = carrier === "websocket" && !signal.aborted && explainWebSocket(origin);
      throw seen ? new Obstacle(seen) : error;
    }
  },

  probe,

  async http({ url, method, headers, body, expectedBytes }, signal, progress) {
    const request = { method, headers, body: body as BodyInit | undefined, signal };
    const response = await fetch(url, { ...request, ...BARE }).catch(async () => {
      signal.throwIfAborted();
      throw new Obstacle(await explainFetch(new URL(url).origin, signal));
    });
    return {
      status: statusOf(response),
      headers: response.headers,
      body: await readBody(response, expectedBytes, progress),
    };
  },
};

/** Dials with the known hash, and asks for the present one meanwhile. */
async function webTransport(origin: string, signal: AbortSignal, dialing: () => void): Promise<WebTransport> {
  const discovered = discoverHash(origin);
  const hash = (await knownHash(origin)) ?? (await discovered) ?? "";
  dialing();
  try {
    return await handshake(origin, hash, signal);
  } catch (error) {
    // The node may have a new certificate.
    const present = (await discovered) ?? hash;
    if (present === hash) throw error;
    return handshake(origin, present, signal);
  }
}

async function handshake(origin: string, hash: string, signal: AbortSignal): Promise<WebTransport> {
  signal.throwIfAborted();
  const url = new URL(SESSION_PATH, origin.replace("http:", "https:"));
  // Browsers try only ::1 for this name, where a development server does not listen.
  if (url.hostname === "localhost" && hash) url.hostname = "127.0.0.1";
  const value = Uint8Array.from(atob(hash.replace(/-/g, "+").replace(/_/g, "/")), (byte) => byte.charCodeAt(0));
  const transport = new WebTransport(url, hash ? { serverCertificateHashes: [{ algorithm: "sha-256", value }] } : {});
  transport.closed.catch(() => {});
  const close = () => setTimeout(() => closeTransport(transport, 0), GRACE_MS);
  signal.addEventListener("abort", close);
  await transport.ready.finally(() => signal.removeEventListener("abort", close));
  return transport;
}
