// The lifetime of an effect, and the work that ends with it.

import type { RoveError } from "../error.ts";
import type { Feed } from "../feed.ts";

/** 1 s before the next attempt. The failed call has waited up to 20 s for a connection itself. */
export const RETRY_MS = 1_000;

export function toError(thrown: unknown): Error {
  return thrown instanceof Error ? thrown : new Error(String(thrown));
}

/** Returns whether `thrown` is a `RoveError` of this kind. */
export function hasKind(thrown: unknown, kind: RoveError["kind"]): boolean {
  return (thrown as Partial<RoveError> | undefined)?.kind === kind;
}

/** Owns the feeds, conversations and timers of one run of an effect. */
export class Scope {
  readonly #cleanUps = new Set<() => void>();
  #isOpen = true;

  get isOpen(): boolean {
    return this.#isOpen;
  }

  readonly close = (): void => {
    this.#isOpen = false;
    for (const cleanUp of this.#cleanUps) cleanUp();
    this.#cleanUps.clear();
  };

  /** Runs `cleanUp` at the end, or now if that is past. Returns a function that cancels it. */
  onClose(cleanUp: () => void): () => void {
    if (this.#isOpen) this.#cleanUps.add(cleanUp);
    else cleanUp();
    return () => void this.#cleanUps.delete(cleanUp);
  }

  /** Waits for this time, or until the scope closes. */
  pause(ms: number): Promise<void> {
    return new Promise((resolve) => {
      const timer = setTimeout(() => {
        cancel();
        resolve();
      }, ms);
      const cancel = this.onClose(() => {
        clearTimeout(timer);
        resolve();
      });
    });
  }

  /** Passes each version of a feed to `show`, until either the feed or the scope closes. */
  async read<T>(feed: Feed<T>, show: (items: readonly T[]) => void): Promise<void> {
    const cancel = this.onClose(() => feed.close());
    try {
      for await (const items of feed) if (this.#isOpen) show(items);
    } finally {
      cancel();
    }
  }

  /** Runs `work`, and repeats it while it fails for lack of a connection. */
  follow(work: () => Promise<void>, onError: (error: Error) => void = () => {}): void {
    const repeat = async (): Promise<void> => {
      while (this.#isOpen) {
        try {
          return await work();
        } catch (thrown) {
          // The session shows the reason for a closed client.
          if (!this.#isOpen || hasKind(thrown, "closed") || hasKind(thrown, "loggedOut")) return;
          if (!hasKind(thrown, "offline")) return onError(toError(thrown));
          await this.pause(RETRY_MS);
        }
      }
    };
    void repeat();
  }
}
