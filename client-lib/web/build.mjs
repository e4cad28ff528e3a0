// Builds the package into dist/. Both wasm modules must exist: scripts/web.sh builds them.

import { execFileSync } from "node:child_process";
import { copyFileSync, existsSync, mkdirSync } from "node:fs";
import { resolve } from "node:path";
import { fileURLToPath } from "node:url";
import { build } from "esbuild";

process.chdir(fileURLToPath(new URL(".", import.meta.url)));
const target = process.env.CARGO_TARGET_DIR ?? "../../target";
const built = (profile) => resolve(target, "wasm32-unknown-unknown", profile, "rove_wasm.wasm");
const modules = {
  "rove.wasm": process.env.ROVE_WASM ?? built("web"),
  "rove-encryption.wasm": process.env.ROVE_ENCRYPTION_WASM ?? built("web-encryption"),
};
mkdirSync("dist", { recursive: true });
for (const [name, wasm] of Object.entries(modules)) {
  if (!existsSync(wasm)) {
    console.error(`${wasm} is missing; build it first with scripts/web.sh of the repository`);
    process.exit(1);
  }
  copyFileSync(wasm, `dist/${name}`);
}
for (const name of ["LICENSE-APACHE", "LICENSE-MIT"]) copyFileSync(`../../${name}`, `dist/${name}`);

const common = { bundle: true, format: "esm", target: "es2022" };
const banner = { js: "/*! Contains @moq/qmux and @moq/web-socket-stream (MIT OR Apache-2.0). */" };
const thumbhash = { js: "/*! Contains thumbhash (MIT, Copyright (c) 2023 Evan Wallace). */" };
await Promise.all([
  build({ ...common, entryPoints: ["src/index.ts"], outfile: "dist/browser.js", banner: thumbhash }),
  build({ ...common, entryPoints: ["src/models/index.ts"], outfile: "dist/models.js" }),
  build({ ...common, entryPoints: ["src/browser/service-worker.ts"], outfile: "dist/service-worker.js" }),
  build({ ...common, entryPoints: ["src/browser/worker.ts"], outfile: "dist/worker.js", banner, minify: true }),
  build({
    ...common,
    entryPoints: ["src/index.ts"],
    outfile: "dist/node.js",
    banner,
    platform: "node",
    external: ["ws"],
    inject: ["src/node/with-resolvers.ts"],
  }),
]);
execFileSync("node_modules/.bin/tsc", ["--project", "tsconfig.types.json"], { stdio: "inherit" });
