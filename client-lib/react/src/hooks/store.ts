// The two ways in which state from outside of React reaches a component.

import { useEffect, useState, useSyncExternalStore } from "react";
import { Scope } from "./scope.ts";

/** An immutable state with listeners. Creating one has no effect, so a render may do it. */
export class Store<State extends object> {
  readonly #initial: State;
  readonly #listeners = new Set<() => void>();
  #state: State;

  constructor(initial: State) {
    this.#initial = initial;
    this.#state = initial;
  }

  readonly get = (): State => this.#state;

  /** Returns the state that a server renders, and with which the browser hydrates. */
  readonly getInitial = (): State => this.#initial;

  readonly subscribe = (listener: () => void): (() => void) => {
    this.#listeners.add(listener);
    return () => void this.#listeners.delete(listener);
  };

  /** Replaces some fields, and tells the listeners if any of them differs. */
  update(changes: Partial<State>): void {
    const names = Object.keys(changes) as (keyof State)[];
    if (names.every((name) => Object.is(changes[name], this.#state[name]))) return;
    this.#state = { ...this.#state, ...changes };
    for (const listener of this.#listeners) listener();
  }
}

export function useStore<State extends object>(store: Store<State>): State {
  return useSyncExternalStore(store.subscribe, store.get, store.getInitial);
}

/** Calls `show` with each new value until the scope closes. */
export type Follower<T> = (scope: Scope, show: (value: T) => void) => void;

/**
 * Returns the last value of a memoized follower. The result is `undefined` from the first render
 * with another `owner`, so no frame has the data of the previous user or conversation.
 */
export function useFollower<T>(follower: Follower<T>, owner: unknown = follower): T | undefined {
  const [shown, setShown] = useState<{ owner: unknown; value: T }>();
  useEffect(() => {
    const scope = new Scope();
    follower(scope, (value) => {
      if (scope.isOpen) setShown({ owner, value });
    });
    return scope.close;
  }, [follower, owner]);
  // A component that stays mounted must not keep the data either.
  if (shown && shown.owner !== owner) setShown(undefined);
  return shown && shown.owner === owner ? shown.value : undefined;
}

/** One empty list, so that a hook without data returns the same value in each render. */
export const NONE: readonly never[] = [];
