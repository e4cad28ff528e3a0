// Changes a file between two pieces of its encryption, and after its preparation.

import assert from "node:assert/strict";
import * as fs from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { Client } from "rove-client";
import { postedItem } from "../support/files.ts";
import { PASSWORD, startServer, temporaryDirectory, until } from "../support/index.ts";

/** Two pieces. */
const SIZE = 1_100_000;
const CHANGED = { kind: "invalidInput", message: /^the file pump.log has changed/ };

test("a file that changes is refused, and leaves nothing behind", async (t) => {
  const [server, store] = [await startServer(t), temporaryDirectory()];
  const client = await Client.signUp(server.address, "alice", PASSWORD, { store });
  t.after(() => client.close());
  const [chat, path] = [await client.notes(), join(temporaryDirectory(), "pump.log")];
  // With an equal time, Node sees only a change of the size.
  const write = (size: number, text: string) => (fs.writeFileSync(path, text.repeat(size)), fs.utimesSync(path, 1, 1));
  const open = async (size: number) => (write(size, "a"), { data: await fs.openAsBlob(path), name: "pump.log" });

  for (const size of [SIZE, 0, SIZE + 1]) {
    await assert.rejects(chat.sendFiles([await open(SIZE)], { onProgress: () => write(size, "b") }), CHANGED);
  }
  // The file has its first version again when the encryption ends.
  const onProgress = (done: number) => write(SIZE, done < SIZE ? "b" : "a");
  await assert.rejects(chat.sendFiles([await open(SIZE)], { onProgress }), CHANGED);
  const prepared = await client.prepare(await open(3));
  write(3, "b");
  await assert.rejects(chat.sendFiles([prepared]), CHANGED);
  const { data } = await open(3);
  fs.rmSync(path);
  await assert.rejects(client.setAvatar(data), { kind: "invalidInput" });
  await until("an empty vault", () => fs.readdirSync(join(store, "outgoing")).length === 0);

  await chat.sendFiles([await open(3)], { caption: "whole" });
  assert.equal(await (await client.download((await postedItem(chat, "whole")).files[0]!)).text(), "aaa");
});
