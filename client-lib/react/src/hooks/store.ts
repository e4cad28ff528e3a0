// The two ways in which state from outside of React reaches a component.

import { useEffect, useState, useSyncExternalStore } from "react";
import { Scope, type Store } from "rove-client/models";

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
