// The server goes back to a copy of its disk. A browser and Node keep the encrypted messages.

import assert from "node:assert/strict";
import { cpSync, rmSync, statSync } from "node:fs";
import { test } from "node:test";
import { Client } from "rove-client";
import {
  BROWSERS,
  PASSWORD,
  launch,
  startCluster,
  temporaryDirectory,
  until,
} from "../../../client-lib/web/test/support/index.ts";
import { inspect } from "./looks.ts";
import { Tab, env } from "./tab.ts";

test(
  "chromium: a group that the server has lost stays readable",
  { skip: !BROWSERS.includes("chromium") },
  async (t) => {
    const starting = startCluster(t, { nodes: 1, env });
    const [server, browser] = await Promise.all([starting.then(([it]) => it!), launch(t, "chromium")]);
    const bob = await Client.signUp(server.address, "bob", PASSWORD);
    t.after(() => bob.close());
    const alice = await Tab.open(browser, server.url);
    await Promise.all([alice.signUp("alice"), bob.enableEncryption()]);
    await alice.click("Settings", "Turn on encryption");
    await alice.press("dialog button", "Turn on");
    await alice.sees("Create a history code", "h2");
    await alice.click("Cancel");
    await alice.element("[data-status=on]");
    async function restartAfterCopy(from: string, to: string) {
      await server.kill();
      rmSync(to, { recursive: true });
      cpSync(from, to, { recursive: true, filter: (path) => !statSync(path).isSocket() });
      await server.start();
      await alice.page.reload();
    }
    const copy = temporaryDirectory();
    await restartAfterCopy(server.dir, copy);
    const group = await bob.createEncryptedGroup("Club", [(await bob.findAccounts(["alice"]))[0]!.id]);
    await group.send("come at eight");
    await alice.enter("Club");
    await alice.shows(["come at eight"]);
    await until("Bob has read his message", async () => (await bob.search("eight")).length > 0);

    await restartAfterCopy(copy, server.dir);
    await alice.sees("The server has lost 1 message", ".banner");
    await until("the lost message in Node", async () => (await bob.search("eight"))[0]?.isLost);
    assert.equal((await group.lostMessages())[0]?.text, "come at eight");
    await alice.page.reload();
    // The reload may have cut off the write, and a search does not follow the second healing.
    await alice.sees("The server has lost 1 message", ".banner");
    await alice.page.goto(server.url);
    await alice.enter("Club");
    await alice.sees("The server has lost 1 message", ".banner");
    assert.equal((await (await bob.conversation(group.id)).lostMessages()).length, 1);
    await alice.fill({ Search: "eight" });
    await alice.press(".found", "Lost by the server");
    await alice.sees("come at eight", ".lost article");
    await inspect(alice, "encryption-lost");
    await alice.click("Delete all");
    await alice.submit("Delete");
    await alice.misses("The server has lost", ".banner");

    // The server fails between the question and the answer.
    await alice.click("Settings", "Create a history code", "Create code");
    await alice.element(".secret");
    await alice.click("Close", "Log out");
    await alice.sees("Your encrypted messages are saved", "p");
    await server.kill();
    await alice.press("dialog button", "Log out");
    await alice.sees("Your encrypted messages could not be saved", ".error");
  },
);
