// The port of a client in a page. All tabs with the same store share one engine:
//
// 1. The tab that has the store's Web Lock leads. It runs the engine in its worker, and announces
//    the engine's epoch. The other tabs send their calls there through a `BroadcastChannel`.
// 2. When the leader closes, the next tab gets the lock and announces a higher epoch.
// 3. A tab that the browser is about to freeze stops being a candidate until it runs again.
// 4. Some browsers freeze a tab without notice. So a visible tab pings the leader, and takes the
//    lock if there is no answer. The epoch keeps the old leader from writing.
// 5. If its engine loses the store or cannot open it, a tab tries again with a new worker.
// 6. If an open client cannot load the worker or the wasm, its calls wait until it can.

import { type Failure, closed, toFailure } from "../error.ts";
import type { Options } from "../open.ts";
import type { Args, Port } from "../port.ts";
import { Candidate, type Program } from "./candidate.ts";
import { type Announcement, type Answer, type Call, namesOf } from "./messages.ts";
import { renewIndexedDb } from "./webkit.ts";

const PING_EVERY_MS = 1_000;
/** A busy leader answers within 5 s. Pings are counted, because the whole device may have slept. */
const MAX_UNANSWERED_PINGS = 5;
/** 3 s: the pause before the worker and the wasm are loaded again. A portal stays for minutes. */
const RELOAD_MS = 3_000;
/** The pauses before the retries of a failed store. The browser may be restarting its storage. */
const STORE_RETRIES_MS = [0, 1_000, 3_000];

const INTERRUPTED: Failure = { kind: "interrupted", message: "the tab that ran the client has stopped; try again" };

interface Waiting {
  readonly call: Call;
  resolve(value: unknown): void;
  reject(failure: Failure): void;
}

/** The way to an engine: the own worker, or the channel of another tab's worker. */
interface EngineLink {
  post(call: Call): void;
  disconnect?(): void;
}

export class Tab implements Port {
  readonly #names: ReturnType<typeof namesOf>;
  readonly #announcements: BroadcastChannel;
  readonly #answers: BroadcastChannel;
  /** Removes the listeners, and releases the lock that shows that this tab lives. */
  readonly #ended = new AbortController();
  readonly #pinger = setInterval(() => this.#ping(), PING_EVERY_MS);
  /** The unanswered calls. They have been sent if there is an engine. */
  readonly #calls = new Map<number, Waiting>();
  #lastCall = 0;
  #candidate: Candidate | undefined;
  #engine: EngineLink | undefined;
  /** The highest epoch that this tab has heard of. */
  #epoch = 0;
  #unansweredPings = 0;
  /** How often the store has failed since the last own engine has started. */
  #storeFailures = 0;
  /** Why the port has ended. */
  #end: Failure | undefined;

  static async open(program: Program, options: Options): Promise<Tab> {
    const id = crypto.randomUUID();
    // The engine waits for this lock, so the tab must have it before its first call.
    const release = await new Promise<() => void>((granted, reject) => {
      navigator.locks.request(namesOf(options).tab(id), () => new Promise<void>(granted)).catch(reject);
    });
    return new Tab(id, release, program, options);
  }

  private constructor(
    private readonly id: string,
    release: () => void,
    private readonly program: Program,
    private readonly options: Options,
  ) {
    this.#names = namesOf(options);
    this.#ended.signal.onabort = release;
    this.#answers = new BroadcastChannel(this.#names.tab(id));
    this.#answers.onmessage = ({ data }) => this.#answered(data);
    this.#announcements = new BroadcastChannel(this.#names.lead);
    this.#announcements.onmessage = ({ data }) => this.#heard(data);
    this.#listen();
    this.#stand();
  }

  call(name: string, args: Args): Promise<unknown> {
    return new Promise((resolve, reject) => {
      if (this.#end) return reject(this.#end);
      // The copy fails now if an argument cannot be sent, and the caller may change its objects.
      const call: Call = { type: "call", tab: this.id, id: ++this.#lastCall, name, args: structuredClone(args) };
      this.#calls.set(call.id, { call, resolve, reject });
      this.#engine?.post(call);
    });
  }

  async close(): Promise<void> {
    this.#end ??= toFailure(closed("the client"));
    await this.#candidate?.close();
    this.#fail(this.#end);
  }

  #listen(): void {
    const on = (target: EventTarget | undefined, types: string[], listener: () => void) => {
      for (const type of types) target?.addEventListener(type, listener, { signal: this.#ended.signal });
    };
    on(window, ["pagehide"], () => this.#resign());
    on(document, ["freeze"], () => this.#resign());
    on(window, ["pageshow"], () => this.#stand());
    on(document, ["resume"], () => this.#stand());

    const networkChanged = () => this.#candidate?.post({ type: "networkChanged" });
    // Only one tab gets the focus, and another one may lead. No answer is awaited for the id 0.
    const checkPath = () => this.#engine?.post({ type: "call", tab: this.id, id: 0, name: "checkPath", args: {} });
    on(window, ["online"], networkChanged);
    on(window, ["offline", "focus"], checkPath);
    // `change` also reports each new estimate of the speed, and desktop browsers have no `type`.
    const { connection } = navigator as { connection?: EventTarget & { type?: string } };
    let type = connection?.type;
    on(connection, ["change"], () => {
      if (type !== connection?.type) networkChanged();
      else checkPath();
      type = connection?.type;
    });
  }

  /** Becomes a candidate for the lead, and asks who leads now. */
  #stand(): void {
    if (this.#candidate || this.#end) return;
    this.#announce({ type: "ping" });
    try {
      const candidate: Candidate = (this.#candidate = new Candidate(this.program, this.options, {
        started: (epoch) => {
          this.#storeFailures = 0;
          this.#follow(epoch, candidate);
          this.#announceLead(candidate);
        },
        answered: (answer) => this.#answered(answer),
        deposed: () => {
          this.#resign();
          this.#stand();
        },
        failed: (failure) => this.#retryOrFail(failure),
      }));
    } catch (error) {
      this.#fail(toFailure(error));
    }
  }

  #retryOrFail(failure: Failure): void {
    const hasRun = this.#epoch > 0;
    if (failure.kind === "offline" && hasRun) {
      this.#resign();
      return void setTimeout(() => this.#stand(), RELOAD_MS);
    }
    const pause = STORE_RETRIES_MS[this.#storeFailures++];
    // A store that has never opened is probably blocked, which the user should learn at once.
    if (failure.kind !== "storeFailed" || pause === undefined || (pause > 0 && !hasRun)) return this.#fail(failure);
    this.#resign();
    setTimeout(() => {
      renewIndexedDb();
      this.#stand();
    }, pause);
  }

  #resign(): void {
    if (this.#engine === this.#candidate) this.#interrupt();
    this.#candidate?.stop();
    this.#candidate = undefined;
  }

  #ping(): void {
    if (document.hidden || !this.#candidate || this.#candidate.leads) {
      this.#unansweredPings = 0;
    } else if (this.#unansweredPings++ < MAX_UNANSWERED_PINGS) {
      this.#announce({ type: "ping" });
    } else {
      this.#unansweredPings = 0;
      this.#candidate.steal();
    }
  }

  #announce(announcement: Announcement): void {
    this.#announcements.postMessage(announcement);
  }

  #announceLead({ epoch, hasEncryption }: Candidate): void {
    this.#announce({ type: "leading", epoch, hasEncryption });
  }

  #heard(announcement: Announcement): void {
    if (announcement.type === "ping" && this.#candidate?.leads) {
      this.#announceLead(this.#candidate);
    } else if (announcement.type === "leading") {
      this.#unansweredPings = 0;
      const { epoch = 0 } = announcement;
      if (epoch <= this.#epoch) return;
      // This tab may have to take over without a network.
      if (announcement.hasEncryption) this.program.compile(true).catch(() => {});
      const channel = new BroadcastChannel(this.#names.engine(epoch));
      this.#follow(epoch, { post: (call) => channel.postMessage(call), disconnect: () => channel.close() });
    }
  }

  #follow(epoch: number, engine: EngineLink): void {
    this.#interrupt();
    this.#epoch = epoch;
    this.#engine = engine;
    for (const { call } of this.#calls.values()) engine.post(call);
  }

  #answered({ id, value, failure }: Answer): void {
    const waiting = this.#calls.get(id);
    if (!waiting) return;
    // The engine has closed. Later calls wait for the next one.
    if (failure?.kind === "interrupted") return this.#interrupt();
    this.#calls.delete(id);
    if (failure) waiting.reject(failure);
    else waiting.resolve(value);
  }

  /** Gives up the present engine, and the calls that were sent to it. */
  #interrupt(): void {
    if (!this.#engine) return;
    this.#engine.disconnect?.();
    this.#engine = undefined;
    this.#rejectCalls(INTERRUPTED);
  }

  #fail(failure: Failure): void {
    this.#end ??= failure;
    this.#rejectCalls(this.#end);
    this.#interrupt();
    this.#resign();
    this.#ended.abort();
    this.#answers.close();
    this.#announcements.close();
    clearInterval(this.#pinger);
  }

  #rejectCalls(failure: Failure): void {
    for (const { reject } of this.#calls.values()) reject(failure);
    this.#calls.clear();
  }
}
