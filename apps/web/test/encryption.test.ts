// Two users turn on end-to-end encryption, chat, link a device, and compare safety numbers.

import assert from "node:assert/strict";
import { existsSync, readFileSync } from "node:fs";
import { join } from "node:path";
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
import { hand } from "./desk.ts";
import { inspect } from "./looks.ts";
import { steps } from "./steps.ts";
import { Tab, env } from "./tab.ts";

const GROUP = "Surprise party";
const DIRECT = ["hello", "the cake is in the shed", "I will fetch it"];
const LOCK = "End-to-end encrypted";

interface World {
  step: ReturnType<typeof steps>;
  alice: Tab;
  bob: Tab;
  /** The second device of Alice. */
  phone: Tab;
  /** Waits until Alice has saved this file, and it contains the text. */
  saved: (name: string, text: string) => Promise<unknown>;
}

/** Runs in the page. Returns whether it has fetched the wasm with encryption, and has cached it. */
async function moduleState(): Promise<{ isFetched: boolean; isKept: boolean }> {
  const names = (await caches.keys()).filter((name) => name !== "shell-old");
  const kept = await Promise.all(names.map(async (name) => (await caches.open(name)).keys()));
  const isModule = (url: string) => /rove-encryption-\w+\.wasm/.test(url);
  return {
    isFetched: performance.getEntriesByType("resource").some(({ name }) => isModule(name)),
    isKept: kept.flat().some(({ url }) => isModule(url)),
  };
}

const isControlled = (tab: Tab) =>
  tab.until("the service worker", () => tab.page.evaluate(() => !!navigator.serviceWorker.controller));

const textOf = async (tab: Tab, selector: string) => (await tab.element(selector)).evaluate((it) => it.textContent!);

async function turnOn(tab: Tab): Promise<void> {
  await tab.click("Settings", "Turn on encryption");
  await tab.press("dialog button", "Turn on");
  await tab.sees("Create a history code", "h2");
  await tab.click("Cancel");
  await tab.element("[data-status=on]");
}

async function pick(tab: Tab, handle: string): Promise<void> {
  await tab.fill({ "Find people": handle });
  await tab.press(".choices button", `@${handle}`);
}

async function chat({ step, alice, bob, saved }: World): Promise<void> {
  await step("without encryption, nothing loads its wasm", async () => {
    await alice.click("New chat");
    await pick(alice, "bob");
    await alice.send(DIRECT[0]!);
    await bob.enter("alice");
    await bob.shows(DIRECT.slice(0, 1));
    await alice.click("Conversation options", "Encrypt this conversation");
    await alice.sees("Encryption is off", "p");
    await alice.click("Close", "Settings");
    await alice.element("[data-status=off]");
    await isControlled(alice);
    assert.deepEqual(await alice.page.evaluate(moduleState), { isFetched: false, isKept: false });
  });

  await step("a direct chat is encrypted when both have keys", async () => {
    await turnOn(alice);
    assert.deepEqual(await alice.page.evaluate(moduleState), { isFetched: true, isKept: true });
    await alice.enter("bob");
    await alice.click("Conversation options", "Encrypt this conversation", "Encrypt");
    await alice.sees("bob has no device with encryption", ".error");
    await turnOn(bob);
    await alice.submit("Encrypt");
    await alice.sees(LOCK, ".identity [role=img]");
    await alice.send(DIRECT[1]!);
    await bob.sees(DIRECT[1]!, ".last-message");
    await bob.sees(LOCK, ".row [role=img]");
    await bob.enter("alice");
    await bob.sees("alice turned on end-to-end encryption", ".event");
    await bob.send(DIRECT[2]!);
    await alice.shows(DIRECT);
  });

  await step("an encrypted group names who lacks keys, and carries a file", async () => {
    await bob.click("New chat", "New group", LOCK);
    await bob.misses("New members see", "select");
    await pick(bob, "alice");
    await pick(bob, "carol");
    await bob.fill({ "Group name": GROUP });
    await bob.click("Create group");
    await bob.sees("carol has no device with encryption", ".error");
    await bob.press(".chip", "carol");
    await bob.submit("Create group");
    await bob.sees(GROUP, ".identity");
    await bob.click("Details");
    await bob.press(".panel button", "@alice");
    await bob.click("Safety number");
    await bob.element(".digits");
    await bob.click("Close", "Close panel");
    await hand(bob, "textarea", "paste", [{ name: "guests.txt", type: "text/plain", content: "Dora and Emil" }]);
    await bob.element(".tray");
    await bob.send("the guests", "Caption");
    await alice.enter(GROUP);
    await alice.shows(["the guests"]);
    await alice.click("Save guests.txt");
    await saved("guests.txt", "Dora and Emil");
  });

  await step("the messages stay after a reload, and are found, reported and exported", async () => {
    await alice.page.reload();
    await alice.shows(["the guests"]);
    await alice.connected();
    await alice.act("the guests", "Report");
    await alice.sees("sends the reported texts", "p");
    await alice.submit("Report");
    await alice.fill({ Search: "cake" });
    await alice.sees(DIRECT[1]!, ".found");
    await alice.fill({ Search: "" });
    await alice.click("Settings", "Export my data");
    await saved("rove-alice.jsonl", DIRECT[2]!);
  });

  await step("the server gets the words of a search and a plain copy only on request", async () => {
    await alice.fill({ Search: "carol" });
    await alice.sees("The server has not seen these words", "p");
    await alice.click("Search the server for people and messages");
    await alice.sees("@carol", ".line");
    await alice.fill({ Search: "cake" });
    await alice.sees("The server has not seen these words", "p");
    await alice.fill({ Search: "" });
    await alice.enter(GROUP);
    assert.deepEqual(await (await alice.element("textarea")).evaluate((it) => [it.spellcheck, it.translate]), [
      false,
      false,
    ]);
    await alice.act("the guests", "Forward");
    await alice.click("Save in Notes");
    await alice.sees("Notes is not encrypted", "p");
    await alice.click("Cancel", "Settings");
  });
}

async function link({ step, alice, bob, phone }: World): Promise<void> {
  await step("a new device explains what it lacks, and a code brings the history", async () => {
    await phone.logIn("alice");
    await phone.sees("bob: Encrypted message", ".last-message");
    await phone.enter("bob");
    await phone.sees("this device lacks the keys", ".standing");
    await phone.misses("", "textarea");
    await phone.click("Enter a code");
    await phone.fill({ Code: "1234" });
    await phone.click("Link this device");
    await phone.sees("The code is mistyped", ".error");
    await phone.fill({ Code: "7KQ2-X9MD-4RTP-0HWV" });
    await phone.click("Link this device");
    await phone.sees("This looks like a password reset code", ".error");

    await alice.click("Link a new device");
    await phone.submit("Link this device", { Code: ` ${(await textOf(alice, ".secret")).toLowerCase()} ` });
    await alice.sees("The new device is linked", "p");
    await alice.click("Done");
    await phone.shows(DIRECT);
    await phone.send("from the phone");
    await bob.enter("alice");
    await bob.shows([...DIRECT, "from the phone"]);
  });

  await step("removing a device offers a new history code, which restores the history", async () => {
    await alice.click("Log out");
    await alice.sees("Your keys and your encrypted messages are lost for good", ".error");
    await alice.click("Cancel", "Create a history code", "Create code");
    const old = await textOf(alice, ".secret");
    // The list of devices is from before the login of the phone.
    await alice.click("Close", "Close settings", "Settings");
    await alice.sees("The code restores your encrypted messages", ".hint");
    await alice.sees("Has encryption keys", ".device small");
    await alice.click("Remove Chrome", "Log out device", "Create code");
    const code = await textOf(alice, ".secret");
    await alice.click("Close");

    await phone.sees("This device was logged out");
    await phone.logIn("bob");
    await phone.sees("To keep them, log in to that account", ".error");
    await phone.click("Cancel");
    await phone.logIn("alice");
    await phone.enter("bob");
    await phone.shows([...DIRECT, "from the phone"]);

    await alice.click("Close settings", "Settings", "Remove Chrome", "Log out device");
    await alice.sees("Create code", "button");
    await alice.click("Cancel");
    await phone.click("Delete them from this browser");
    await phone.submit("Delete");
    await phone.logIn("alice");
    await phone.enter("bob");
    await phone.click("Enter a code");
    await phone.fill({ Code: old });
    await phone.click("Link this device");
    await phone.sees("The code is wrong", ".error");
    await phone.submit("Link this device", { Code: code });
    await phone.shows([...DIRECT, "from the phone"]);
    await alice.click("Remove the history code");
    await alice.submit("Remove");
    await alice.sees("Create a history code", "button");
  });
}

async function verify({ step, alice, bob }: World): Promise<void> {
  let before = "";
  await step("both see the same safety number", async () => {
    await alice.enter("bob");
    for (const tab of [alice, bob]) await tab.click("Conversation options", "Safety number");
    before = await textOf(alice, ".digits");
    assert.match(before, /^\d{60}$/);
    assert.equal(await textOf(bob, ".digits"), before);
    await alice.click("Mark as verified");
    await alice.sees("Remove verification", "button");
    for (const tab of [alice, bob]) await tab.click("Close");
  });

  await step("after his reset, her message waits until she accepts the new number", async () => {
    await bob.click("Settings", "Create a history code", "Create code");
    await bob.element(".secret");
    await bob.click("Close");
    await bob.sees("Remove the history code", "button");
    await bob.click("Reset keys");
    await bob.element("form");
    await bob.click("Reset keys");
    await bob.sees("Confirm that you understand", ".error");
    await bob.click("I understand");
    await bob.click("Reset keys");
    await bob.fill({ Password: "a guess" });
    await bob.click("Reset keys");
    await bob.sees("The password is wrong", ".error");
    await bob.fill({ Password: PASSWORD });
    await bob.click("Reset keys");
    await bob.sees("Your history code was made for your old keys", "p");
    await bob.click("Cancel");
    await alice.send("is it still you?");
    await alice.sees("Your safety number with @bob has changed", ".banner");
    await alice.sees("is it still you?", "[data-delivery]:not([data-delivery=posted])");
    await inspect(alice, "encryption-changed");
    await alice.press(".banner button", "Verify");
    assert.notEqual(await textOf(alice, ".digits"), before);
    await alice.click("Close", "Accept");
    await alice.submit("Accept");
    await alice.misses("safety number", ".banner");
    await bob.sees("is it still you?", ".last-message");
  });
}

test("chromium: two users chat with end-to-end encryption", { skip: !BROWSERS.includes("chromium") }, async (t) => {
  const step = steps(t);
  const downloads = temporaryDirectory();
  const starting = startCluster(t, { nodes: 1, env });
  const [server, browser] = await Promise.all([starting.then(([it]) => it!), launch(t, "chromium", { downloads })]);
  const open = async (path = "") => Tab.open(await browser.createBrowserContext(), server.url + path);
  const [alice, bob, phone] = await Promise.all([Tab.open(browser, server.url), open(), open()]);
  const carol = await Client.signUp(server.address, "carol", PASSWORD);
  t.after(() => carol.close());
  await Promise.all([alice.signUp("alice"), bob.signUp("bob")]);
  const saved = (name: string, text: string) => {
    const file = join(downloads, name);
    return until(`the download ${name}`, () => existsSync(file) && readFileSync(file, "utf8").includes(text));
  };

  const world = { step, alice, bob, phone, saved };
  await chat(world);
  await link(world);
  await verify(world);

  await step("a device says that another one has reset the keys", async () => {
    const other = await Client.logIn(server.address, "bob", PASSWORD);
    t.after(() => other.close());
    await other.resetEncryptionWithPassword(PASSWORD);
    await bob.page.reload();
    await bob.sees("were reset on another device", "[role=alert]");
    await inspect(bob, "encryption-warning");
  });

  await step("a new version keeps the wasm at once if an older one has needed it", async () => {
    const { page } = await open("/healthz");
    await page.evaluate(async () => {
      await (await caches.open("shell-old")).put("/assets/rove-encryption-0123456789.wasm", new Response());
    });
    await page.goto(server.url);
    await until("the kept wasm", async () => (await page.evaluate(moduleState)).isKept);
    assert.deepEqual([alice.problems, bob.problems, phone.problems], [[], [], []]);
  });
});
