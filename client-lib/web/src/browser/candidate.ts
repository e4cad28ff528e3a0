// A tab's attempt to lead: it waits for the lock of the store, and then starts the engine.

import { type Failure, storeDetail, toFailure } from "../error.ts";
import type { Options } from "../open.ts";
import { type Answer, type FromWorker, type ToWorker, namesOf } from "./messages.ts";

/** What a tab needs to run an engine. */
export interface Program {
  compile(withEncryption?: boolean): Promise<WebAssembly.Module>;
  startWorker(): Worker;
}

export interface CandidateListener {
  started(epoch: number): void;
  answered(answer: Answer): void;
  /** Another tab has taken the lock. The engine has stopped. */
  deposed(): void;
  failed(failure: Failure): void;
}

export class Candidate {
  /** True while this tab has the lock. */
  leads = false;
  /** Present while the engine runs. */
  epoch: number | undefined;
  hasEncryption = false;
  readonly #worker: Worker;
  /** Ends the wait for the lock, or releases it. */
  readonly #stopped = new AbortController();

  constructor(
    private readonly program: Program,
    private readonly options: Options,
    private readonly listener: CandidateListener,
  ) {
    // Both files are loaded now, so that this tab can take over without a network.
    program.compile().catch(() => {});
    this.#worker = program.startWorker();
    this.#worker.onmessage = ({ data }: MessageEvent<FromWorker>) => this.#received(data);
    // Only an error inside the script has a message.
    this.#worker.onerror = ({ message }) =>
      listener.failed({
        kind: message ? "internal" : "offline",
        message: `the worker has failed: ${message || "its script cannot be loaded; check the network, or see `configure`"}`,
      });
    this.#request({ signal: this.#stopped.signal });
  }

  /** Takes the lock from a leader that does not answer. */
  steal(): void {
    this.#request({ steal: true });
  }

  post(message: ToWorker): void {
    this.#worker.postMessage(message);
  }

  /** Lets the engine finish its work, then stops. */
  async close(): Promise<void> {
    if (this.epoch !== undefined) {
      this.post({ type: "close" });
      await this.#untilStopped();
    }
    this.stop();
  }

  /** Ends the worker at once, and releases the lock. The store survives this like a crash. */
  stop(): void {
    this.#worker.onmessage = this.#worker.onerror = null;
    this.#worker.terminate();
    this.#stopped.abort();
    this.leads = false;
    this.epoch = undefined;
  }

  #request(how: LockOptions): void {
    const { signal } = this.#stopped;
    const lead = async () => {
      if (signal.aborted) return;
      this.leads = true;
      const { store, app, carriers, askAboutReaders } = this.options;
      this.post({ type: "open", options: { store } });
      this.program
        .compile()
        .then((module) => this.post({ type: "start", module, options: { store, app, carriers, askAboutReaders } }))
        .catch((error) => this.listener.failed(toFailure(error)));
      await this.#untilStopped();
    };
    navigator.locks.request(namesOf(this.options).lead, how, lead).catch((error) => {
      if (signal.aborted) return;
      if (!this.leads)
        return this.listener.failed({ ...toFailure(error), kind: "storeFailed", detail: storeDetail(error) });
      this.stop();
      this.listener.deposed();
    });
  }

  #received(message: FromWorker): void {
    switch (message.type) {
      case "answer":
        return this.listener.answered(message);
      case "started":
        this.hasEncryption = message.hasEncryption;
        return this.listener.started((this.epoch = message.epoch));
      case "needsEncryption":
        return void this.program.compile(true).then(
          (module) => this.post({ type: "encryption", module }),
          (error) => this.post({ type: "encryption", failure: toFailure(error) }),
        );
      case "failed":
        return this.listener.failed(message.failure);
      case "closed":
        return this.stop();
    }
  }

  #untilStopped(): Promise<unknown> {
    return new Promise((resolve) => this.#stopped.signal.addEventListener("abort", resolve));
  }
}
