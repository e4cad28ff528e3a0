// Calls of the engine that survive a change of the leading tab.
//
// A new engine knows nothing of this tab. So after an interruption:
//
// 1. The tab attaches to the new engine, and tells it again what it holds open.
// 2. Calls that are safe to repeat are repeated, in their order, with `again: true`.

import { RoveError, closed, toFailure } from "./error.ts";
import type { Args, ArgsOf, Name, Port, ResultOf } from "./port.ts";

/** Makes the calls of one client and of its conversations and feeds. */
export class Caller {
  readonly #port: Port;
  readonly #device: string;
  /** The calls that a new engine needs, by the handle that they describe. */
  readonly #held = new Map<number, () => void>();
  #lastHandle = 0;
  /** Counts the engines to which this tab has attached. */
  #engine = 0;
  #closing: Promise<void> | undefined;

  constructor(port: Port, device: string) {
    this.#port = port;
    this.#device = device;
  }

  /** Makes a call that is safe to repeat. */
  async call<N extends Name>(name: N, args: ArgsOf<N>): Promise<ResultOf<N>> {
    for (let again = false; ; again = true) {
      try {
        return await this.once(name, { ...args, again });
      } catch (error) {
        if ((error as RoveError).kind !== "interrupted") throw error;
      }
    }
  }

  /** Makes a call that must not be repeated. It may fail with the kind `interrupted`. */
  async once<N extends Name>(name: N, args: ArgsOf<N>): Promise<ResultOf<N>> {
    if (this.#closing) throw closed("the client");
    const engine = this.#engine;
    try {
      return (await this.#port.call(name, args as Args)) as ResultOf<N>;
    } catch (thrown) {
      if (this.#closing) throw closed("the client");
      const error = new RoveError(toFailure(thrown));
      // The small wasm has refused the call before it began.
      if ((error.kind as string) === "needsEncryption") {
        await this.call("loadEncryption", {});
        return this.once(name, args);
      }
      if (error.kind === "interrupted" && engine === this.#engine) this.#attach();
      throw error;
    }
  }

  /** Makes a call whose result and failure do not matter. */
  tell<N extends Name>(name: N, args: ArgsOf<N>): void {
    this.once(name, args).catch(() => {});
  }

  /** Returns a number for something that the engine holds for this tab. */
  newHandle(): number {
    return ++this.#lastHandle;
  }

  /** Makes a call now, and again for each new engine until `release`. */
  hold<N extends "foreground" | "listening" | "hold">(name: N, args: ArgsOf<N>): void {
    this.#held.set(args.handle, () => this.tell(name, args));
    this.tell(name, args);
  }

  release(handle: number): void {
    this.#held.delete(handle);
    this.tell("release", { handle });
  }

  close(): Promise<void> {
    return (this.#closing ??= this.#port.close());
  }

  #attach(): void {
    this.#engine += 1;
    this.tell("attach", { device: this.#device });
    for (const hold of this.#held.values()) hold();
  }
}
