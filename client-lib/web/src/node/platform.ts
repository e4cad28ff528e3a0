// The library in Node. Each client has its own engine, in the thread of the app.

import { readFile } from "node:fs/promises";
import type { Files, Options } from "../open.ts";
import type { Port } from "../port.ts";
import { startShell } from "../shell.ts";
import { FileStore } from "./file-store.ts";
import { io } from "./io.ts";
import { MemoryStore } from "./memory-store.ts";

let compiled: WebAssembly.Module | undefined;

export async function openPort(options: Options, files: Files): Promise<Port> {
  compiled ??= await WebAssembly.compile(await readFile(files.wasm ?? new URL("./rove.wasm", import.meta.url)));
  const store = options.store === undefined ? new MemoryStore() : await FileStore.open(options.store);
  const { engine, close } = await startShell(compiled, store, io, options);
  return { call: (name, args) => engine.call("node", name, args), close };
}

export function onLogIn(): () => void {
  return () => {};
}
