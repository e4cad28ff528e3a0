// Reads files in a tab, piece by piece. The engine's side downloads and decrypts each piece, so
// keys and tokens stay there, and a file of a deleted message cannot be read any further.

import type { Caller } from "../caller.ts";
import { RoveError, damaged } from "../error.ts";
import type { FileInfo, Progress } from "../types.ts";
import { formatOf } from "./formats.ts";
import { type Bytes, SEGMENT } from "./segments.ts";

/** 256 KiB: enough for the header of a picture, and 2 s at 1 Mbit/s. */
const FIRST_PIECE = 4 * SEGMENT;
/** 4 MiB: a round trip between pieces then costs little. */
const MAX_PIECE = 64 * SEGMENT;
/** A piece should take about this long, so that progress shows and a failure loses little. */
const PIECE_MS = 1_000;

/** The original of one file. */
export class FileReader {
  #pieceSize = FIRST_PIECE;
  /** Kept from `type` for the first read. */
  #head: Bytes | undefined;

  constructor(
    private readonly caller: Caller,
    readonly file: FileInfo,
  ) {}

  /** Returns the type by the first bytes. */
  async type(signal?: AbortSignal): Promise<string> {
    this.#head = await this.piece(0, this.file.size, signal);
    return (await formatOf(this.caller, this.#head)).type;
  }

  /** Returns the first bytes of a range: at least one, unless the range is empty. */
  async piece(start: number, end: number, signal?: AbortSignal): Promise<Bytes> {
    const head = this.#head;
    this.#head = undefined;
    if (head && start === 0) return head.slice(0, end);
    const attempt = async () => {
      const [size, begunMs] = [this.#pieceSize, performance.now()];
      // After a failure, the link may be slow.
      this.#pieceSize = SEGMENT;
      const range = { start, end: Math.min(end, start + size) };
      const bytes = await this.caller.call("readFile", { id: this.file.id, ...range });
      const factor = performance.now() - begunMs < PIECE_MS ? 2 : 0.5;
      this.#pieceSize = Math.min(Math.max(size * factor, SEGMENT), MAX_PIECE);
      return bytes;
    };
    const bytes = await persist(this.caller, attempt, false, signal);
    if (bytes.length === 0 && start < end) throw damaged("the file is shorter than its description");
    return bytes;
  }

  stream(start = 0, end = Infinity): ReadableStream<Bytes> {
    const cancelled = new AbortController();
    end = Math.min(end, this.file.size);
    return new ReadableStream({
      pull: async (controller) => {
        if (start >= end) return controller.close();
        const bytes = await this.piece(start, end, cancelled.signal);
        start += bytes.length;
        controller.enqueue(bytes);
      },
      cancel: () => cancelled.abort(),
    });
  }

  async blob({ signal, onProgress }: Progress): Promise<Blob> {
    const type = await this.type(signal);
    const { size } = this.file;
    // A browser can move a Blob to its disk, but not an array.
    const parts: Blob[] = [];
    for (let done = 0; done < size;) {
      const bytes = await this.piece(done, size, signal);
      parts.push(new Blob([bytes]));
      done += bytes.length;
      onProgress?.(done, size);
    }
    return new Blob(parts, { type });
  }
}

/** Loads the preview of a file, or an avatar. */
export async function readPicture(caller: Caller, id: string): Promise<Blob> {
  const bytes = await persist(caller, () => caller.call("readPicture", { id }), true);
  return new Blob([bytes], { type: "image/jpeg" });
}

/** Repeats `attempt` as long as the engine allows it. */
async function persist<T>(caller: Caller, attempt: () => Promise<T>, isPicture: boolean, signal?: AbortSignal) {
  let firstFailureMs: number | undefined;
  for (let failures = 1; ; failures += 1) {
    try {
      return await unlessAborted(attempt, signal);
    } catch (error) {
      if (!(error instanceof RoveError)) throw error;
      // The time before does not count, because the download may have waited behind others.
      firstFailureMs ??= performance.now();
      const stalledMs = Math.round(performance.now() - firstFailureMs);
      // Behind a portal or a proxy the session may go on, so no new session would reload a picture.
      isPicture &&= !error.outage?.status && !error.outage?.mayNeedNetworkLogIn;
      const failure = { code: error.code, retryAfterMs: error.retryAfterMs, failures, stalledMs, isPicture };
      const pauseMs = await unlessAborted(() => caller.call("downloadPause", failure), signal);
      if (pauseMs === undefined) throw error;
      await unlessAborted(() => new Promise((resolve) => setTimeout(resolve, pauseMs)), signal);
    }
  }
}

/** Rejects as soon as the signal aborts. The work goes on. */
function unlessAborted<T>(work: () => Promise<T>, signal?: AbortSignal): Promise<T> {
  return new Promise((resolve, reject) => {
    signal?.throwIfAborted();
    const abort = () => reject(signal?.reason);
    signal?.addEventListener("abort", abort);
    void work()
      .then(resolve, reject)
      .finally(() => signal?.removeEventListener("abort", abort));
  });
}
