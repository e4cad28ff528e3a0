// Unsent files in a private window of WebKit, which refuses Blobs in IndexedDB.

import assert from "node:assert/strict";
import { test } from "node:test";
import { build } from "esbuild";
import type { IndexedStore } from "../../../../client-lib/web/src/browser/store.ts";
import type { StoreVault } from "../../../../client-lib/web/src/files/vault.ts";
import { startServer } from "../../../../client-lib/web/test/support/index.ts";
import { env } from "../tab.ts";
import { WebKit } from "./driver.ts";

interface Sdk {
  IndexedStore: typeof IndexedStore;
  StoreVault: typeof StoreVault;
}

const EXPOSE_SDK = `
  import { IndexedStore } from "./browser/store.ts";
  import { StoreVault } from "./files/vault.ts";
  globalThis.sdk = { IndexedStore, StoreVault };`;

/** Runs in the page. Stores each text as the first file of a new vault, and reads it again. */
async function storeAndRead(texts: string[]): Promise<(string | undefined)[]> {
  const { sdk } = globalThis as unknown as { sdk: Sdk };
  const store = await sdk.IndexedStore.open("vault");
  const read = [];
  for (const text of texts) {
    const vault = new sdk.StoreVault(store);
    const file = await vault.create();
    await file.append(new TextEncoder().encode(text));
    await file.finish(text);
    read.push(await (await vault.read(text, 0, text.length))?.text());
  }
  return read;
}

test("webkit: the first file of a private window is stored whole", async (t) => {
  const [server, page] = await Promise.all([startServer(t, { env }), WebKit.launch(t)]);
  const stdin = { contents: EXPOSE_SDK, resolveDir: "../../client-lib/web/src" };
  const { outputFiles } = await build({ stdin, bundle: true, write: false });
  await page.goto(server.url);
  await page.run(outputFiles[0]!.text);
  const texts = Array.from({ length: 50 }, (_, index) => `file ${100 + index}`);
  assert.deepEqual(await page.evaluate(storeAndRead, texts), texts);
});
