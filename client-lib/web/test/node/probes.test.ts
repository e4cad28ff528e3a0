import assert from "node:assert/strict";
import { test } from "node:test";
import { probe } from "../../src/browser/probes.ts";

test("a browser's probes make few requests, and a late answer counts", async (t) => {
  const requests: ((response: Response) => void)[] = [];
  t.mock.method(globalThis, "fetch", () => new Promise((resolve) => requests.push(resolve)));
  const waits = Array.from({ length: 20 }, () => new AbortController());
  const probes = waits.map(({ signal }, index) => probe("https://a.invalid", signal).then(() => index));
  assert.equal(requests.length, 6);
  void probe("https://b.invalid", new AbortController().signal);
  assert.equal(requests.length, 7);

  for (const wait of waits.slice(0, 8)) wait.abort();
  requests[0]!(new Response("Please log in"));
  requests[1]!(new Response("ok"));
  assert.equal(await Promise.any(probes), 8);
  requests[7]!(new Response("ok"));
  assert.equal(await Promise.any(probes.slice(9)), 19);
});
