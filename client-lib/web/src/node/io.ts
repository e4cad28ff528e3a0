// The network of Node: WebSocket and HTTP/1.1, over TLS with the system's roots or with pins.
//
// `fetch` and Node's own WebSocket cannot check pins, so both run on a socket that is made here.

import { createHash } from "node:crypto";
import { once } from "node:events";
import * as http from "node:http";
import * as net from "node:net";
import { Readable } from "node:stream";
import * as tls from "node:tls";
import NodeWebSocket from "ws";
import { bytesOf } from "../files/segments.ts";
import { SESSION_PATH, SUBPROTOCOL, overWebSocket, readBody } from "../network.ts";
import type { Io } from "../shell.ts";

/** Limit for a WebSocket message: one QMux record. */
const MAX_RECORD = 16_382;
/** How long a closing WebSocket waits for a silent server. It keeps the process alive meanwhile. */
const CLOSE_TIMEOUT_MS = 1_000;

export const io: Io = {
  carriers: ["websocket"],

  async dial({ origin, server }, signal) {
    const socket = await connect(new URL(origin), server, signal);
    const limits = { maxPayload: MAX_RECORD, perMessageDeflate: false, closeTimeout: CLOSE_TIMEOUT_MS };
    const webSocket = new NodeWebSocket(origin + SESSION_PATH, SUBPROTOCOL, {
      ...limits,
      createConnection: () => socket,
    });
    return overWebSocket(webSocket as unknown as WebSocket);
  },

  async knock(origin, signal) {
    const socket = net.connect(placeOf(new URL(origin)));
    await once(socket, "connect", { signal }).finally(() => socket.destroy());
  },

  async http({ url, method, headers, body: given, server, expectedBytes }, signal) {
    const body = given && (await bytesOf(given));
    const { host, pathname, search } = new URL(url);
    const socket = await connect(new URL(url), server, signal);
    const options = { method, path: pathname + search, headers: { ...headers, host }, signal };
    const request = http.request({ ...options, createConnection: () => socket });
    try {
      // Without a length, Node sends the body of a DELETE without any framing.
      if (body) request.setHeader("content-length", body.length);
      const response = await new Promise<http.IncomingMessage>((resolve, reject) =>
        request.on("response", resolve).on("error", reject).end(body),
      );
      return {
        status: response.statusCode ?? 0,
        headers: new Headers(response.headers as Record<string, string>),
        body: await readBody(Readable.toWeb(response) as ReadableStream, expectedBytes),
      };
    } finally {
      socket.destroy();
    }
  },
};

function placeOf(url: URL): { host: string; port: number } {
  return { host: withoutBrackets(url.hostname), port: Number(url.port || (url.protocol === "http:" ? 80 : 443)) };
}

/** Connects to a node of `server`, and checks its certificate before anything is sent. */
async function connect(url: URL, server: string, signal: AbortSignal): Promise<net.Socket> {
  const isPlain = url.protocol === "http:";
  const place = placeOf(url);
  const { name, pins } = trustOf(server);
  const socket = isPlain
    ? net.connect(place)
    : tls.connect({
        ...place,
        servername: net.isIP(name) ? undefined : name,
        minVersion: "TLSv1.3",
        ALPNProtocols: ["http/1.1"],
        rejectUnauthorized: pins.length === 0,
        // A cluster has one name, whichever node the client connects to.
        checkServerIdentity: (_, certificate) => tls.checkServerIdentity(name, certificate),
      });
  try {
    await once(socket, isPlain ? "connect" : "secureConnect", { signal });
    if (pins.length > 0 && !pins.includes(pinOf(socket))) {
      throw new Error("the server's key does not match the pin; copy the address that `rove-server` prints");
    }
    return socket.setNoDelay();
  } catch (error) {
    socket.destroy();
    throw error;
  }
}

/** Returns the TLS name and the pins of `https://host:port` or `rove://host:port,…?pin=…`. */
function trustOf(server: string): { name: string; pins: string[] } {
  const [places = "", query] = server.split("?");
  const pins = new URLSearchParams(query).getAll("pin").map((pin) => pin.replace(/=+$/, ""));
  return { name: withoutBrackets(new URL(places.split(",")[0]!).hostname), pins };
}

/** Returns the SHA-256 of the peer's SubjectPublicKeyInfo. */
function pinOf(socket: net.Socket): string {
  const key = socket instanceof tls.TLSSocket ? socket.getPeerX509Certificate()?.publicKey : undefined;
  if (!key) throw new Error("the server has no certificate, so its pin cannot be checked");
  const info = key.export({ type: "spki", format: "der" });
  return createHash("sha256").update(info).digest("base64url");
}

export function withoutBrackets(host: string): string {
  return host.replace(/^\[|\]$/g, "");
}
