// The globals that React Native adds to the engine, as far as the package and the tests use them.
// Like React Native, this has no `crypto`, `TextDecoder`, `ReadableStream` or `AbortSignal.reason`.

import { fromByteArray, toByteArray } from "base64-js";
import { AbortController } from "abort-controller/dist/abort-controller";
import { host, peer } from "./host.ts";

const timers = new Set<number>();
let lastTimer = 0;

function setTimeout(work: () => void, ms = 0): number {
  const timer = ++lastTimer;
  timers.add(timer);
  void peer.call("sleep", ms).then(() => timers.delete(timer) && work());
  return timer;
}

const codesOf = (text: string) => Uint8Array.from(text, (letter) => letter.charCodeAt(0));
const textOf = (bytes: Uint8Array) => Array.from(bytes, (byte) => String.fromCharCode(byte)).join("");

/** It has one part or none, and a text must be ASCII. */
class Blob {
  readonly bytes: Uint8Array;
  readonly type: string;

  constructor([part = ""]: (string | Uint8Array)[], { type = "" } = {}) {
    this.bytes = typeof part === "string" ? codesOf(part) : part;
    this.type = type;
  }

  get size(): number {
    return this.bytes.length;
  }

  slice(start: number, end: number, type: string): Blob {
    return new Blob([this.bytes.slice(start, end)], { type });
  }
}

class File extends Blob {
  constructor(
    parts: (string | Uint8Array)[],
    readonly name: string,
  ) {
    super(parts);
  }
}

class FileReader {
  result = "";
  onload = () => {};

  readAsDataURL(blob: Blob): void {
    this.result = `data:${blob.type};base64,${fromByteArray(blob.bytes)}`;
    setTimeout(() => this.onload());
  }
}

/** It reads only files. Like a web server, it answers a missing one with a status and a body. */
class XMLHttpRequest {
  status = 0;
  response = new Blob(["Not found"]);
  onload = () => {};
  #uri = "";

  open(_method: string, uri: string): void {
    this.#uri = uri;
  }

  async send(): Promise<void> {
    const base64 = (await peer.call("read", this.#uri).catch(() => undefined)) as string | undefined;
    this.status = base64 === undefined ? 404 : 200;
    if (base64 !== undefined) this.response = new Blob([toByteArray(base64)]);
    this.onload();
  }
}

const log = (...words: unknown[]) => void peer.call("log", words.join(" "));

Object.assign(globalThis, {
  AbortController,
  Blob,
  File,
  FileReader,
  XMLHttpRequest,
  atob: (text: string) => textOf(toByteArray(text)),
  btoa: (text: string) => fromByteArray(codesOf(text)),
  clearTimeout: (timer: number) => timers.delete(timer),
  console: { log, warn: log, error: log, assert: (holds: boolean, ...words: unknown[]) => holds || log(...words) },
  global: globalThis,
  performance: { now: () => host.now() },
  queueMicrotask: (work: () => void) => void Promise.resolve().then(work),
  setTimeout,
});
