// The steps of a connection in Node: TCP, and TLS with the system's roots or with pins.

import { type X509Certificate, createHash } from "node:crypto";
import { ADDRCONFIG } from "node:dns";
import { lookup } from "node:dns/promises";
import { once } from "node:events";
import * as net from "node:net";
import * as tls from "node:tls";
import { Obstacle, authorityOf, portOf } from "../obstacle.ts";

/** The head start of each address of a name, as in RFC 8305. */
const ADDRESS_MS = 250;
/** Limit of the addresses of one family that are tried. */
const MAX_ADDRESSES = 4;

type SystemError = NodeJS.ErrnoException & { reason?: string };

/** One way to a socket. It gives up when `signal` aborts. */
type Way = (signal: AbortSignal) => Promise<net.Socket>;

/**
 * Returns the first socket of several ways, or an `AggregateError`. A way begins when the one
 * before has failed or has had its head start. A slow way goes on beside the later ones.
 */
export async function firstOf(ways: readonly Way[], headStartMs: number, signal: AbortSignal): Promise<net.Socket> {
  signal.throwIfAborted();
  const race = new AbortController();
  const end = () => race.abort(signal.reason);
  signal.addEventListener("abort", end);
  const attempts: Promise<net.Socket>[] = [];
  let winner: net.Socket | undefined;
  let next = () => {};
  const won = (socket: net.Socket) => {
    if ((winner ??= socket) !== socket) socket.destroy();
    race.abort();
    return winner;
  };
  for (const way of ways) {
    if (race.signal.aborted) break;
    const attempt = way(race.signal).then(won);
    attempts.push(attempt);
    const turn = new Promise<void>((resolve) => (next = resolve));
    const timer = setTimeout(next, headStartMs);
    attempt.then(() => next(), next);
    await turn;
    clearTimeout(timer);
  }
  return Promise.any(attempts).finally(() => signal.removeEventListener("abort", end));
}

/** Waits for an event of a socket, and destroys the socket if that fails. */
async function reach<Socket extends net.Socket>(socket: Socket, event: string, signal: AbortSignal): Promise<Socket> {
  // An error between two owners of the socket must not end the process.
  socket.on("error", () => {});
  try {
    await once(socket, event, { signal });
    return socket;
  } catch (error) {
    socket.destroy();
    throw error;
  }
}

/** Connects by TCP. Node's own race ends each address after 250 ms: too soon for a slow link. */
export async function openTcp(url: URL, signal: AbortSignal): Promise<net.Socket> {
  const at = authorityOf(url);
  const found = await lookup(withoutBrackets(url.hostname), { all: true, hints: ADDRCONFIG }).catch(
    ({ code }: SystemError) => {
      throw new Obstacle({ cause: "nameNotResolved", at, detail: code });
    },
  );
  // The families take turns.
  const ways = found
    .map(({ address, family }, index) => ({
      address,
      rank: found.slice(0, index).filter((it) => it.family === family).length,
    }))
    .filter(({ rank }) => rank < MAX_ADDRESSES)
    .sort((one, other) => one.rank - other.rank)
    .map(
      ({ address }): Way =>
        (race) =>
          reach(net.connect({ host: address, port: portOf(url), noDelay: true }), "connect", race),
    );
  return firstOf(ways, ADDRESS_MS, signal).catch((failed: AggregateError) => {
    signal.throwIfAborted();
    const codes = failed.errors.map(({ code }: SystemError) => code);
    throw new Obstacle({ cause: codes.includes("ECONNREFUSED") ? "portClosed" : "noAnswer", at, detail: codes[0] });
  });
}

/** Starts TLS with a node of `server`, and checks its certificate before anything is sent. */
export async function secure(tcp: net.Socket, url: URL, server: string, signal: AbortSignal): Promise<net.Socket> {
  const at = authorityOf(url);
  const { name, pins } = trustOf(server);
  const socket = tls.connect({
    socket: tcp,
    servername: net.isIP(name) ? undefined : name,
    minVersion: "TLSv1.3",
    ALPNProtocols: ["http/1.1"],
    // Node would drop the certificate with the socket. So its verdict is enforced below.
    rejectUnauthorized: false,
    // A cluster has one name, whichever node the client connects to.
    checkServerIdentity: (_, certificate) => tls.checkServerIdentity(name, certificate),
  });
  await reach(socket, "secureConnect", signal).catch(({ code = "", reason, message }: SystemError) => {
    signal.throwIfAborted();
    const isOld = /protocol version|unsupported protocol/.test(message);
    const detail = isOld ? "it does not offer TLS 1.3" : (reason ?? code);
    throw new Obstacle({ cause: /^(ERR_SSL|EPROTO)/.test(code) ? "noTls" : "noAnswer", at, detail });
  });
  const certificate = socket.getPeerX509Certificate();
  if (certificate && (pins.length > 0 ? pins.includes(pinOf(certificate)) : socket.authorized)) return socket;
  socket.destroy();
  const detail = pins.length > 0 ? "its key does not match the pin in the address" : `${socket.authorizationError}`;
  const [subject, issuer] = [certificate?.subject, certificate?.issuer].map((lines) => lines?.replaceAll("\n", ", "));
  throw new Obstacle({ cause: "certificate", at, detail, subject, issuer });
}

/** Returns the TLS name and the pins of `https://host:port` or `rove://host:port,…?pin=…`. */
function trustOf(server: string): { name: string; pins: string[] } {
  const [places = "", query] = server.split("?");
  const pins = new URLSearchParams(query).getAll("pin").map((pin) => pin.replace(/=+$/, ""));
  return { name: withoutBrackets(new URL(places.split(",")[0]!).hostname), pins };
}

/** Returns the SHA-256 of the SubjectPublicKeyInfo. */
function pinOf({ publicKey }: X509Certificate): string {
  return createHash("sha256")
    .update(publicKey.export({ type: "spki", format: "der" }))
    .digest("base64url");
}

export function withoutBrackets(host: string): string {
  return host.replace(/^\[|\]$/g, "");
}
