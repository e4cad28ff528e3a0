// The repeatable login of a backend's user. `user_store.rs` of the core has the order of the
// stores.

import * as platform from "#platform";

import type { RoveError } from "./error.ts";
import type { Options } from "./open.ts";

/** Opens a store, or logs in with it if there is a token. `keeps` forbids emptying it. */
type Enter<Client> = (store: string | undefined, idToken?: string, keeps?: boolean) => Promise<Client>;

/** The app's function that asks its backend for a login token. */
export type FetchToken = () => string | Promise<string>;

/** Returns the client of a user. Logins of one user take turns, in all tabs. */
export async function enterAsUser<Client>(
  userId: string,
  fetchToken: FetchToken,
  options: Options,
  enter: Enter<Client>,
): Promise<Client> {
  const named = platform.storeName(options);
  const own = named && (await platform.ownStore(named, userId));

  /** Returns nothing if the named store turns out to be that of another person. */
  async function logIn(store: string | undefined): Promise<Client | undefined> {
    for (let refusals = 0; ;) {
      const idToken = await fetchToken();
      try {
        return await enter(store, idToken ?? "", store !== own);
      } catch (error) {
        const { kind, code } = error as RoveError;
        if (code === "forbidden" && store !== own) return undefined;
        const isRefused = code === "unauthenticated" || code === "revoked";
        if (kind !== "interrupted" && (!isRefused || refusals++ > 0)) throw error;
      }
    }
  }

  async function open(store: string): Promise<Client | undefined> {
    try {
      return await enter(store);
    } catch (error) {
      const { kind, code } = error as RoveError;
      if (kind === "interrupted") return open(store);
      if (kind === "loggedOut") return logIn(store);
      if (code === "forbidden") return undefined;
      throw error;
    }
  }

  const find = async () => {
    for (const store of [own, named]) {
      const client = store && (await platform.hasStore(store)) && (await open(store));
      if (client) return client;
    }
    return (await logIn(own))!;
  };
  return own ? platform.inTurn(own, find, userId) : find();
}
