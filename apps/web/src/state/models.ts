// Binds the screen models of `rove-client` to signals.

import { type ReadonlySignal, computed, signal } from "@preact/signals";
import type { Store } from "rove-client/models";
import { showError } from "./errors.ts";

/** Returns the state of a model, and tells the user of its errors. Both last as long as the model. */
export function bind<State extends { readonly error: Error | undefined }>(store: Store<State>): ReadonlySignal<State> {
  const state = signal(store.get());
  store.subscribe(() => (state.value = store.get()));
  computed(() => state.value.error).subscribe((error) => error && showError(error));
  return state;
}
