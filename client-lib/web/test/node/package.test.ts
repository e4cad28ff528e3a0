import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import * as fs from "node:fs";
import { join, resolve } from "node:path";
import { test } from "node:test";
import { promisify } from "node:util";
import { TIMEOUT_MS, Terminal, startServer, temporaryDirectory, until } from "../support/index.ts";

const run = promisify(execFile);

/** Returns the first block of JavaScript in a document. */
function exampleOf(path: string): string {
  return /```js\n(.*?)```/s.exec(fs.readFileSync(path, "utf8"))![1]!;
}

test("the packed package has types, and runs the guide's example", { timeout: 2 * TIMEOUT_MS }, async (t) => {
  const example = exampleOf("../../docs/sdk/javascript.md");
  assert.equal(exampleOf("README.md"), example);
  assert.equal(exampleOf("../../README.md"), example);

  // The only dependency is packed too, so that the test needs no registry.
  const cwd = temporaryDirectory();
  await run("npm", ["pack", "--ignore-scripts", resolve("."), resolve("node_modules/ws")], { cwd });
  const archives = fs.readdirSync(cwd).map((name) => `./${name}`);
  fs.writeFileSync(join(cwd, "package.json"), '{ "type": "module" }');
  await run("npm", ["install", "--offline", ...archives], { cwd });
  assert.ok(fs.existsSync(join(cwd, "node_modules/rove-client/README.md")));

  const server = await startServer(t);
  const bob = await Terminal.signUp(server, "bob");
  const code = example.replace("http://localhost:7683", server.url);
  fs.writeFileSync(join(cwd, "example.js"), code);
  // The process must end by itself when the client is closed.
  const running = run(process.execPath, ["example.js"], { cwd, timeout: TIMEOUT_MS });
  await until("the example's message", async () => (await bob.texts("alice").catch(() => [])).length > 0);
  await bob.send("alice", "Hello Alice!");
  assert.match((await running).stdout, /Bob says: Hello Alice!/);

  fs.writeFileSync(join(cwd, "example.ts"), `${code}\n// @ts-expect-error\nclient.createDirect(1);`);
  const flags = ["--strict", "--noEmit", "--module", "nodenext", "--target", "es2022"];
  await run(resolve("node_modules/.bin/tsc"), [...flags, "example.ts"], { cwd });
});

test("a package that is not built refuses to be packed", async () => {
  for (const folder of [".", "../react"]) {
    const cwd = temporaryDirectory();
    fs.copyFileSync(join(folder, "package.json"), join(cwd, "package.json"));
    await assert.rejects(run("npm", ["pack"], { cwd }), { stderr: /^The package is not built/m });
    assert.deepEqual(fs.readdirSync(cwd), ["package.json"]);
  }
});
