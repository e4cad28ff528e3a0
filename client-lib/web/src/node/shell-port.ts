// The port of a client in Node. It replaces its shell as a browser replaces the leading tab.

import type { Failure } from "../error.ts";
import type { Args, Port } from "../port.ts";
import type { Shell, Upgrade } from "../shell.ts";

const INTERRUPTED: Failure = { kind: "interrupted", message: "the client has loaded its encryption; try again" };

/** Starts a shell, and leaves the store open when that shell closes. */
type Start = (module: WebAssembly.Module, restart: Upgrade["restart"]) => Promise<Shell>;

export class ShellPort implements Port {
  /** Absent while a shell starts. */
  #shell: Shell | undefined;
  #started!: Promise<Shell>;
  readonly #unanswered = new Set<(failure: Failure) => void>();

  private constructor(private readonly start: Start) {}

  static async open(module: WebAssembly.Module, start: Start): Promise<ShellPort> {
    const port = new ShellPort(start);
    await port.#restart(module);
    return port;
  }

  call(name: string, args: Args, tab = "node"): Promise<unknown> {
    return new Promise((resolve, reject) => {
      const call = (shell: Shell) => {
        this.#unanswered.add(reject);
        void shell
          .call(tab, name, args)
          .then(resolve, reject)
          .finally(() => this.#unanswered.delete(reject));
      };
      if (this.#shell) call(this.#shell);
      else this.#started.then(call, reject);
    });
  }

  release(tab: string): void {
    this.#shell?.release(tab);
  }

  networkChanged(): void {
    this.#shell?.networkChanged();
  }

  async close(): Promise<void> {
    await (this.#shell ?? (await this.#started.catch(() => undefined)))?.close();
  }

  /** Interrupts all calls at once, so that the caller repeats them in their order. */
  #restart(module: WebAssembly.Module): Promise<Shell> {
    const closed = Promise.resolve(this.#shell?.close());
    this.#shell = undefined;
    for (const reject of this.#unanswered) reject(INTERRUPTED);
    this.#started = closed.then(() => this.start(module, (larger) => this.#restart(larger)));
    return this.#started.then((shell) => (this.#shell = shell));
  }
}
