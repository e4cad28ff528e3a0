// Builds the package into dist/. The wasm must exist: scripts/web.sh of the repository builds it.

import { execFileSync } from "node:child_process";
import { copyFileSync, existsSync, mkdirSync } from "node:fs";
import { resolve } from "node:path";
import { fileURLToPath } from "node:url";
import { build } from "esbuild";

process.chdir(fileURLToPath(new URL(".", import.meta.url)));
const target = process.env.CARGO_TARGET_DIR ?? "../../target";
const wasm = process.env.ROVE_WASM ?? resolve(target, "wasm32-unknown-unknown/web/rove_wasm.wasm");
if (!existsSync(wasm)) {
  console.error(`${wasm} is missing; build it first:`);
  console.error("  cargo build -p rove-wasm --target wasm32-unknown-unknown --profile web");
  process.exit(1);
}
mkdirSync("dist", { recursive: true });
copyFileSync(wasm, "dist/rove.wasm");
for (const name of ["LICENSE-APACHE", "LICENSE-MIT"]) copyFileSync(`../../${name}`, `dist/${name}`);

const common = { bundle: true, format: "esm", target: "es2022" };
const banner = { js: "/*! Contains @moq/qmux and @moq/web-socket-stream (MIT OR Apache-2.0). */" };
const thumbhash = { js: "/*! Contains thumbhash (MIT, Copyright (c) 2023 Evan Wallace). */" };
await Promise.all([
  build({ ...common, entryPoints: ["src/index.ts"], outfile: "dist/browser.js", banner: thumbhash }),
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
