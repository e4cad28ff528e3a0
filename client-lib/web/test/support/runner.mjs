// Compiles tests and runs them with Node's test runner, because Node 20 cannot run TypeScript.

import { spawnSync } from "node:child_process";
import { existsSync, mkdirSync, mkdtempSync, readdirSync, rmSync } from "node:fs";
import { join } from "node:path";
import { build } from "esbuild";

/**
 * Runs the tests in a directory whose paths contain one of the words, and returns the exit code.
 * The variable TEST_SKIP names files to leave out, with spaces between them.
 * @param {string} directory
 * @param {string[]} words
 */
export async function runTests(directory, words) {
  const skipped = process.env.TEST_SKIP?.split(" ") ?? [];
  const entryPoints = (existsSync(directory) ? readdirSync(directory) : [])
    .filter((name) => !skipped.includes(name))
    .map((name) => join(directory, name))
    .filter((file) => file.endsWith(".test.ts") && (words.length === 0 || words.some((word) => file.includes(word))));
  if (entryPoints.length === 0) {
    console.error(`no test file in ${directory} matches; give a part of a file's name`);
    return 2;
  }

  mkdirSync(".cache", { recursive: true });
  const outdir = mkdtempSync(".cache/tests-");
  // Without a tsconfig, "rove-client" is the built package and not its sources.
  const options = { bundle: true, packages: "external", platform: "node", format: "esm", tsconfigRaw: {} };
  await build({ ...options, entryPoints, outdir, outExtension: { ".js": ".mjs" }, sourcemap: "inline" });

  // A file with a browser and servers keeps 1.3 cores busy.
  const flags = ["--enable-source-maps", "--test", "--test-concurrency=2", "--test-reporter=spec"];
  if (process.env.TEST_NAME) flags.push(`--test-name-pattern=${process.env.TEST_NAME}`);
  const compiled = readdirSync(outdir).map((name) => join(outdir, name));
  const { status } = spawnSync(process.execPath, [...flags, ...compiled], { stdio: "inherit" });
  rmSync(outdir, { recursive: true });
  return status ?? 1;
}
