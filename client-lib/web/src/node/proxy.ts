// An outgoing proxy. Node's HTTP client makes the CONNECT request, and TLS runs inside the tunnel.

import { once } from "node:events";
import * as http from "node:http";
import type * as net from "node:net";
import { unescape } from "node:querystring";
import { RoveError } from "../error.ts";
import { Obstacle, authorityOf, seenIn } from "../obstacle.ts";
import { openTcp, secure } from "./socket.ts";

/** The text does not repeat the option, which may have a password anywhere. */
const INVALID = "`proxy` must be http[s]://[user:password@]host:port; percent-encode / ? # and % in the password";

export class OutgoingProxy {
  /** It has no user and no password. */
  readonly #url: URL;
  readonly #headers: http.OutgoingHttpHeaders = {};

  constructor(option: string) {
    const text = String(option)
      .trim()
      .replace(/^(?!\w+:\/\/)/, "http://");
    const url = typeof option === "string" && URL.canParse(text) ? new URL(text) : undefined;
    if (!url?.protocol.match(/^https?:$/) || url.port === "0" || url.pathname + url.search + url.hash !== "/") {
      throw new RoveError({ kind: "invalidInput", code: "invalidArgument", message: INVALID });
    }
    this.#url = new URL(url.origin);
    if (url.username || url.password) {
      const credentials = Buffer.from(`${unescape(url.username)}:${unescape(url.password)}`);
      this.#headers["proxy-authorization"] = `Basic ${credentials.toString("base64")}`;
    }
  }

  async #connect(signal: AbortSignal, reached?: () => void): Promise<net.Socket> {
    const tcp = await openTcp(this.#url, signal);
    reached?.();
    return this.#url.protocol === "https:" ? secure(tcp, this.#url, this.#url.origin, signal) : tcp;
  }

  /** Opens a tunnel to a node. The proxy resolves the node's name. */
  async tunnel(node: URL, signal: AbortSignal, reached?: () => void): Promise<net.Socket> {
    const [at, path] = [authorityOf(this.#url), authorityOf(node)];
    const socket = await this.#connect(signal, reached).catch((thrown) => {
      throw new Obstacle({ cause: "proxyUnreachable", at, detail: seenIn(thrown, this.#url.href).detail });
    });
    const headers = { ...this.#headers, host: path, connection: "keep-alive" };
    const request = http.request({ method: "CONNECT", path, headers, createConnection: () => socket });
    request.on("error", () => {}).end();
    const [response] = (await once(request, "connect", { signal }).catch(() => [])) as [http.IncomingMessage?];
    const status = response?.statusCode;
    if (status && status >= 200 && status < 300) return socket;
    socket.destroy();
    throw new Obstacle({ cause: "proxyRefused", at, status });
  }
}
