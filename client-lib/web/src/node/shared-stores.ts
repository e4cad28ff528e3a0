// The stores of users, which all clients of a process share, as the tabs of a browser do.

import { resolve } from "node:path";

import { closed, toFailure } from "../error.ts";
import type { Args, Port } from "../port.ts";
import { Turns } from "../turns.ts";

/** The port of an engine that can serve several tabs. */
export interface EnginePort extends Port {
  call(name: string, args: Args, tab?: string): Promise<unknown>;
  release(tab: string): void;
}

const engines = new Map<string, { readonly port: Promise<EnginePort>; tabs: number }>();
/** The starts and ends of the engines, and the logins, by their stores. */
const closings = new Turns();
const logIns = new Turns();
let lastTab = 0;

/** Runs `work` after the earlier works for this store. */
export function inTurn<T>(store: string, work: () => Promise<T>, _userId: string): Promise<T> {
  return logIns.take(resolve(store), work);
}

/**
 * Returns a new tab of a store's engine. The first tab opens the engine, and the last closes it.
 */
export async function sharePort(store: string, open: () => Promise<EnginePort>): Promise<Port> {
  const path = resolve(store);
  const engine = engines.get(path) ?? { port: closings.take(path, open), tabs: 0 };
  engines.set(path, engine);
  engine.tabs += 1;
  const port = await engine.port.catch((error) => (engines.delete(path), Promise.reject(error)));
  const tab = `node-${++lastTab}`;
  const unanswered = new Set<(failure: unknown) => void>();
  return {
    call: (name, args) =>
      new Promise((answer, reject) => {
        unanswered.add(reject);
        void port
          .call(name, args, tab)
          .then(answer, reject)
          .finally(() => unanswered.delete(reject));
      }),
    async close() {
      if (--engine.tabs === 0) {
        engines.delete(path);
        return closings.take(path, () => port.close());
      }
      port.release(tab);
      for (const reject of unanswered) reject(toFailure(closed("the client")));
    },
  };
}
