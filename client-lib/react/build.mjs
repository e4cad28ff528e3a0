// Builds the package into dist/. It needs the declarations of `rove-client`, but not its wasm.

import { execFileSync } from "node:child_process";
import { copyFileSync, rmSync } from "node:fs";
import { fileURLToPath } from "node:url";
import { build } from "esbuild";

process.chdir(fileURLToPath(new URL(".", import.meta.url)));
rmSync("dist", { recursive: true, force: true });
await Promise.all([
  build({
    entryPoints: ["src/index.ts"],
    outfile: "dist/index.js",
    bundle: true,
    packages: "external",
    format: "esm",
    target: "es2022",
    // With this directive, a server component of Next.js can render the components.
    banner: { js: '"use client";' },
  }),
  build({ entryPoints: ["src/styles/index.css"], outfile: "dist/style.css", bundle: true }),
]);
for (const name of ["LICENSE-APACHE", "LICENSE-MIT"]) copyFileSync(`../../${name}`, `dist/${name}`);
execFileSync("node_modules/.bin/tsc", ["--project", "tsconfig.types.json"], { stdio: "inherit" });
