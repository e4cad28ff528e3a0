// Compiles tests and runs them with Node's test runner, because Node 20 cannot run TypeScript.
//
//   node test/run.mjs node|browser [WORD...]   WORD selects the files whose paths contain it

import { spawnSync } from "node:child_process";
import { existsSync, mkdirSync, mkdtempSync, readdirSync, rmSync } from "node:fs";
import { basename, join } from "node:path";
import { fileURLToPath } from "node:url";
import { build } from "esbuild";

process.chdir(fileURLToPath(new URL("..", import.meta.url)));
const [kind, ...words] = process.argv.slice(2);
const directories = { node: ["test/node"], browser: ["test/browser", "app/test"] }[kind] ?? [];
const files = directories
  .filter(existsSync)
  .flatMap((directory) => readdirSync(directory).map((name) => join(directory, name)))
  .filter((file) => file.endsWith(".test.ts") && (words.length === 0 || words.some((word) => file.includes(word))));
if (files.length === 0) {
  console.error("no test matches; use: node test/run.mjs node|browser [WORD...]");
  process.exit(2);
}

mkdirSync(".cache", { recursive: true });
const outdir = mkdtempSync(".cache/tests-");
const entryPoints = files.map((file) => ({ in: file, out: `${file.split("/")[0]}-${basename(file, ".ts")}` }));
// Without a tsconfig, "rove-client" is the built package and not its sources.
const options = { bundle: true, packages: "external", platform: "node", format: "esm", tsconfigRaw: {} };
await build({ ...options, entryPoints, outdir, sourcemap: "inline" });

// One file at a time: each starts servers or browsers.
const flags = ["--enable-source-maps", "--test", "--test-concurrency=1", "--test-reporter=spec"];
if (process.env.TEST_NAME) flags.push(`--test-name-pattern=${process.env.TEST_NAME}`);
const compiled = entryPoints.map(({ out }) => join(outdir, `${out}.js`));
const { status } = spawnSync(process.execPath, [...flags, ...compiled], { stdio: "inherit" });
rmSync(outdir, { recursive: true });
process.exit(status ?? 1);
