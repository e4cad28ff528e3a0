// Finds out why a request or a WebSocket has failed. A browser tells that only to its console.

import { SESSION_PATH, readBody } from "../network.ts";
import { type Seen, authorityOf } from "../obstacle.ts";

/** The options of a request that has no cookies, follows no redirect and uses no cache. */
export const BARE = { credentials: "omit", redirect: "manual", cache: "no-store" } as const;

/** 30 s: enough for a handshake and a request on a very slow link. */
const PROBE_MS = 30_000;

/** Browsers hide the status of a redirect, so each one counts as 302. */
export const statusOf = ({ type, status }: Response): number => (type === "opaqueredirect" ? 302 : status);

/** The result of the last probe of each node since the last session. */
const findings = new Map<string, Seen>();
const probing = new Set<string>();

/** Explains a `fetch` from `origin` that has rejected. */
export async function explainFetch(origin: string, signal: AbortSignal): Promise<Seen> {
  const at = authorityOf(origin);
  if (!navigator.onLine) return { cause: "noAnswer", at, detail: "the browser is offline" };
  if (origin !== location.origin) {
    const answers = (how: RequestInit) =>
      fetch(`${origin}/healthz`, { ...BARE, ...how, signal }).then(
        () => true,
        () => false,
      );
    // The mode `no-cors` must follow redirects. The request has no secret.
    if (
      (await answers({ mode: "no-cors", redirect: "follow", referrerPolicy: "no-referrer" })) &&
      !(await answers({}))
    ) {
      return {
        cause: "foreignAnswer",
        detail: `${at} answers without CORS, as does a server that does not allow this page`,
      };
    }
  }
  return {
    cause: "noAnswer",
    at,
    detail: "the browser hides the cause, such as a closed port or a foreign certificate",
  };
}

/** Asks for the path of the WebSocket without an upgrade. A Rove server answers with its error. */
async function probe(origin: string): Promise<Seen> {
  const signal = AbortSignal.timeout(PROBE_MS);
  const response = await fetch(origin + SESSION_PATH, { ...BARE, signal }).catch(() => undefined);
  if (!response) return explainFetch(origin, signal);
  const text = new TextDecoder().decode(await readBody(response).catch(() => undefined));
  if (response.status !== 400 || !text.includes('"retry_after_ms"'))
    return { cause: "httpStatus", status: statusOf(response) };
  const detail = "HTTP works, but the WebSocket is refused; perhaps a proxy does not pass WebSockets on";
  return { cause: "noAnswer", at: authorityOf(origin), detail, isOfWebSocket: true };
}

/**
 * Starts a probe after a failed WebSocket, and returns the result of the probe before. So the next
 * attempt does not wait, and the cause is known from the second failure on.
 */
export function explainWebSocket(origin: string): Seen | undefined {
  if (!probing.has(origin)) {
    probing.add(origin);
    void probe(origin).then((seen) => probing.delete(origin) && findings.set(origin, seen));
  }
  return findings.get(origin);
}

/** Keeps the causes of an outage that has ended from explaining the next one. */
export function forgetFindings(): void {
  findings.clear();
  probing.clear();
}
