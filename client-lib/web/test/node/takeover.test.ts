// Replaces the engine under a tab at exact moments, which a test with real tabs cannot choose.

import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { type TestContext, test } from "node:test";
import { Caller } from "../../src/caller.ts";
import { Conversation } from "../../src/conversation.ts";
import type { Store, StoreChange } from "../../src/engine.ts";
import type { Failure } from "../../src/error.ts";
import { StoreVault } from "../../src/files/vault.ts";
import { MemoryStore } from "../../src/node/memory-store.ts";
import type { Args, Port } from "../../src/port.ts";
import { type Io, type Shell, startShell } from "../../src/shell.ts";

const module = new WebAssembly.Module(readFileSync("dist/rove.wasm"));
const SIGNED_IN = { account: 1, device: 2, device_secret: "A".repeat(43), access_token: "a", refresh_token: "r" };
const io: Io = {
  carriers: ["websocket"],
  dial: () => new Promise(() => {}),
  probe: () => Promise.reject(new Error("no network")),
  http: async () => ({ status: 200, headers: new Headers(), body: Buffer.from(JSON.stringify(SIGNED_IN)) }),
};

/** A port to engines without a network, which all use one store. */
class ChangingPort implements Port {
  /** The engine dies in its next write: before the store has the changes, or after. */
  dies: "before" | "after" | undefined;
  readonly #store = new MemoryStore();
  readonly #files = new MemoryStore();
  readonly #unanswered = new Set<(failure: Failure) => void>();
  #engine = this.#start();

  call(name: string, args: Args): Promise<unknown> {
    return new Promise((resolve, reject) => {
      this.#unanswered.add(reject);
      this.#engine.then((engine) => engine.call("tab", name, args)).then(resolve, reject);
    });
  }

  async close(): Promise<void> {
    await (await this.#engine).close();
  }

  #start(): Promise<Shell> {
    let isDead = false;
    const write: Store["write"] = async (changes) => {
      if (isDead) return;
      if (this.dies !== "before") await this.#store.write(changes);
      if (!this.dies) return;
      [isDead, this.dies] = [true, undefined];
      for (const reject of this.#unanswered) reject({ kind: "interrupted", message: "the engine has died" });
      // This only stops its timer: it neither writes nor answers any more.
      void this.close();
      this.#engine = this.#start();
    };
    const store = { write, scan: this.#store.scan.bind(this.#store), close: async () => {} };
    // Like the store of a tab that has lost the lead, the vault of a dead engine cannot write.
    const vault = new StoreVault({
      write: async (changes) => void (isDead || this.#files.apply(changes as StoreChange[])),
      scan: (scan) => this.#files.scan(scan),
    });
    const never = () => assert.fail("these tests need no encryption");
    return startShell(module, { store, vault, cache: new MemoryStore() }, io, {}, { load: never, restart: never });
  }
}

async function open(t: TestContext) {
  const port = new ChangingPort();
  await port.call("logIn", { server: "https://chat.example", handle: "alice", password: "correct horse" });
  const caller = new Caller(port, "2");
  t.after(() => caller.close());
  return { port, caller, conversation: new Conversation(caller, "07".repeat(16)) };
}

for (const moment of ["before", "after"] as const) {
  test(`sends are queued once and in order if the engine dies ${moment} a write`, async (t) => {
    const { port, conversation } = await open(t);
    const timeline = conversation.timeline()[Symbol.asyncIterator]();
    const first = await conversation.send("one");
    await timeline.next();

    port.dies = moment;
    const posts = await Promise.all(["two", "three"].map((text) => conversation.send(text)));
    const { value: items } = await timeline.next();
    assert.deepEqual(
      items?.map(({ id, text }) => [id, text]),
      [first, ...posts].map(({ item }, index) => [item, ["one", "two", "three"][index]]),
    );
  });
}

for (const moment of ["before", "after"] as const) {
  test(`a file is queued once, and stays readable, if the engine dies ${moment} a write`, async (t) => {
    const { port, caller, conversation } = await open(t);
    let attempts = 0;
    const onProgress = () => void (port.dies = ++attempts === 1 ? moment : undefined);
    const post = await conversation.sendFiles([new Blob(["boat"])], { onProgress });
    const items = await conversation.items();
    assert.deepEqual([attempts, items.map(({ id }) => id)], [moment === "before" ? 2 : 1, [post.item]]);
    const id = items[0]!.files[0]!.id;
    assert.equal(Buffer.from(await caller.call("readFile", { id, start: 0, end: 9 })).toString(), "boat");
  });
}

test("a tab cannot ask for a token or a key", async (t) => {
  const { caller } = await open(t);
  await assert.rejects(caller.call("shell.target", { path: "/" }), { kind: "invalidInput" });
});

test("a call that is not safe to repeat reports the interruption", async (t) => {
  const { port, caller, conversation } = await open(t);
  port.dies = "after";
  const call = caller.once("saveDraft", { conversation: conversation.id, text: "draft" });
  await assert.rejects(call, { kind: "interrupted" });
  assert.equal((await conversation.summary()).draft, "draft");
});

test("arguments without an encoding fail, and the engine continues", async (t) => {
  const { conversation } = await open(t);
  const cycle: Record<string, unknown> = {};
  cycle.thread = cycle;
  for (const options of [{ thread: -1 }, { thread: 0.5 }, { thread: 2 ** 53 }, cycle]) {
    await assert.rejects(conversation.send("text", options), { kind: "invalidInput" });
  }
  const text = "\ufeff🚢".repeat(2_000);
  await conversation.send(text);
  assert.equal((await conversation.items())[0]?.text, text);
});
