// Layouts, links, tab stops, sounds and aging labels. Only Chromium can imitate a time zone.

import assert from "node:assert/strict";
import { test } from "node:test";
import { Client } from "rove-client";
import { BROWSERS, PASSWORD, until } from "../../../client-lib/web/test/support/index.ts";
import { DAY_MS, HOUR_MS } from "../src/base/format.ts";
import { silence } from "./samples.ts";
import { GROUP, type World, start } from "./world.ts";

test("chromium: keys, links, sounds and labels that age", { skip: !BROWSERS.includes("chromium") }, async (t) => {
  const world = await start(t, "chromium");
  for (const part of [layouts, links, tabStops, sounds, unreadable, labels]) await part(world);
  assert.deepEqual(world.alice.problems, []);
});

async function layouts({ step, alice }: World): Promise<void> {
  await step("shortcuts work with a Russian layout", async () => {
    const session = await alice.page.createCDPSession();
    const withCtrl = (key: string, code: string) =>
      session.send("Input.dispatchKeyEvent", { type: "rawKeyDown", modifiers: 2, key, code });
    await alice.fill({ Message: "да" });
    await alice.page.$eval("textarea", (it) => it.select());
    await withCtrl("и", "KeyB");
    await alice.until("bold marks", () => alice.page.$eval("textarea", (it) => it.value === "**да**"));
    await alice.fill({ Message: "" });
    await withCtrl("л", "KeyK");
    await alice.element("input:focus", "Search");
    await withCtrl(".", "Slash");
    await alice.sees("Keyboard shortcuts", "h2");
    await alice.click("Close");
  });
}

async function links({ step, alice, group, arrived, browser }: World): Promise<void> {
  await step("links to this page stay in the tab, also the second time", async () => {
    const tabs = (await browser.pages()).length;
    const chat = alice.page.url();
    await group.send("the key");
    const { position } = await arrived("the key");
    await alice.click("Details", "Create a join link");
    await alice.choose("Valid for", `${HOUR_MS}`);
    await alice.submit("Create link");
    const join = await (await alice.element("input", "Join link")).evaluate((it) => (it as HTMLInputElement).value);
    await alice.click("Edit name and topic");
    await alice.submit("Save", { Topic: `Rules: ${chat}?thread=${position}` });
    await alice.press(".profile a");
    await alice.sees("the key", ".panel .text");
    await group.send(`${chat}?at=${position} ${join}`);
    for (let round = 0; round < 2; round++) {
      await alice.press(".text a", "?at=");
      await alice.sees("the key", "main .target:focus");
      await alice.press(".text a", "/j#");
      await alice.sees("You are a member", "p");
      await alice.click("Cancel");
    }
    assert.equal((await browser.pages()).length, tabs);
  });
}

async function tabStops({ step, alice, group }: World): Promise<void> {
  await step("the timeline is one stop, and Tab visits the chosen message", async () => {
    const { keyboard } = alice.page;
    async function tab(...stops: string[]) {
      for (const stop of stops) {
        await keyboard.press("Tab");
        await alice.element(`${stop}:focus`);
      }
    }
    for (const word of ["one", "two"]) await group.send(`@alice https://example.test/${word}`);
    await alice.sees("/two", ".text");
    await (await alice.element("button", "Conversation options")).focus();
    await tab(".scroller", ".composer button");
    await keyboard.down("Shift");
    await tab(".scroller");
    await keyboard.up("Shift");
    await keyboard.press("ArrowUp");
    await keyboard.press("ArrowUp");
    await tab(".mention", "a[href$=one]");
    await keyboard.down("Shift");
    await tab(".mention", ".message", "header button");
    await keyboard.up("Shift");
  });
}

async function sounds({ step, alice, group, arrived, look }: World): Promise<void> {
  const read = () => alice.page.$eval("audio", ({ paused, currentTime }) => ({ paused, currentTime }));
  const passes = (seconds: number) =>
    alice.until("the sound goes on", async () => (await read()).currentTime > seconds);

  await step("a voice message plays outside of its chat, and keeps its place", async () => {
    const voice = { durationMs: 300_000, waveform: Uint8Array.of(40, 200, 90, 160) };
    await group.sendFiles([{ data: silence(300), name: "story.ogg", voice }]);
    await alice.click("Play voice message");
    await passes(0);
    await alice.click("Notes");
    await alice.sees("bob", ".player bdi");
    await alice.fill({ "Position in": "150000" });
    await passes(150);
    await alice.click("Speed", "Pause voice message");
    await look("player");
    await alice.press(".player button", "Show");
    await alice.misses("", ".player");
    await alice.click("Notes", "Close the player");
    await alice.enter(GROUP);
    await alice.click("Play voice message");
    await alice.sees("Pause voice message", "button");
    assert.ok((await read()).currentTime > 150);
    assert.equal(await alice.page.$eval("audio", (it) => it.playbackRate), 1.5);
  });

  await step("a deleted voice message stops", async () => {
    await alice.click("Notes");
    await alice.element(".player");
    await group.delete((await arrived("story")).id);
    await alice.misses("", ".player");
    assert.deepEqual(await read(), { paused: true, currentTime: 0 });
    await alice.enter(GROUP);
  });
}

async function unreadable({ step, alice, bob, server }: World): Promise<void> {
  await step("a message newer than the archive has author, reason and remedy", async () => {
    const old = await Client.logIn(server.address, "alice", PASSWORD);
    async function makeArchive() {
      await Promise.all([old.enableEncryption(), bob.enableEncryption()]);
      const club = await bob.createEncryptedGroup("Club", [old.account]);
      await (await club.send("early")).posted();
      await until("the old device has the message", async () => (await old.search("early")).length > 0);
      return { club, code: await old.createRecoveryCode() };
    }
    const { club, code } = await makeArchive().finally(() => old.close());
    await (await club.send("late")).posted();
    await alice.enter("Club");
    await alice.sees("from bob. This device has no keys", ".event");
    await alice.click("Enter a code");
    await alice.submit("Link this device", { Code: code });
    await alice.shows(["early"]);
    await alice.sees("from bob, sent before this device had keys", ".event");
    await alice.screenshot("unreadable");
    await alice.click("Get older messages with a code");
    await alice.sees("Enter a code", "h2");
    await alice.click("Cancel");
    await alice.enter(GROUP);
  });
}

/** Runs in the page. Moves its clock as sleep does: no timer fires for the skipped time. */
function sleepThrough(skippedMs: number): void {
  const before = Date.now;
  Date.now = () => before() + skippedMs;
  window.Date = new Proxy(Date, { construct: (Base, [time = Date.now()]) => new Base(time) });
}

async function labels({ step, alice, arrived }: World): Promise<void> {
  await step("times follow the time zone, and labels age during sleep", async () => {
    const { timeMs } = await arrived("the key");
    // In this zone it is morning, so the day does not change by itself.
    const hours = ((new Date(timeMs).getUTCHours() + 6) % 24) - 12;
    for (const timeZone of ["Asia/Kathmandu", `Etc/GMT${hours < 0 ? "" : "+"}${hours}`]) {
      await alice.page.emulateTimezone(timeZone);
      const time = await alice.page.evaluate(
        (ms) => new Date(ms).toLocaleTimeString([], { timeStyle: "short" }),
        timeMs,
      );
      await alice.sees(time, ".facts time");
    }
    await alice.press(".row", GROUP, "right");
    await alice.click("Mute");
    await alice.choose("For", `${HOUR_MS}`);
    await alice.submit("Mute");
    await alice.click("Details");
    await alice.sees("Muted", ".row .icon");
    await alice.sees("Notify me (until", "label");
    await alice.sees("valid until", ".hint");

    await alice.page.evaluate(sleepThrough, 2 * HOUR_MS);
    await alice.sees("expired on", ".hint");
    await alice.misses("Muted", ".row .icon");
    await alice.misses("Notify me (until", "label");
    await alice.sees("Today", ".divider");

    await alice.page.evaluate(sleepThrough, DAY_MS);
    for (const place of [".divider", ".row time"]) await alice.sees("Yesterday", place);
  });
}
