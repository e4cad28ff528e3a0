import { useLayoutEffect, useMemo, useState } from "preact/hooks";
import type { Feed } from "rove-client";
import { attempt } from "./errors.ts";
import { connection } from "./session.ts";

/** Passes each value of a feed to `use`, until the feed ends. */
export function follow<T>(values: AsyncIterable<T>, use: (value: T) => void): void {
  void attempt(
    (async () => {
      for await (const value of values) use(value);
    })(),
  );
}

/**
 * Returns the items of a feed, and opens another feed when `inputs` change. The old items stay
 * until the new ones arrive, so nothing flickers.
 */
export function useFeed<T>(open: () => Feed<T>, inputs: unknown[]): { items?: readonly T[]; feed?: Feed<T> } {
  const [state, setState] = useState({});
  useLayoutEffect(() => {
    const feed = open();
    follow(feed, (items) => setState({ items, feed }));
    return () => feed.close();
  }, inputs);
  return state;
}

interface Loaded<T> {
  value?: T;
  error?: unknown;
}

/** Loads a value, and again when `inputs` change. After an error, the next connection retries. */
export function useLoad<T>(load: () => Promise<T> | undefined, inputs: unknown[]): Loaded<T> & { reload: () => void } {
  const [state, setState] = useState<Loaded<T>>({});
  const [round, setRound] = useState(0);
  const reload = () => setRound((last) => last + 1);
  useLayoutEffect(() => {
    let isCurrent = true;
    load()?.then(
      (value) => isCurrent && setState({ value }),
      (error) => isCurrent && setState(({ value }) => ({ value, error })),
    );
    return () => void (isCurrent = false);
  }, [...inputs, round]);

  const mayRetry = !!state.error && connection.value.status === "connected";
  useLayoutEffect(() => void (mayRetry && reload()), [mayRetry]);
  return { ...state, reload };
}

/** Loads a picture, and returns an address for it that works as long as the component. */
export function useBlobUrl(load: () => Promise<Blob | undefined> | undefined, inputs: unknown[]): string | undefined {
  const { value } = useLoad(load, inputs);
  const url = useMemo(() => value && URL.createObjectURL(value), [value]);
  useLayoutEffect(() => () => url && URL.revokeObjectURL(url), [url]);
  return url;
}
