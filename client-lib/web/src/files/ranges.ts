// Downloads a range of a file with as many requests as the link needs. The engine chooses their
// lengths, and tells the server's answers from those of portals and proxies.

import type { Stride } from "../calls.ts";
import type { RoveError } from "../error.ts";
import type { ArgsOf, Name, ResultOf } from "../port.ts";
import { type Bytes, concat } from "./segments.ts";
import type { Transfers } from "./transfers.ts";

/** The largest file behind a proxy that drops `Range`. All of it is in memory then: 128 MiB. */
const MAX_WHOLE = 128 << 20;

export type Ask = <N extends Name>(name: N, args: ArgsOf<N>) => Promise<ResultOf<N>>;

/** Returns whether the hash of `bytes` begins with the id at the end of an avatar's path. */
export async function isAvatar(path: string, bytes: Bytes): Promise<boolean> {
  const id = new DataView(await crypto.subtle.digest("SHA-256", bytes)).getBigUint64(0);
  return path.endsWith(id.toString(16).padStart(16, "0"));
}

export class Ranges {
  #last = { bytes: 0, tookMs: 0 };
  /** Ciphertext for the next read: the beginning of a range that has failed, or a whole file. */
  #spare?: { path: string; start: number; bytes: Uint8Array };

  constructor(private readonly transfers: Transfers) {}

  async avatar(ask: Ask, path: string): Promise<Bytes> {
    const { status, body } = await this.#get(ask, path, {}, await this.#stride(ask));
    if (!(await isAvatar(path, body as Bytes))) await ask("shell.refuse", { status, body });
    return body as Bytes;
  }

  async read(ask: Ask, path: string, start: number, end: number): Promise<Bytes> {
    const parts: Uint8Array[] = [];
    try {
      for (let at = start; at < end; at += parts.at(-1)!.length) {
        parts.push(this.#takeSpare(path, at, end) ?? (await this.#part(ask, path, at, end)));
      }
      return concat(parts);
    } catch (error) {
      if (parts.length > 0) this.#spare = { path, start, bytes: concat(parts) };
      throw error;
    }
  }

  forget(): void {
    this.#spare = undefined;
  }

  #takeSpare(path: string, start: number, end: number): Uint8Array | undefined {
    const spare = this.#spare;
    if (spare?.path !== path || start < spare.start || start >= spare.start + spare.bytes.length) return undefined;
    if (end >= spare.start + spare.bytes.length) this.forget();
    return spare.bytes.subarray(start - spare.start, end - spare.start);
  }

  /** Returns the first bytes of a range: at least one. */
  async #part(ask: Ask, path: string, start: number, end: number): Promise<Uint8Array> {
    const stride = await this.#stride(ask);
    const range = `bytes=${start}-${Math.min(end, start + (stride.slowRange ?? end)) - 1}`;
    const { status, headers, body, tookMs } = await this.#get(ask, path, { range }, stride);
    const fields = { contentRange: headers.get("content-range") ?? "", etag: headers.get("etag") ?? "" };
    const at = await ask("shell.bodyStart", { path, start, status, ...fields });
    if (at === undefined || at + body.length <= start) {
      // The errors of the server are short, and a page may be too long for the engine.
      return (await ask("shell.refuse", { status, body: body.slice(0, 16_384) })) as never;
    }
    // A range on a good link says nothing about a slow one that follows.
    this.#last = { bytes: stride.slowRange ? body.length : 0, tookMs };
    if (at + body.length > end) this.#spare = { path, start: at, bytes: body };
    return body.subarray(start - at, end - at);
  }

  #stride(ask: Ask): Promise<Stride> {
    return ask("shell.stride", { ...this.#last, timeOuts: this.transfers.timeOuts });
  }

  async #get(ask: Ask, path: string, headers: Record<string, string>, stride: Stride) {
    const request = { headers, expectedBytes: headers.range ? MAX_WHOLE : 0 };
    const target = await ask("shell.target", { path });
    const answer = await this.transfers.download(target, request, stride);
    if (answer.status !== 401) return answer;
    await ask("shell.refuse", { status: 401, body: answer.body }).catch((error: RoveError) => {
      if (error.kind !== "loggedOut") throw error;
    });
    return this.transfers.download(await ask("shell.target", { path, rejected: target.bearer }), request, stride);
  }
}
