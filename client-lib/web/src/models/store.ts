// The state of a model, to which each framework subscribes.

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

/** One empty list, so that a state without data has the same value each time. */
export const NONE: readonly never[] = [];
