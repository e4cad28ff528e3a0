import assert from "node:assert/strict";
import { test } from "node:test";
import { webSocket } from "../../src/browser/sockets.ts";
import { "Promise.withResolvers" as withResolvers } from "../../src/node/with-resolvers.ts";

test("a long outage creates sockets three attempts ahead, and leaks none", (t) => {
  t.mock.timers.enable({ apis: ["setTimeout"] });
  const waiting = new Set<number>();
  let created = 0;
  class Unanswered extends EventTarget {
    readonly readyState = 0;
    readonly number = ++created;
    constructor() {
      super();
      waiting.add(this.number);
    }
    close(): void {
      waiting.delete(this.number);
    }
  }
  Object.assign(globalThis, { WebSocket: Unanswered });
  Object.assign(Promise, { withResolvers });

  for (const expected of [[1], [2], [3], [4], [5, 6, 7, 8], [6, 7, 8, 9], [7, 8, 9, 10]]) {
    const attempt = new AbortController();
    webSocket("http://localhost", attempt.signal).catch(() => {});
    t.mock.timers.tick(4_000);
    assert.deepEqual([...waiting], expected);
    attempt.abort();
  }
  t.mock.timers.tick(1_000);
  assert.deepEqual([...waiting], []);
});
