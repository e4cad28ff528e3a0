// Remembers the hashes by which WebTransport accepts the certificates of nodes, also across visits.
//
// Only a short-lived certificate has a hash, and the browser refuses it after its 14 days. An empty
// hash means that the browser checks the certificate as usual.

import { readBody } from "../network.ts";
import { BARE } from "./diagnosis.ts";

const CACHE = "rove-certificates";
/** The key of the only entry. A cache needs a URL, which is never fetched. */
const KEY = "https://rove.invalid/certificates";
/** Limit of remembered nodes: as many as the engine stores. */
const MAX_NODES = 16;
/** Timeout of a discovery: it takes 15 s on a very slow link, and longer on a full one. */
const DISCOVERY_MS = 60_000;

const isHash = (hash: unknown): hash is string => typeof hash === "string" && /^([\w-]{43})?$/.test(hash);

async function load(): Promise<Map<string, unknown>> {
  return new Map(await (await caches.match(KEY, { cacheName: CACHE }))?.json());
}

async function save(hashes: Map<string, unknown>): Promise<void> {
  await (await caches.open(CACHE)).put(KEY, new Response(JSON.stringify([...hashes])));
}

/** The hashes by origin, oldest first. They load while the engine starts, if there is a cache. */
const known = load().catch(() => new Map<string, unknown>());

export async function knownHash(origin: string): Promise<string | undefined> {
  const hash = (await known).get(origin);
  return isHash(hash) ? hash : undefined;
}

/** The discoveries under way, by origin. A slow one outlives its attempt, and serves the next. */
const asking = new Map<string, Promise<string | undefined>>();

/** Asks a node for its hash, and remembers it. A failure leaves the known hash as it is. */
export function discoverHash(origin: string): Promise<string | undefined> {
  const answer = asking.get(origin) ?? discover(origin).finally(() => asking.delete(origin));
  asking.set(origin, answer);
  return answer;
}

async function discover(origin: string): Promise<string | undefined> {
  try {
    const response = await fetch(`${origin}/v1/discovery`, { ...BARE, signal: AbortSignal.timeout(DISCOVERY_MS) });
    const {
      nodes,
      pins,
      certificate_sha256: hash = "",
    } = JSON.parse(new TextDecoder().decode(await readBody(response)));
    // The JSON of a portal has no hash either, and must not erase the known one.
    if (!response.ok || !Array.isArray(nodes) || !Array.isArray(pins) || !isHash(hash)) return undefined;
    const hashes = await known;
    if (hashes.get(origin) !== hash) {
      hashes.delete(origin);
      hashes.set(origin, hash);
      for (const old of [...hashes.keys()].slice(0, -MAX_NODES)) hashes.delete(old);
      save(hashes).catch(() => {});
    }
    return hash;
  } catch {
    return undefined;
  }
}
