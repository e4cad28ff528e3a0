// Finding people in a large group, their profiles, and the second tick.

import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { promisify } from "node:util";
import { Client } from "rove-client";
import { program } from "../../../client-lib/web/test/support/basics.ts";
import { BROWSERS, PASSWORD, launch, startCluster } from "../../../client-lib/web/test/support/index.ts";
import { inspect } from "./looks.ts";
import { steps } from "./steps.ts";
import { Tab, env } from "./tab.ts";

/** With the three others, more than the first page of members. */
const NICKS = [...Array.from({ length: 520 }, (_, index) => `user${index}`), "ubottu", "ikonia", "user7"];

for (const name of BROWSERS.slice(0, 1)) {
  test(`${name}: people are found, and messages are delivered`, async (t) => {
    const step = steps(t);
    const [[server], browser] = await Promise.all([startCluster(t, { nodes: 1, env }), launch(t, name)]);
    const ben = await Client.signUp(server!.address, "ben", PASSWORD);
    t.after(() => ben.close());
    await ben.setName("Ben Okafor");
    const alice = await Tab.open(browser, server!.url);
    await alice.signUp("alice");
    const look = (screen: string) => (name === "chromium" ? inspect(alice, screen) : undefined);
    const texts = (selector: string) => alice.page.$$eval(selector, (all) => all.map((it) => it.textContent));

    await step("the list has the author of an imported message before the group is opened", async () => {
      const log = join(server!.dir, "dock.log");
      writeFileSync(log, NICKS.map((nick) => `2024-05-31T10:00:00  <${nick}> can anyone help\n`).join(""));
      const options = ["--source", "irc", "--time-zone", "UTC", "--owner", "alice", "--member", "ben"];
      const config = ["--config", join(server!.dir, "rove.toml")];
      await promisify(execFile)(program("rove-server"), [
        "admin",
        "import",
        "irc",
        "#dock",
        log,
        ...options,
        ...config,
      ]);
      await alice.sees("user7: can anyone help", ".last-message");
    });

    await step("a fellow member is found by name, and an unknown name gets a hint", async () => {
      await alice.click("New chat");
      await alice.fill({ "Find people": "Nemo Nobody" });
      await alice.sees("Nobody else in your chats and groups has this name", "[role=status]");
      await alice.fill({ "Find people": "Ben Okafor" });
      await alice.sees("@ben", ".choices .line");
      await look("people-new-chat");
      await alice.click("Close");
      await alice.fill({ Search: "oka" });
      await alice.sees("@ben", ".list .line");
      await look("people-search");
      await alice.fill({ Search: "" });
    });

    await step("mentions find every member, recent authors first", async () => {
      await alice.enter("dock");
      await alice.sees("524 members", ".identity");
      await alice.fill({ Message: "@u" });
      await alice.sees("@ubottu", "[role=option]");
      assert.deepEqual((await texts("[role=option] small")).slice(0, 3), ["@user7", "@ubottu", "@user519"]);
      await alice.screenshot("people-mentions");
      await alice.fill({ Message: "@okaf" });
      await alice.sees("@ben", "[role=option]");
      await alice.page.keyboard.press("Tab");
      await alice.page.keyboard.type("are you there?\n");
      await alice.sees("@ben", "[data-delivery=posted] .mention");
    });

    await step("Tab waits for the member with the whole username", async () => {
      await alice.fill({ Message: "@user" });
      await alice.sees("@user519", "[role=option]");
      server!.signal("SIGSTOP");
      await alice.page.keyboard.type("5");
      await alice.page.keyboard.press("Tab");
      await alice.page.keyboard.type("hi");
      server!.signal("SIGCONT");
      await alice.until("the mention", () => alice.page.$eval("textarea", ({ value }) => value === "@user5 hi"));
      await alice.fill({ Message: "" });
    });

    await step("the member list has a search with pages", async () => {
      await alice.press(".identity");
      await alice.fill({ "Find a member": "user1" });
      const hasMatches = async (count: number) => {
        const found = await texts(".details li small");
        return found.length === count && found.every((handle) => handle.startsWith("@user1"));
      };
      await alice.until("the first page", () => hasMatches(30));
      await look("people-members");
      await alice.press(".details .line", "Show more");
      await alice.until("the second page", () => hasMatches(60));
      await alice.fill({ "Find a member": "nemo" });
      await alice.sees("No member has this name.", "[role=status]");
    });

    await step("a click on an author or a mention opens the profile", async () => {
      await alice.press(".author", "ikonia");
      await alice.sees("@ikonia", ".profile");
      await alice.click("Close");
      await ben.setStatus("at lunch");
      await alice.press(".mention", "@ben");
      await alice.sees("at lunch", ".profile");
      await look("people-profile");
      await alice.click("Message");
      await alice.sees("Ben Okafor", ".identity");
    });

    await step("the second tick comes although Ben has not opened the chat", async () => {
      await alice.send("Lunch?");
      await alice.sees("Delivered", "main .message [role=img]");
      await alice.screenshot("people-delivered");
      assert.deepEqual(alice.problems, []);
    });
  });
}
