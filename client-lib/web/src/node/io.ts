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
/** The head start of the direct path after a page of the proxy: a handshake on a mobile link. */
const DIRECT_MS = 2_000;

/** The paths of one client, and its experience with them. */
interface Paths {
  readonly proxy: OutgoingProxy | undefined;
  /** True if the proxy has carried the last connection. */
  isProxied?: boolean;
  prefersDirect?: boolean;
}

/** Creates the network of one client. `dropIdle` closes the connections that no request uses. */
export function createIo(proxy?: OutgoingProxy): Io & { dropIdle(): void } {
  const requests = new Requests();
  const paths: Paths = { proxy };
  /**
   * Notes a foreign page: a company's filter may have a trusted certificate, and still block the
   * server. Returns whether the direct path now goes first.
   */
  const notePage = (status: number): boolean => {
    // After an error of a gateway, the server may have the request.
    if (!proxy || (status >= 500 && status !== 511)) return false;
    requests.dropIdle();
    return (paths.prefersDirect = !!paths.isProxied);
  };
  return {
    carriers: ["websocket"],

    async dial({ origin, server }, signal, steps) {
      requests.dropIdle();
      return upgrade(await connect(new URL(origin), server, paths, signal, steps), origin, steps, notePage);
    },

    async probe(origin, signal) {
      const url = new URL(origin);
      const ways = [(race: AbortSignal) => openTcp(url, race)];
      if (proxy && url.protocol === "https:") ways.push((race) => proxy.tunnel(url, race));
      (await firstOf(ways, 0, signal)).destroy();
    },

    async http(request, signal, progress) {
      const open = () => connect(new URL(request.url), request.server, paths, signal, { reached: progress });
      const send = () => requests.send(request, open, signal, progress);
      const answer = await send();
      const { status, headers } = answer;
      const isPage = headers.get("content-type")?.startsWith("text/html") || (status >= 300 && headers.has("location"));
      return isPage && notePage(status) ? send().catch(() => answer) : answer;
    },

    dropIdle: () => requests.dropIdle(),
  };
}

/** Connects to a node of `server`. Only a path with a trusted certificate can win the race. */
async function connect(
  url: URL,
  server: string,
  paths: Paths,
  signal: AbortSignal,
  { reached, obstructed }: Partial<Steps>,
): Promise<net.Socket> {
  const { proxy, prefersDirect } = paths;
  const step = (socket: net.Socket) => (reached?.(), socket);
  // Only a server on this computer has no TLS. A proxy would see its passwords.
  if (url.protocol === "http:") return openTcp(url, signal).then(step);
  const withTls = async (tcp: Promise<net.Socket>, race: AbortSignal) =>
    step(await secure(step(await tcp), url, server, race));
  const direct = (race: AbortSignal) => withTls(openTcp(url, race), race);
  if (!proxy) return direct(signal);
  let tunnel: net.Socket | undefined;
  const proxied = (race: AbortSignal) =>
    withTls(proxy.tunnel(url, race, reached), race).then(
      (socket) => (tunnel = socket),
      (thrown) => {
        // A firewall may keep the direct path silent until the engine ends the attempt.
        if (!race.aborted) obstructed?.(seenIn(thrown, url.href));
        throw thrown;
      },
    );
  const racing = prefersDirect
    ? firstOf([direct, proxied], DIRECT_MS, signal)
    : firstOf([proxied, direct], PROXY_MS, signal);
  const winner = await racing.catch(({ errors = [signal.reason] }: Partial<AggregateError>) => {
    if (prefersDirect) errors.reverse();
    paths.prefersDirect = false;
    // Outside the company, its proxy is gone, and the direct path may have met a portal.
    const [first, second] = errors.map((thrown) => seenIn(thrown, url.href).cause);
    throw errors[first === "proxyUnreachable" && (second === "certificate" || second === "noTls") ? 1 : 0];
  });
  paths.isProxied = winner === tunnel;
  if (paths.isProxied) paths.prefersDirect = false;
  return winner;
}

/** Asks for the WebSocket. It reports the cause of a refusal before the transport fails. */
function upgrade(
  socket: net.Socket,
  origin: string,
  { obstructed }: Steps,
  onPage: (status: number) => unknown,
): WebTransport {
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
    .on("unexpected-response", (_, response) => (onPage((status = response.statusCode ?? 0)), webSocket.terminate()))
    .on("error", failed)
    .on("open", () => webSocket.off("error", failed));
  return overWebSocket(webSocket as unknown as WebSocket);
}
