import assert from "node:assert/strict";
import { test } from "node:test";
import { knock } from "../../src/browser/knocks.ts";

test("a browser's knocks make few requests, and a late answer counts", async (t) => {
  const requests: ((response: Response) => void)[] = [];
  t.mock.method(globalThis, "fetch", () => new Promise((resolve) => requests.push(resolve)));
  const waits = Array.from({ length: 20 }, () => new AbortController());
  const knocks = waits.map(({ signal }, index) => knock("https://a.invalid", signal).then(() => index));
  assert.equal(requests.length, 6);
  void knock("https://b.invalid", new AbortController().signal);
  assert.equal(requests.length, 7);

  for (const wait of waits.slice(0, 8)) wait.abort();
  requests[0]!(new Response("Please log in"));
  requests[1]!(new Response("ok"));
  assert.equal(await Promise.any(knocks), 8);
  requests[7]!(new Response("ok"));
  assert.equal(await Promise.any(knocks.slice(9)), 19);
});
