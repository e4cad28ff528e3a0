// A newcomer looks at a group, joins it, reads its history, and finds his threads on a new device.

import assert from "node:assert/strict";
import { test } from "node:test";
import { Client } from "rove-client";
import { BROWSERS, PASSWORD, launch, startServer, until } from "../../../client-lib/web/test/support/index.ts";
import { choose, pictures } from "./desk.ts";
import { inspect } from "./looks.ts";
import { fileOf, photo } from "./samples.ts";
import { steps } from "./steps.ts";
import { Tab, env } from "./tab.ts";

const GROUP = "Harbour choir";

for (const name of BROWSERS) {
  test(`${name}: a newcomer catches up in a group`, async (t) => {
    const step = steps(t);
    const [server, browser] = await Promise.all([startServer(t, { env }), launch(t, name)]);
    const look = async (tab: Tab, screen: string) => name === "chromium" && inspect(tab, screen);
    const alice = await Tab.open(browser, server.url);
    await alice.signUp("alice");
    let link = "";

    await step("she is asked what new members see, and her link has the origin of the page", async () => {
      await alice.click("New chat", "New group");
      await alice.choose("New members see", "joined");
      await alice.submit("Create group", { "Group name": GROUP });
      await alice.sees(GROUP, ".identity");
      await alice.send("The key is under the mat");
      await alice.act("under the mat", "Pin");
      await alice.click("Details");
      await alice.choose("New members see", "all");
      await alice.sees("what new members see", ".event");
      await alice.send("We meet on Mondays");
      await alice.act("on Mondays", "Pin");
      await choose(
        alice,
        [fileOf("choir.jpg", await photo(alice.page, 200))],
        "Change group picture",
        "Choose a picture",
      );
      await pictures(alice, ".details .profile");
      await alice.click("Create a join link");
      await alice.submit("Create link");
      link = await (await alice.element("input", "Join link")).evaluate((it) => (it as HTMLInputElement).value);
      assert.equal(new URL(link).origin, server.url);
      await (await alice.element("select", "New members see")).scrollIntoView();
      await alice.screenshot(`${name}-groups-details`);
    });

    const bob = await Client.signUp(server.address, "bob", PASSWORD);
    t.after(() => bob.close());
    const tab = await Tab.open(await browser.createBrowserContext(), link);

    await step("he sees the group before he joins, and then the shared messages and their pin", async () => {
      await tab.click("Log in");
      await tab.sees("Log in to Rove", "h1");
      await tab.logIn("bob");
      await tab.sees(GROUP, "h3");
      await tab.sees("1 member", ".invitation");
      await pictures(tab, ".invitation");
      await look(tab, "groups-join");
      await tab.submit("Join");
      await tab.shows(["We meet on Mondays"]);
      await tab.click("Pinned messages: 1");
      await tab.sees("We meet on Mondays", ".pin");
    });

    await step("a wrong link stays in its field, with the reason", async () => {
      const wrong = link.replace(/#./, link.includes("#0") ? "#1" : "#0");
      await tab.click("New chat", "Use a join link");
      await tab.fill({ "Join link": wrong });
      await tab.click("Continue");
      await tab.sees("is wrong, was revoked", ".error");
      await tab.fill({ "Join link": link });
      await tab.click("Continue");
      await tab.sees("You are a member.", "p");
      await tab.submit("Open group");
    });

    await step("a new device lists her thread with its unread replies, and opens it", async () => {
      const group = await bob.conversation((await bob.previewLink(link)).conversation);
      const root = await until("the root", async () => (await group.items()).find((it) => it.text.includes("Mondays")));
      for (const text of ["At what time?", "And where?"]) await group.send(text, { thread: root.position });
      assert.ok((await bob.sendQueued(20_000)).isEmpty);
      const phone = await Tab.open(await browser.createBrowserContext(), server.url);
      await phone.logIn("alice");
      await phone.connected();
      await phone.click("Threads");
      await phone.sees("You: We meet on Mondays", ".followed");
      await phone.sees("bob: And where?", ".followed");
      await phone.sees("2", ".followed .badge");
      await look(phone, "groups-threads");
      await phone.press(".followed a");
      await phone.sees("At what time?", ".panel .text");
      await phone.misses("", ".followed .badge");
      assert.deepEqual([alice.problems, tab.problems, phone.problems], [[], [], []]);
    });
  });
}
