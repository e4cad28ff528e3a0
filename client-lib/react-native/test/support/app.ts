// Bundles JavaScript for the host, and controls an app that runs it.

import { type ChildProcess, spawn } from "node:child_process";
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { createRequire } from "node:module";
import { join, resolve } from "node:path";
import { createInterface } from "node:readline";
import { setTimeout as sleep } from "node:timers/promises";
import { fileURLToPath } from "node:url";
import type * as esbuild from "../../../web/node_modules/esbuild/lib/main.js";
import { type Scope, temporaryDirectory } from "../../../web/test/support/basics.ts";
import type { Inside } from "../app/main.ts";
import { type Functions, Peer } from "./peer.ts";

/**
 * Bundles the built package with `imports`, and returns the path. `replacements` has files of
 * test/app/ for the imports that end like their keys.
 */
export async function bundle(imports: string[] = [], replacements: Record<string, string> = {}): Promise<string> {
  const { build } = createRequire(resolve("../web/package.json"))("esbuild") as typeof esbuild;
  const outfile = join(temporaryDirectory(), "app.js");
  const replace: esbuild.Plugin = {
    name: "replace",
    setup(plugin) {
      for (const [end, file] of Object.entries(replacements)) {
        plugin.onResolve({ filter: new RegExp(`${end}$`) }, () => ({ path: resolve("test/app", file) }));
      }
    },
  };
  await build({
    stdin: {
      contents: ["./test/app/main.ts", ...imports].map((path) => `import "${path}";`).join(""),
      resolveDir: ".",
    },
    alias: { "react-native": "./test/app/react-native.ts", "rove-react-native": "./dist/index.js" },
    plugins: [replace],
    bundle: true,
    outfile,
    tsconfigRaw: {},
  });
  return outfile;
}

/** A process with React Native's JSI, the C++ module and the native library. */
export class App {
  readonly #process: ChildProcess;
  readonly #peer: Peer;
  #loaded = () => {};

  private constructor(args: string[], functions: Functions) {
    const host = process.env.ROVE_HOST ?? "run scripts/suites/jsi.sh";
    const child = spawn(host, args, { stdio: ["pipe", "pipe", "inherit"] });
    this.#process = child;
    this.#peer = new Peer((line) => child.stdin.write(`${line}\n`), {
      loaded: () => this.#loaded(),
      sleep: (ms: number) => sleep(ms, undefined, { ref: false }),
      log: (text: string) => console.log(text),
      read: (uri: string) => readFileSync(fileURLToPath(uri), "base64"),
      ...functions,
    });
    child.stdin.on("error", () => {});
    createInterface(child.stdout).on("line", (line) => void this.#peer.receive(line));
    child.on("close", (code, signal) => this.#peer.end(`the app has ended with ${signal ?? code}`));
  }

  /** Starts an app. With a `store`, it has an adapter. `functions` are for `peer.call` in the app. */
  static start(scope: Scope, code: string, store?: string, functions: Functions = {}): App {
    const app = new App(store === undefined ? [code] : [code, store], functions);
    scope.after(() => app.kill());
    return app;
  }

  get pid(): number {
    return this.#process.pid!;
  }

  call(name: string, ...args: unknown[]): Promise<unknown> {
    return this.#peer.call(name, ...args);
  }

  /** Runs a function in the app. It sees only its arguments, which are copied as JSON. */
  run<Args extends unknown[], T>(work: (inside: Inside, ...args: Args) => T, ...args: Args): Promise<Awaited<T>> {
    return this.#peer.call("run", String(work), args) as Promise<Awaited<T>>;
  }

  async reload(): Promise<void> {
    await this.run(() => {});
    const loaded = new Promise<void>((resolve) => (this.#loaded = resolve));
    this.#process.stdin!.write("reload\n");
    await loaded;
  }

  async kill(): Promise<void> {
    if (this.#process.kill("SIGKILL")) await once(this.#process, "close");
  }
}
