// The probes of a browser: requests for `/healthz`.
//
// Each request may cost a TLS handshake, and one a second is more than a slow link carries. So few
// run at a time, and a request outlives its probe. Its answer then goes to the oldest waiting
// probe, which shows the engine that the link is slow.

import { readBody } from "../network.ts";
import { BARE } from "./diagnosis.ts";

/** Limit of requests, besides the first to each node. A browser has 6 sockets for one host. */
const MAX_REQUESTS = 6;
/** 60 s: at 16 kbit/s, the certificates for these requests alone take 20 s. */
const REQUEST_MS = 60_000;

interface Probe {
  readonly origin: string;
  readonly answered: () => void;
  isSent?: boolean;
}

/** The probes for which the engine still waits, oldest first. */
const waiting = new Set<Probe>();
const running = new Set<Probe>();

const toNode = (probes: Set<Probe>, origin: string) => [...probes].filter((it) => it.origin === origin);

/** Resolves if the node answers before `signal` aborts. */
export function probe(origin: string, signal: AbortSignal): Promise<void> {
  return new Promise((answered, reject) => {
    const own = { origin, answered };
    waiting.add(own);
    signal.addEventListener("abort", () => (waiting.delete(own), reject(signal.reason)));
    if (running.size < MAX_REQUESTS || toNode(running, origin).length === 0) void send(own);
  });
}

async function send(own: Probe): Promise<void> {
  own.isSent = true;
  running.add(own);
  const isAnswered = await isNode(own.origin).catch(() => false);
  running.delete(own);
  if (!isAnswered) return void waiting.delete(own);
  const heir = waiting.has(own) ? own : toNode(waiting, own.origin)[0];
  if (heir && waiting.delete(heir)) heir.answered();
  // After a tunnel, the newest probe can still get a prompt answer.
  const newest = toNode(waiting, own.origin).at(-1);
  if (newest && !newest.isSent) await send(newest);
}

/** Returns false if a portal or a proxy answers in place of the node. */
async function isNode(origin: string): Promise<boolean> {
  // Unanswered probes fill their pool of sockets. Requests without credentials have another pool.
  const how = { credentials: "same-origin", signal: AbortSignal.timeout(REQUEST_MS) } as const;
  const response = await fetch(`${origin}/healthz`, { ...BARE, ...how });
  return response.ok && new TextDecoder().decode(await readBody(response)).trim() === "ok";
}
