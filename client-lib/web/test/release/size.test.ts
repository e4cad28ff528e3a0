import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import { brotliCompressSync, constants } from "node:zlib";

/** What encryption may add to the download of the wasm. docs/sdk/web.md has it too. */
const ENCRYPTION_BUDGET = 600_000;

/** A server compresses a little better, which takes ten times as long. */
function compressedSize(name: string): number {
  const params = { [constants.BROTLI_PARAM_QUALITY]: 9 };
  return brotliCompressSync(readFileSync(`dist/${name}`), { params }).length;
}

test("the wasm with encryption is within its budget", (t) => {
  const [small, large] = [compressedSize("rove.wasm"), compressedSize("rove-encryption.wasm")];
  t.diagnostic(`with Brotli: rove.wasm ${small} bytes, rove-encryption.wasm ${large} bytes`);
  assert.ok(large - small <= ENCRYPTION_BUDGET, `encryption adds ${large - small} bytes`);
});
