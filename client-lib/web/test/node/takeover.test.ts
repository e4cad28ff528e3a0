// Replaces the engine under a tab at exact moments, which a test with real tabs cannot choose.

import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { type TestContext, test } from "node:test";
import { Caller } from "../../src/caller.ts";
import { Conversation } from "../../src/conversation.ts";
import { Engine, type Host } from "../../src/engine.ts";
import type { Failure } from "../../src/error.ts";
import { MemoryStore } from "../../src/node/memory-store.ts";
import type { Args, Port } from "../../src/port.ts";

const module = new WebAssembly.Module(readFileSync("dist/rove.wasm"));
const SIGNED_IN = { account: 1, device: 2, device_secret: "A".repeat(43), access_token: "a", refresh_token: "r" };

/** A port to engines without a network, which all use one store. */
class ChangingPort implements Port {
  /** The engine dies in its next write: before the store has the changes, or after. */
  dies: "before" | "after" | undefined;
  readonly #store = new MemoryStore();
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

  #start(): Promise<Engine> {
    let isDead = false;
    const write: Host["store"]["write"] = async (changes) => {
      if (isDead) return;
      if (this.dies !== "before") await this.#store.write(changes);
      if (!this.dies) return;
      [isDead, this.dies] = [true, undefined];
      for (const reject of this.#unanswered) reject({ kind: "interrupted", message: "the engine has died" });
      // This only stops its timer: it neither writes nor answers any more.
      void this.close();
      this.#engine = this.#start();
    };
    const host: Host = {
      store: { write, scan: (scan) => this.#store.scan(scan) },
      network: () => {},
      files: () => {},
      http: async () => ({ status: 200, headers: new Headers(), body: Buffer.from(JSON.stringify(SIGNED_IN)) }),
    };
    return Engine.start(module, host, { carriers: ["websocket"] });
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
