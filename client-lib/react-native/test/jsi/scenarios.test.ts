// Runs the scenarios of the library for Node, unchanged, through JSI and the native library.

import assert from "node:assert/strict";
import { test } from "node:test";
import { Backend } from "../../../web/test/support/backend.ts";
import { TIMEOUT_MS, type Scope, temporaryDirectory } from "../../../web/test/support/basics.ts";
import { type Server, startCluster, startServer } from "../../../web/test/support/servers.ts";
import { Terminal } from "../../../web/test/support/terminal.ts";
import { App, bundle } from "../support/app.ts";
import type { Functions } from "../support/peer.ts";

/** The files, and those of their tests that cannot apply. */
const SCENARIOS: Record<string, string[]> = {
  calls: [],
  // It demands a WebSocket.
  chat: ["two clients and the terminal chat in a group"],
  data: [],
  // Both depend on the wasm without encryption.
  encryption: [
    "only a call that needs keys loads the larger wasm, and nothing else notices",
    "a new device reads nothing until a code gives it the keys and the history",
  ],
  // It has two users at once in one store. phone.test.ts has the switch of users.
  users: ["users share a place, and open their stores without a server"],
};

const REPLACEMENTS = {
  "^node:assert/strict": "assert.ts",
  "^node:(test|path|fs)": "node.ts",
  "^rove-client": "rove-client.ts",
  "/support/(index|backend).ts": "support.ts",
};

/** Returns the functions behind test/app/support.ts. */
function helpers(scope: Scope): Functions {
  const objects: object[] = [];
  const server = ({ remote }: { remote: number }) => objects[remote] as Server;
  const creators: Record<string, (...args: never[]) => Promise<object>> = {
    startServer: (_scope, options) => startServer(scope, options),
    startCluster: (_scope, options) => startCluster(scope, options),
    terminal: (on, handle) => Terminal.signUp(server(on), handle),
    backend: (on) => Backend.create(server(on)),
  };
  function describe(object: object): object {
    if (Array.isArray(object)) return object.map(describe);
    const { address, place, pin } = object as Server;
    return { remote: objects.push(object) - 1, address, place, pin };
  }
  return {
    create: async (name: string, args: never[]) => describe(await creators[name]!(...args)),
    method: (remote: number, name: string, args: unknown[]) =>
      Reflect.get(objects[remote]!, name).apply(objects[remote], args),
  };
}

for (const [file, skipped] of Object.entries(SCENARIOS)) {
  test(`${file}.test.ts`, { timeout: 5 * TIMEOUT_MS }, async (t) => {
    const app = App.start(t, await bundle([`../web/test/node/${file}.test.ts`], REPLACEMENTS), undefined, helpers(t));
    await app.call("setRoot", temporaryDirectory());
    const all = (await app.call("testNames")) as string[];
    const names = all.filter((name) => !skipped.includes(name));
    assert.ok(names.length > 0);
    assert.equal(names.length + skipped.length, all.length);
    for (const name of names)
      await t.test(name, { timeout: 2 * TIMEOUT_MS }, () => app.call("runTest", name) as Promise<void>);
  });
}
