import { test } from "node:test";
import { FIXTURES, check, inNode, recorded, startOn } from "../fixtures/opened.ts";
import { TIMEOUT_MS } from "../support/basics.ts";

for (const fixture of FIXTURES) {
  test(`the store of ${fixture} opens whole, and its device goes on`, { timeout: 2 * TIMEOUT_MS }, async (t) => {
    await check(t, await startOn(t, fixture), inNode(fixture), recorded(fixture, "node"));
  });
}
