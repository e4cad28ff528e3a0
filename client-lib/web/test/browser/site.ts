// Builds the page of the browser tests. The server serves it, so its content security policy
// applies.

import * as fs from "node:fs";
import { join } from "node:path";
import { build } from "esbuild";
import { temporaryDirectory } from "../support/index.ts";

const site = temporaryDirectory();
const options = { bundle: true, tsconfigRaw: {} };
await build({
  ...options,
  entryPoints: ["test/browser/page.ts"],
  outfile: join(site, "assets/page.js"),
  format: "esm",
});
await build({ ...options, entryPoints: ["test/browser/service-worker.ts"], outfile: join(site, "sw.js") });
await build({
  ...options,
  entryPoints: ["test/browser/cut-worker.ts"],
  outfile: join(site, "assets/cut-worker.js"),
  format: "esm",
});
for (const file of ["worker.js", "rove.wasm", "rove-encryption.wasm"]) {
  fs.copyFileSync(join("dist", file), join(site, "assets", file));
}
fs.writeFileSync(join(site, "index.html"), '<!doctype html><script type="module" src="/assets/page.js"></script>');

/** The variables for a server that serves the page. */
export const env = { ROVE_WEB_DIR: site };
