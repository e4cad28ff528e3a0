// The login of one user: opens the client, retries, and logs in again after a remote logout.

import type { Client } from "../client.ts";
import type { RoveError } from "../error.ts";
import type { FetchToken } from "../user-store.ts";
import { handOverFiles } from "./composers.ts";
import { finishPending } from "./pending.ts";
import { Scope, hasKind, toError } from "./scope.ts";
import { Store } from "./store.ts";

/** The pause after a failed login doubles from 1 s to 30 s, to spare the app's backend. */
const FIRST_PAUSE_MS = 1_000;
const LONGEST_PAUSE_MS = 30_000;

/** 20 s, as for a request of the client. Until a token comes, the user logs in in no other tab. */
const TOKEN_TIMEOUT_MS = 20_000;

/** The refusals that end without a change by the app. */
const TEMPORARY_CODES: readonly string[] = ["busy", "internal", "rateLimited", "timeout", "unavailable"];

export interface SessionState {
  /**
   * - `opening`: The login is under way. A server renders this state.
   * - `ready`: `client` is present. It may be offline: see `useConnection`.
   * - `failed`: `error` is the reason. Offer `retry`.
   * - `loggedOut`: There is no user, or the app has logged the user out.
   */
  readonly status: "opening" | "ready" | "failed" | "loggedOut";
  readonly client: Client | undefined;
  /** A `RoveError`, or the error of `fetchToken`. */
  readonly error: Error | undefined;
  /** True if the session repeats the failed login by itself. */
  readonly willRetry: boolean;
}

export const OPENING: SessionState = { status: "opening", client: undefined, error: undefined, willRetry: false };
export const LOGGED_OUT: SessionState = { ...OPENING, status: "loggedOut" };

/** Calls `Client.logInAsUser` for one user. */
export type LogIn = (fetchToken: FetchToken) => Promise<Client>;

function isTemporary(error: Error): boolean {
  // The error of `fetchToken` has no kind. Most often, the app's backend was not reached.
  if (!("kind" in error)) return true;
  return hasKind(error, "offline") || TEMPORARY_CODES.includes((error as RoveError).code);
}

/** The ends of the last actions of closing clients. On a phone, the next login would cut them off. */
const finishing = new Set<Promise<void>>();

/** Waits for a token. It fails if the login is abandoned, so that nobody is logged in unseen. */
async function tokenInTime(login: Scope, token: string | Promise<string>): Promise<string> {
  const waiting = new Scope();
  const cancel = login.onClose(waiting.close);
  const timeout = waiting.pause(TOKEN_TIMEOUT_MS).then(() => Promise.reject(new Error("the login takes too long")));
  try {
    const given = await Promise.race([token, timeout]);
    return login.isOpen ? given : await timeout;
  } finally {
    cancel();
    waiting.close();
  }
}

export class SessionModel {
  readonly store: Store<SessionState>;
  /** The newest function of this user. A login that is under way never asks for another user. */
  fetchToken: FetchToken | undefined;
  readonly #logIn: LogIn | undefined;
  #scope: Scope | undefined;

  /** Without `logIn`, the session stays `loggedOut`. */
  constructor(logIn: LogIn | undefined) {
    this.#logIn = logIn;
    this.store = new Store(logIn ? OPENING : LOGGED_OUT);
  }

  start(): void {
    this.#scope?.close();
    this.#scope = new Scope();
    if (this.#logIn) void this.#run(this.#scope, this.#logIn);
  }

  stop(): void {
    this.#scope?.close();
    this.#scope = undefined;
    this.store.update(this.store.getInitial());
  }

  readonly retry = (): void => {
    const { status } = this.store.get();
    if (!this.#scope || (status !== "failed" && status !== "loggedOut")) return;
    this.store.update(this.store.getInitial());
    this.start();
  };

  async #run(scope: Scope, logIn: LogIn): Promise<void> {
    // React's StrictMode ends its first run of an effect at once. That run must not fetch a token.
    await Promise.all(finishing);
    let pauseMs = 0;
    let earlier: Client | undefined;
    while (scope.isOpen) {
      let askedMs = 0;
      try {
        const client = await logIn(() => tokenInTime(scope, this.fetchToken!()));
        if (earlier) handOverFiles(earlier, client);
        earlier = client;
        const logsInAgain = await this.#use(scope, client, () => (pauseMs = 0));
        if (!logsInAgain) return;
      } catch (thrown) {
        if (!scope.isOpen) return;
        const error = toError(thrown);
        const willRetry = isTemporary(error);
        this.store.update({ status: "failed", client: undefined, error, willRetry });
        if (!willRetry) return;
        askedMs = Math.max(FIRST_PAUSE_MS, (error as Partial<RoveError>).retryAfterMs ?? 0);
      }
      await scope.pause(Math.max(pauseMs, askedMs));
      pauseMs = Math.min(2 * Math.max(pauseMs, FIRST_PAUSE_MS), LONGEST_PAUSE_MS);
    }
  }

  /** Shows a client until it closes. Returns whether the user needs a new one. */
  async #use(scope: Scope, client: Client, onConnected: () => void): Promise<boolean> {
    const cancel = scope.onClose(() => void close(client));
    if (!scope.isOpen) return false;
    this.store.update({ ...OPENING, status: "ready", client });
    for await (const { status } of client.states()) if (status === "connected") onConnected();
    if (!scope.isOpen) return false;
    cancel();
    // Without a code, the app itself has closed the client or logged out, perhaps in another tab.
    const isUnwanted = (client.state.code ?? "none") !== "none";
    this.store.update(isUnwanted ? OPENING : LOGGED_OUT);
    // `logOut` still empties the store, and closes the client itself.
    if (isUnwanted) await close(client);
    else scope.onClose(() => void close(client));
    return isUnwanted;
  }
}

async function close(client: Client): Promise<void> {
  const finished = finishPending(client);
  finishing.add(finished);
  await finished;
  finishing.delete(finished);
  // No component is left that could show a failure.
  await client.close().catch(() => {});
}
