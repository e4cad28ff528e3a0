// The requests for files. Each is made once: the core repeats uploads, and tabs repeat downloads.

import type { Stride, Target } from "../calls.ts";
import type { HttpAnswer, HttpRequest, Transfer, Transferred } from "../engine.ts";
import { RoveError, toFailure } from "../error.ts";
import { HTTP_TIMEOUT_MS } from "../network.ts";
import { explainedFacts } from "../obstacle.ts";
import type { Io } from "../shell.ts";
import { unlessSilent } from "../silence.ts";
import type { Vault } from "./vault.ts";

/**
 * 4 at once: with HTTP/1.1 a browser has 6 connections, and an upload and the API need one each.
 */
const MAX_DOWNLOADS = 4;
/** The previews of the longest timeline. */
const MAX_WAITING = 1_000;
/** The wait for the head of an answer on a good link, before another node is asked. */
const HANG_MS = 5_000;

type Download = Pick<HttpRequest, "headers" | "expectedBytes">;

/** Returns whether another node may do better. A body that is too large only needs to shrink. */
function isFailure({ status, headers }: HttpAnswer): boolean {
  const isPage = headers.get("content-type")?.startsWith("text/") || (status >= 300 && status < 400);
  return status >= 500 || (isPage && status !== 413);
}

export class Transfers {
  readonly #uploads = new Map<number, AbortController>();
  readonly #downloads = new Set<AbortController>();
  /** Downloads that wait for their turn. The others of `#downloads` have it. */
  readonly #waiting: (() => void)[] = [];
  #atOnce = MAX_DOWNLOADS;
  /** The downloads that have timed out in a row. */
  timeOuts = 0;
  /** Selects the node. It changes when a node fails. */
  #node = 0;

  constructor(
    private readonly io: Io,
    private readonly vault: Vault,
  ) {}

  async upload({ transfer, method, headers, piece, target }: Transfer): Promise<Transferred> {
    const controller = new AbortController();
    this.#uploads.set(transfer, controller);
    try {
      const body = piece && (await this.vault.read(piece.sha256, piece.start, piece.end));
      if (piece && !body) return { type: "transferred", transfer, isFileLost: true };
      const answer = await this.#request(target, { method, headers, body }, controller.signal);
      const [offset, complete] = ["upload-offset", "upload-complete"].map((name) => answer.headers.get(name) ?? "");
      return {
        type: "transferred",
        transfer,
        status: answer.status,
        body: answer.body,
        offset: /^\d{1,15}$/.test(offset!) ? Number(offset) : undefined,
        isComplete: complete === "?1",
      };
    } catch (error) {
      return { type: "transferred", transfer, seen: explainedFacts(error) };
    } finally {
      this.#uploads.delete(transfer);
    }
  }

  abortUpload(transfer: number): void {
    this.#uploads.get(transfer)?.abort();
  }

  /** Makes a request in its turn. It fails with the kind `offline` without an answer. */
  async download(target: Target, request: Download, stride: Stride): Promise<HttpAnswer & { tookMs: number }> {
    if (this.#waiting.length >= MAX_WAITING) {
      throw new RoveError({ kind: "refused", code: "busy", message: "too many downloads wait; try again later" });
    }
    const controller = new AbortController();
    this.#downloads.add(controller);
    this.#atOnce = stride.slowRange ? 1 : MAX_DOWNLOADS;
    await new Promise<void>((go) => {
      this.#waiting.push(go);
      this.#giveTurns();
    });
    const begunMs = performance.now();
    try {
      // The first silence includes the handshake.
      const silenceMs = Math.max(stride.silenceMs, HTTP_TIMEOUT_MS);
      const leavesEarly = target.origins.length > 1 && this.timeOuts === 0 && !stride.slowRange;
      const get = (progress: () => void) =>
        this.#request(target, { ...request, method: "GET" }, controller.signal, progress);
      const answer = await unlessSilent(silenceMs, controller, get, leavesEarly ? HANG_MS : silenceMs);
      this.timeOuts = 0;
      return { ...answer, tookMs: Math.round(performance.now() - begunMs) };
    } catch (error) {
      this.timeOuts += Number(controller.signal.aborted);
      const { message, outage } = toFailure(error);
      throw new RoveError({
        kind: "offline",
        code: "unavailable",
        message: `the download has failed: ${message}`,
        outage,
      });
    } finally {
      this.#downloads.delete(controller);
      this.#giveTurns();
    }
  }

  #giveTurns(): void {
    while (this.#waiting.length > 0 && this.#downloads.size - this.#waiting.length < this.#atOnce)
      this.#waiting.shift()!();
  }

  abortAll(): void {
    for (const controller of [...this.#uploads.values(), ...this.#downloads]) controller.abort();
  }

  async #request(
    target: Target,
    request: Omit<HttpRequest, "url" | "server">,
    signal: AbortSignal,
    progress?: () => void,
  ) {
    signal.throwIfAborted();
    const { origins, path, server, bearer } = target;
    const [node, headers] = [this.#node, { ...request.headers, authorization: `Bearer ${bearer}` }];
    let answer: HttpAnswer | undefined;
    try {
      const url = origins[node % origins.length] + path;
      return (answer = await this.io.http({ ...request, url, server, headers }, signal, progress));
    } finally {
      // Several requests may fail at one node. They must not skip the next one.
      if ((!answer || isFailure(answer)) && node === this.#node) this.#node += 1;
    }
  }
}
