// The network of Node: WebSocket and HTTP/1.1, directly or through a proxy.
//
// `fetch` and Node's own WebSocket cannot check pins, so both run on a socket that is made here.

import type * as net from "node:net";
import NodeWebSocket from "ws";
import { SESSION_PATH, SUBPROTOCOL, type Steps, overWebSocket } from "../network.ts";
import { seenIn } from "../obstacle.ts";
import type { Io } from "../shell.ts";
import type { OutgoingProxy } from "./proxy.ts";
import { Requests, notHttp } from "./requests.ts";
import { firstOf, openTcp, secure } from "./socket.ts";

/** Limit for a WebSocket message: one QMux record. */
const MAX_RECORD = 16_382;
/** How long a closing WebSocket waits for a silent server. It keeps the process alive meanwhile. */
const CLOSE_TIMEOUT_MS = 1_000;
/** The head start of a proxy. The native SDKs give it the same. */
const PROXY_MS = 250;

/** Creates the network of one client. `dropIdle` closes the connections that no request uses. */
export function createIo(proxy?: OutgoingProxy): Io & { dropIdle(): void } {
  const requests = new Requests();
  return {
    carriers: ["websocket"],

    async dial({ origin, server }, signal, steps) {
      requests.dropIdle();
      return upgrade(await connect(new URL(origin), server, proxy, signal, steps), origin, steps);
    },

    async knock(origin, signal) {
      const url = new URL(origin);
      const ways = [(race: AbortSignal) => openTcp(url, race)];
      if (proxy && url.protocol === "https:") ways.push((race) => proxy.tunnel(url, race));
      (await firstOf(ways, 0, signal)).destroy();
    },

    http(request, signal, progress) {
      const open = () => connect(new URL(request.url), request.server, proxy, signal, { reached: progress });
      return requests.send(request, open, signal, progress);
    },

    dropIdle: () => requests.dropIdle(),
  };
}

/** Connects to a node of `server`. Only a path with a trusted certificate can win the race. */
async function connect(
  url: URL,
  server: string,
  proxy: OutgoingProxy | undefined,
  signal: AbortSignal,
  { reached, obstructed }: Partial<Steps>,
): Promise<net.Socket> {
  const step = (socket: net.Socket) => (reached?.(), socket);
  // Only a server on this computer has no TLS. A proxy would see its passwords.
  if (url.protocol === "http:") return openTcp(url, signal).then(step);
  const withTls = async (tcp: Promise<net.Socket>, race: AbortSignal) =>
    step(await secure(step(await tcp), url, server, race));
  const direct = (race: AbortSignal) => withTls(openTcp(url, race), race);
  if (!proxy) return direct(signal);
  const proxied = (race: AbortSignal) =>
    withTls(proxy.tunnel(url, race, reached), race).catch((thrown) => {
      // A firewall may keep the direct path silent until the engine ends the attempt.
      if (!race.aborted) obstructed?.(seenIn(thrown, url.href));
      throw thrown;
    });
  return firstOf([proxied, direct], PROXY_MS, signal).catch(({ errors = [signal.reason] }: Partial<AggregateError>) => {
    // Outside the company, its proxy is gone, and the direct path may have met a portal.
    const [first, second] = errors.map((thrown) => seenIn(thrown, url.href).cause);
    throw errors[first === "proxyUnreachable" && (second === "certificate" || second === "noTls") ? 1 : 0];
  });
}

/** Asks for the WebSocket. It reports the cause of a refusal before the transport fails. */
function upgrade(socket: net.Socket, origin: string, { obstructed }: Steps): WebTransport {
  const limits = { maxPayload: MAX_RECORD, perMessageDeflate: false, closeTimeout: CLOSE_TIMEOUT_MS };
  const webSocket = new NodeWebSocket(origin + SESSION_PATH, SUBPROTOCOL, {
    ...limits,
    createConnection: () => socket,
  });
  let status: number | undefined;
  const failed = (error: Error) => {
    if (status === 101) obstructed({ cause: "foreignAnswer", detail: error.message });
    else obstructed(status ? { cause: "httpStatus", status } : seenIn(notHttp(error) ?? error, origin));
  };
  webSocket
    .on("upgrade", (response) => (status = response.statusCode))
    .on("unexpected-response", (_, response) => ((status = response.statusCode), webSocket.terminate()))
    .on("error", failed)
    .on("open", () => webSocket.off("error", failed));
  return overWebSocket(webSocket as unknown as WebSocket);
}
