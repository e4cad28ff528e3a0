// HTTP/1.1 in Node. Connections are used again: on a slow link, a handshake takes 9 s.

import * as http from "node:http";
import type * as net from "node:net";
import { Readable } from "node:stream";
import type { HttpAnswer, HttpRequest } from "../engine.ts";
import { bytesOf } from "../files/segments.ts";
import { readBody } from "../network.ts";
import { Obstacle } from "../obstacle.ts";

/** 5 s: long enough for the next piece of a file, and less than servers and proxies wait. */
const IDLE_MS = 5_000;
/** Limit of idle connections to a node: one for each download, and one for the upload. */
const MAX_IDLE = 5;

/** Opens a connection whose certificate is checked. */
type Open = () => Promise<net.Socket>;

interface Wanted extends http.RequestOptions {
  /** Connections are shared only by requests to the same node with the same pins. */
  readonly pool: string;
  readonly open: Open;
}

export class Requests {
  readonly #agent: http.Agent = Object.assign(
    new http.Agent({ keepAlive: true, timeout: IDLE_MS, maxFreeSockets: MAX_IDLE }),
    {
      getName: ({ pool }: Wanted) => pool,
      createConnection({ open }: Wanted, done: (error: unknown, socket?: net.Socket) => void) {
        open().then((socket) => done(null, socket), done);
      },
    },
  );

  async send(wanted: HttpRequest, open: Open, signal: AbortSignal, progress?: () => void): Promise<HttpAnswer> {
    const { url, method, headers, server, expectedBytes } = wanted;
    const body = wanted.body && (await bytesOf(wanted.body));
    signal.throwIfAborted();
    const { host, origin, pathname, search } = new URL(url);
    const options: Wanted = {
      method,
      path: pathname + search,
      headers: { ...headers, host },
      pool: `${origin} ${server}`,
      open,
    };
    const request = http.request({ ...options, agent: this.#agent });
    // Before there is a socket, `open` fails by itself, and may know a better reason.
    const abort = () => request.socket && request.destroy(signal.reason);
    signal.addEventListener("abort", abort);
    request.on("socket", () => signal.aborted && abort());
    let response: http.IncomingMessage | undefined;
    try {
      // Without a length, Node sends the body of a DELETE without any framing.
      if (body) request.setHeader("content-length", body.length);
      response = await new Promise<http.IncomingMessage>((resolve, reject) => {
        request.on("close", () => reject(new Error("the connection was closed")));
        request.on("response", resolve).on("error", reject).end(body);
      });
      const status = response.statusCode ?? 0;
      return {
        status,
        headers: new Headers(response.headers as Record<string, string>),
        body: await readBody({ status, body: Readable.toWeb(response) as ReadableStream }, expectedBytes, progress),
      };
    } catch (error) {
      if (error instanceof Obstacle) throw error;
      signal.throwIfAborted();
      // The peer may have closed the idle connection just before the request.
      if (request.reusedSocket && !response) return this.send(wanted, open, signal, progress);
      throw notHttp(error) ?? error;
    } finally {
      signal.removeEventListener("abort", abort);
      if (!response?.complete || !request.writableFinished) request.destroy();
    }
  }

  /** Closes the idle connections, which may belong to an earlier network. */
  dropIdle(): void {
    for (const socket of Object.values(this.#agent.freeSockets).flat()) socket?.destroy();
  }
}

/** Returns an obstacle if the error is from Node's parser of HTTP. */
export function notHttp(error: unknown): Obstacle | undefined {
  const isOfParser = String((error as NodeJS.ErrnoException).code).startsWith("HPE_");
  return isOfParser ? new Obstacle({ cause: "foreignAnswer", detail: "it is not HTTP" }) : undefined;
}
