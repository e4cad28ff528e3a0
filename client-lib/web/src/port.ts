/** The arguments of a call. They survive `structuredClone`, and so does the result. */
export type Args = Readonly<Record<string, unknown>>;

/**
 * The way from one `Client` to the engine, which may run in a worker of another tab.
 *
 * Each port has its own id, the *tab* of `Engine.call`. Calls reach the engine in their order.
 */
export interface Port {
  /**
   * Calls the engine. It rejects with a `Failure`.
   *
   * If the engine goes away, every unanswered call rejects with the kind `interrupted`, and later
   * calls wait for the next engine. The port repeats no call.
   */
  call(name: string, args: Args): Promise<unknown>;

  /** Releases the tab, and closes the engine if it runs here. Unanswered calls reject. */
  close(): Promise<void>;
}
