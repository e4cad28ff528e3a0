// The packed packages in projects outside of the checkout, without a call of `configure`.

import assert from "node:assert/strict";
import { execFile, spawn } from "node:child_process";
import { cpSync, existsSync, writeFileSync } from "node:fs";
import { join, resolve } from "node:path";
import { type TestContext, test } from "node:test";
import { promisify } from "node:util";
import { Backend } from "../../../web/test/support/backend.ts";
import { BROWSERS, TIMEOUT_MS, launch, reservePort, startServer } from "../../../web/test/support/index.ts";
import { temporaryDirectory, until } from "../../../web/test/support/index.ts";
import { HOST } from "../../../web/test/support/ports.ts";
import { inspect } from "../looks.ts";

const skip = !BROWSERS.includes("chromium");
const env = { ...process.env, NEXT_TELEMETRY_DISABLED: "1", npm_config_update_notifier: "false" };

/** A use and a misuse of the declarations. */
const TYPED = `import { Chat, RoveProvider, useTimeline } from "rove-react";
export const page = <RoveProvider server="" userId="" fetchToken={() => ""}><Chat /></RoveProvider>;
// @ts-expect-error
useTimeline(undefined).items[0].noSuchField;
`;

async function run(cwd: string, program: string, ...args: string[]): Promise<string> {
  const { stdout } = await promisify(execFile)(program, args, { cwd, env }).catch((error: { stdout: string }) => {
    throw new Error(error.stdout, { cause: error });
  });
  return stdout.trim();
}

/** Copies a folder beside this file, and installs both packed packages and some others in it. */
async function createProject(name: string, packages: string[]): Promise<string> {
  const folder = temporaryDirectory();
  cpSync(join("test/release", name), folder, { recursive: true });
  writeFileSync(join(folder, "package.json"), '{ "private": true, "type": "module" }');
  const packed = (await run(folder, "npm", "pack", "--silent", resolve("../web"), resolve("."))).split("\n");
  await run(folder, "npm", "install", "--no-audit", "--no-fund", ...packed.map((file) => `./${file}`), ...packages);
  for (const file of ["README.md", "dist/LICENSE-APACHE", "dist/LICENSE-MIT"]) {
    assert.ok(existsSync(join(folder, "node_modules/rove-react", file)), file);
  }
  return folder;
}

/** Starts a web server of the project, and returns its URL. */
async function serve(t: TestContext, cwd: string, command: string): Promise<string> {
  const [program = "", ...args] = command.split(" ");
  const port = await reservePort();
  const path = join(cwd, "node_modules/.bin", program);
  const child = spawn(path, [...args, "--port", `${port}`], {
    cwd,
    env,
    detached: true,
    stdio: ["ignore", "ignore", 2],
  });
  t.after(() => process.kill(-child.pid!, "SIGKILL"));
  const url = `http://${HOST}:${port}/`;
  await until(command, () => {
    assert.equal(child.exitCode, null);
    return fetch(url).catch(() => undefined);
  });
  return url;
}

/** Chats on the page. A mismatch in hydration, a warning of React or a missing file fails it. */
async function chat(t: TestContext, site: string, name: string): Promise<void> {
  const [server, browser] = await Promise.all([startServer(t), launch(t, "chromium")]);
  const backend = await Backend.create(server);
  const page = await browser.newPage();
  const problems: string[] = [];
  page.setDefaultTimeout(TIMEOUT_MS);
  page.on("pageerror", (error) => problems.push(String(error)));
  page.on("console", (message) => message.type() === "error" && problems.push(message.text()));
  try {
    await page.goto(`${site}?${new URLSearchParams({ server: server.url, token: await backend.token("ria") })}`);
    await page.locator("textarea").click();
    await page.keyboard.type("Hello\n");
    await until("the message", async () =>
      JSON.stringify(await backend.call("GET conversations/order-1/messages")).includes("Hello"),
    );
    await backend.call("POST conversations/order-1/messages", { text: "Welcome" });
    await page.waitForSelector(".rove-text::-p-text(Welcome)");
    // Without the style sheet, the chat would not fill the window.
    assert.ok(await page.$eval(".rove-chat", (chat) => chat.clientHeight === innerHeight));
    await inspect(page, name);
  } finally {
    assert.deepEqual(problems, []);
  }
}

test("Vite, with React 18", { skip }, async (t) => {
  const folder = await createProject("vite", [
    "vite@8.4.6",
    "react@18.3.1",
    "react-dom@18.3.1",
    "@types/react@18.3.12",
  ]);
  await t.test("the declarations", async () => {
    writeFileSync(join(folder, "typed.tsx"), TYPED);
    await run(folder, resolve("node_modules/.bin/tsc"), "--noEmit", "--strict", "--jsx", "react-jsx", "typed.tsx");
  });
  await t.test("the development server", async (t) =>
    chat(t, await serve(t, folder, `vite --host ${HOST}`), "vite-dev"),
  );
  await t.test("the build", async (t) => {
    await run(folder, "node_modules/.bin/vite", "build");
    await chat(t, await serve(t, folder, `vite preview --host ${HOST}`), "vite");
  });
});

test("Next.js, with React 19", { skip }, async (t) => {
  const folder = await createProject("next", ["next@16.5.3", "react@19.3.1", "react-dom@19.3.1"]);
  // Only the development build of React reports a mismatch of attributes.
  await t.test("the development server", async (t) =>
    chat(t, await serve(t, folder, `next dev -H ${HOST}`), "next-dev"),
  );
  for (const bundler of ["turbopack", "webpack"]) {
    await t.test(`the build of ${bundler}`, async (t) => {
      await run(folder, "node_modules/.bin/next", "build", `--${bundler}`);
      const site = await serve(t, folder, `next start -H ${HOST}`);
      const html = await (await fetch(`${site}?server=http://localhost`)).text();
      assert.match(html, /class="rove rove-chat".*Loading…/);
      await chat(t, site, `next-${bundler}`);
    });
  }
});
