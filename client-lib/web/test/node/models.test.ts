// The screen models without a framework, against a real server.

import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import * as fs from "node:fs";
import { resolve } from "node:path";
import { after, before, test } from "node:test";
import { pathToFileURL } from "node:url";
import { promisify } from "node:util";
import { Client, type Conversation } from "rove-client";
import { ComposerModel, type ComposerSetup, type ComposerState, TimelineModel } from "rove-client/models";
import type { TimelineState } from "rove-client/models";
import { textsUntil } from "../support/feeds.ts";
import { PASSWORD, startServer, until } from "../support/index.ts";

const cleanUps: (() => unknown)[] = [];
let alice: Client;
let bob: Client;

before(async () => {
  const server = await startServer({ after: (cleanUp) => cleanUps.unshift(cleanUp) });
  alice = await Client.signUp(server.address, "alice", PASSWORD);
  bob = await Client.signUp(server.address, "bob", PASSWORD);
  cleanUps.unshift(() => Promise.all([alice.close(), bob.close()]));
});
after(async () => {
  for (const cleanUp of cleanUps) await cleanUp();
});

/** Starts a composer of Alice in a new group. */
async function compose(setup?: ComposerSetup): Promise<{ chat: Conversation; composer: ComposerModel }> {
  const chat = await alice.createGroup("Crew", []);
  const composer = new ComposerModel({ client: alice, conversation: chat.id }, setup);
  cleanUps.unshift(composer.start());
  return { chat, composer };
}

function send({ actions }: ComposerModel, text: string, isPasted = false): void {
  actions.setText(text, { isPasted });
  actions.send();
}

test("the models load no code of a platform", () => {
  const bundled = fs.readFileSync("dist/models.js", "utf8").match(/(?<=^\/\/ )\S+\.[jt]s$/gm)!;
  assert.deepEqual(
    bundled.filter((path) => !path.startsWith("src/models/")),
    [],
  );
});

test("the example of the manual has the right types, and chats", async () => {
  // Within the package, its name means the built package.
  const folder = fs.mkdtempSync(".cache/example-");
  cleanUps.unshift(() => fs.rmSync(folder, { recursive: true }));
  const [, code] = /```ts\n(.*?)```/s.exec(fs.readFileSync("../../docs/sdk/models.md", "utf8"))!;
  fs.writeFileSync(`${folder}/example.ts`, code!);
  const flags = ["--ignoreConfig", "--strict", "--module", "nodenext", "--target", "es2022"];
  await promisify(execFile)(resolve("node_modules/.bin/tsc"), [...flags, `${folder}/example.ts`]);
  const { mountChat } = await import(pathToFileURL(`${folder}/example.js`).href);

  const shown: { timeline?: TimelineState; composer?: ComposerState } = {};
  const screen = mountChat(alice, await alice.createGroup("Notes", []), {
    showTimeline: (state: TimelineState) => (shown.timeline = state),
    showComposer: (state: ComposerState) => (shown.composer = state),
  });
  screen.composer.setText("Ahoy");
  assert.equal(shown.composer?.text, "Ahoy");
  screen.composer.send();
  await until("the message", () => shown.timeline?.items.some(({ text, position }) => text === "Ahoy" && position));
  screen.unmount();
});

test("a slow shorthand keeps the order, and a paste just before Enter keeps its marks", async () => {
  let resume = (): void => {};
  const loaded = new Promise<void>((resolve) => (resume = resolve));
  const occurIn = (text: string): boolean => text.includes(":boat:");
  const expand = async (text: string) => (occurIn(text) ? loaded.then(() => text.replace(":boat:", "⛵")) : text);
  const { chat, composer } = await compose({ shorthands: { occurIn, expand } });
  send(composer, "a :boat:");
  send(composer, "b :boat:", true);
  send(composer, "**c**", true);
  send(composer, "d", true);
  await chat.summary();
  resume();
  await composer.sent();
  const messages = (await chat.items()).filter(({ kind }) => kind === "message");
  assert.deepEqual(
    messages.map(({ text, isFormatted }) => `${text} ${isFormatted}`),
    ["a ⛵ true", "b :boat: false", "**c** false", "d true"],
  );
});

test("texts that fail return in their order, before the newer text", async () => {
  const { chat, composer } = await compose();
  const long = "x".repeat(17_000);
  for (const text of [`1${long}`, "fits", `2${long}`]) send(composer, text);
  composer.actions.setText("newer");
  await composer.sent();
  assert.equal(composer.store.get().text.replaceAll(long, ""), "1\n2\nnewer");
  assert.deepEqual(await textsUntil(chat, "fits"), ["fits"]);

  send(composer, `**${long}**`, true);
  await composer.sent();
  assert.equal(composer.store.get().isFormatted, false);
});

test("files wait for earlier files, unless the user stops them", async () => {
  const controllers: AbortController[] = [];
  const begun: string[] = [];
  const { composer } = await compose({
    prepare(files) {
      const { signal } = controllers[controllers.push(new AbortController()) - 1]!;
      const stopped = new Promise<never>((_, reject) => signal.addEventListener("abort", () => reject(signal.reason)));
      stopped.catch(() => {});
      return { files, signal, send: (_, { caption }) => (begun.push(caption!), stopped) };
    },
  });
  for (const caption of ["first", "second", "third"]) {
    composer.actions.attach([new Blob([caption])]);
    send(composer, caption);
  }
  await until("the first", () => begun.length > 0);
  controllers[2]!.abort();
  await until("the third returns", () => composer.store.get().text === "third");
  assert.deepEqual(begun, ["first", "third"]);
  assert.equal(composer.store.get().files.length, 1);
});

test("a sent caption leaves the stored draft at once only if the app keeps it", async () => {
  for (const keepsUnsaved of [false, true]) {
    const prepare: ComposerSetup["prepare"] = (files) => ({ files, send: () => new Promise(() => {}) });
    const { chat, composer } = await compose({ keepsUnsaved, prepare });
    composer.actions.attach([new Blob(["x"])]);
    send(composer, "caption");
    composer.actions.setText("next");
    await composer.draft.save();
    assert.equal((await chat.summary()).draft, keepsUnsaved ? "next" : "caption\nnext");
  }
});

test("a reply stays when its message is deleted, and an edit becomes the draft", async () => {
  let moves = 0;
  const { chat, composer } = await compose({ onEditMoved: () => moves++ });
  for (const text of ["answered", "edited"]) await (await chat.send(text)).posted();
  const posted = async (text: string) => (await chat.items()).find((item) => item.position && item.text === text);
  const answered = await until("the first message", () => posted("answered"));
  const edited = await until("the second message", () => posted("edited"));
  composer.actions.reply(answered);
  await chat.delete(answered.id);
  await until("the deleted quote", () => composer.store.get().subject?.kind === "deleted");
  composer.actions.edit(edited);
  composer.actions.setText("mine");
  await chat.delete(edited.id);
  await until("the end of the edit", () => composer.store.get().mode === "reply");
  assert.deepEqual([composer.store.get().text, moves], ["mine", 1]);
});

test("scrolling reads the messages on its way, up to one that must stay unread", async () => {
  const theirs = await bob.createGroup("Log", [alice.account]);
  const conversation = await until("the group", () => alice.conversation(theirs.id).catch(() => undefined));
  const positions: number[] = [];
  for (let line = 0; line < 9; line++) positions.push(await (await theirs.send(`line ${line}`)).posted());
  const timeline = new TimelineModel({ client: alice, conversation });
  cleanUps.unshift(timeline.start("unread"));
  await until("all lines", () => timeline.store.get().items.some(({ text }) => text === "line 8"));
  const only = (line: number) => ({ first: positions[line]!, last: positions[line]! });
  const hasUnread = (count: number) =>
    until(`${count} unread`, async () => (await conversation.summary()).unread === count);

  timeline.see(only(4));
  await until("the skipped lines", () => timeline.store.get().hasUnseen);
  await hasUnread(9);
  timeline.see(only(0));
  await hasUnread(8);
  timeline.see({ ...only(8), isScrolled: true, stopsAt: positions[6] });
  await hasUnread(3);
  timeline.see(only(8));
  await hasUnread(0);
  await until("nothing is skipped", () => !timeline.store.get().hasUnseen);
});
