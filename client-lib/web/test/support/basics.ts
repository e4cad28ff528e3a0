import { existsSync, mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";

/** How long a test waits for a condition: enough on a machine that compiles at the same time. */
export const TIMEOUT_MS = 60_000;

export const PASSWORD = "correct horse battery staple";

/** A test, or `{ after }` of `node:test` for a whole file. */
export interface Scope {
  after(cleanUp: () => unknown): void;
}

/** Returns the path of a program of the Rust workspace. */
export function program(name: string): string {
  const path = resolve(process.env.CARGO_TARGET_DIR ?? "../../target", "debug", name);
  if (!existsSync(path)) throw new Error(`${path} is not built: run \`cargo build --workspace\` first`);
  return path;
}

let root: string | undefined;

/** Creates a directory that is deleted when the process ends. */
export function temporaryDirectory(): string {
  if (root === undefined) {
    const created = (root = mkdtempSync(join(tmpdir(), "rove-web-")));
    process.on("exit", () => rmSync(created, { recursive: true, force: true, maxRetries: 3 }));
  }
  return mkdtempSync(join(root, "d"));
}

/** Waits until `check` returns a truthy value, and returns it. */
export async function until<T>(what: string, check: () => T | Promise<T>): Promise<NonNullable<Exclude<T, false>>> {
  const deadline = performance.now() + TIMEOUT_MS;
  while (performance.now() < deadline) {
    const value = await check();
    if (value) return value as NonNullable<Exclude<T, false>>;
    await sleep(25);
  }
  throw new Error(`waited in vain for: ${what}`);
}
