// Blocking and declining offer a report, and the page warns of lost evidence and undone blocks.

import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { renameSync, rmSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { Client } from "rove-client";
import { program } from "../../../client-lib/web/test/support/basics.ts";
import { BROWSERS, PASSWORD, launch, startCluster } from "../../../client-lib/web/test/support/index.ts";
import { reservePort } from "../../../client-lib/web/test/support/ports.ts";
import { Tab, env } from "./tab.ts";

test("chromium: a block and a refusal offer a report first", { skip: !BROWSERS.includes("chromium") }, async (t) => {
  const starting = startCluster(t, { nodes: 1, accounts: "", env });
  const [server, browser] = await Promise.all([starting.then(([it]) => it!), launch(t, "chromium")]);
  const operate = (line: string) =>
    execFileSync(program("rove-server"), line.split(" "), { cwd: server.dir, encoding: "utf8", stdio: "pipe" });
  const alice = await Tab.open(browser, server.url);
  await alice.signUp("alice");
  async function ask(handle: string, text: string) {
    const stranger = await Client.signUp(server.address, handle, PASSWORD);
    t.after(() => stranger.close());
    const direct = await stranger.createDirect("alice");
    await direct.send(text);
    return direct;
  }
  async function answer(handle: string, text: string, button: string, reason: string) {
    await alice.enter(handle);
    await alice.sees(text, ".text");
    await alice.click(button);
    await alice.choose("Report first", reason);
    await alice.submit(button);
    await alice.sees(button === "Block" ? "You have blocked this account" : "Welcome to Rove");
    assert.equal(operate("admin report list --config rove.toml").includes(text), !!reason);
  }
  const [mal] = await Promise.all([ask("mal", "zebra"), ask("eve", "okapi"), ask("ned", "tapir")]);
  await alice.click("Requests");
  await answer("eve", "okapi", "Decline", "spam");
  await answer("ned", "tapir", "Block", "");
  operate("backup init ../backups --config rove.toml");
  operate("backup run --config rove.toml");
  await answer("mal", "zebra", "Block", "harassment");

  await mal.edit((await mal.items(1))[0]!.id, "a kind word");
  await alice.misses("zebra", ".text");
  await alice.click("Details", "Report");
  await alice.sees("Some texts were deleted or changed", "p");
  await alice.click("Cancel");

  await server.kill();
  const places = `--host 127.0.0.1 --listen ${server.place} --cluster-listen 127.0.0.1:${await reservePort()}`;
  operate(`restore ../backups --key backup.key --journal none --dir ../new ${places}`);
  rmSync(server.dir, { recursive: true });
  renameSync(join(server.dir, "../new"), server.dir);
  await server.start();
  await alice.sees("(@mal) is no longer blocked", "strong");
  await alice.click("Block again");
  await alice.misses("is no longer blocked", "strong");
  await alice.sees("You have blocked this account");
});

test(
  "chromium: a block hides invitations, and a member's menu ends it",
  { skip: !BROWSERS.includes("chromium") },
  async (t) => {
    const starting = startCluster(t, { nodes: 1, accounts: "", env });
    const [server, browser] = await Promise.all([starting.then(([it]) => it!), launch(t, "chromium")]);
    const alice = await Tab.open(browser, server.url);
    await alice.signUp("alice");
    const mal = await Client.signUp(server.address, "mal", PASSWORD);
    t.after(() => mal.close());
    const invited = (await mal.findAccounts(["alice"])).map(({ id }) => id);
    const crew = await mal.createGroup("Crew", invited);
    await alice.click("Requests");
    await alice.enter("Crew");
    await alice.click("Accept", "Details");
    await alice.press(".panel button", "@mal");
    await alice.click("Block");
    await alice.submit("Block");
    await alice.sees("Blocked", ".panel .tag");

    await mal.createGroup("Threat", invited);
    await alice.press(".panel button", "@mal");
    await alice.click("Unblock");
    await alice.misses("Blocked", ".panel .tag");
    await crew.send("peace");
    await alice.sees("peace", ".text");
    await alice.misses("Requests", ".folder");
    await alice.misses("Declined", ".folder");
  },
);
