import assert from "node:assert/strict";
import { test } from "node:test";
import { Transfers } from "../../src/files/transfers.ts";
import type { Vault } from "../../src/files/vault.ts";
import type { Io } from "../../src/shell.ts";

test("a download leaves a node that hangs early, and gives the next one the full time", async (t) => {
  t.mock.timers.enable({ apis: ["setTimeout"] });
  const requests: { url: string; signal: AbortSignal }[] = [];
  const http: Io["http"] = ({ url }, signal) => {
    requests.push({ url, signal });
    return new Promise((_, reject) => signal.addEventListener("abort", () => reject(signal.reason)));
  };
  const transfers = new Transfers({ http } as Io, {} as Vault);
  const target = { origins: ["https://a.invalid", "https://b.invalid"], path: "/f", server: "", bearer: "" };
  for (const [origin, waitMs] of [
    ["https://a.invalid", 5_000],
    ["https://b.invalid", 30_000],
  ] as const) {
    const download = transfers.download(target, { headers: {} }, { silenceMs: 15_000 });
    await new Promise(setImmediate);
    const { url, signal } = requests.at(-1)!;
    t.mock.timers.tick(waitMs - 1);
    assert.deepEqual([url, signal.aborted], [`${origin}/f`, false]);
    t.mock.timers.tick(1);
    assert.ok(signal.aborted);
    await assert.rejects(download, { kind: "offline" });
  }
});
