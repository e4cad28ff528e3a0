// The helpers of client-lib/web's tests. Servers, backends and terminals stay in Node.

import { functions, peer } from "./host.ts";

export const PASSWORD = "correct horse battery staple";
export const TIMEOUT_MS = 60_000;

let root = "";
let paths = 0;
functions.setRoot = (path: string) => void (root = path);

/** Returns a new path. The scenarios use it for a store, which is a file here. */
export const temporaryDirectory = () => `${root}/${++paths}`;

/** Returns an object with the fields of one in Node, whose methods run there. */
function remote(fields: { remote: number } | { remote: number }[]): unknown {
  if (Array.isArray(fields)) return fields.map(remote);
  const method =
    (name: string) =>
    (...args: unknown[]) =>
      peer.call("method", fields.remote, name, args);
  const isField = (name: string) => name in fields || name === "then" || name === "toJSON";
  return new Proxy(fields, { get: (_, name: string) => (isField(name) ? Reflect.get(fields, name) : method(name)) });
}

const create =
  (name: string) =>
  async (...args: unknown[]) =>
    remote((await peer.call("create", name, args)) as never);

export const startServer = create("startServer");
export const startCluster = create("startCluster");
export const Terminal = { signUp: create("terminal") };
export const Backend = { create: create("backend") };

export async function until<T>(_what: string, check: () => T | Promise<T>): Promise<T> {
  for (;;) {
    const value = await check();
    if (value) return value;
    await peer.call("sleep", 25);
  }
}
