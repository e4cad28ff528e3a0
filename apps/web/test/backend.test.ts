// The page on the server of an app: its policy, its data, and a group that is deleted.

import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { appendFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { promisify } from "node:util";
import { Client } from "rove-client";
import { program } from "../../../client-lib/web/test/support/basics.ts";
import { BROWSERS, PASSWORD, launch, startCluster } from "../../../client-lib/web/test/support/index.ts";
import { steps } from "./steps.ts";
import { Tab, env } from "./tab.ts";

const SWITCHES = ["create_conversations", "edit_profile", "leave", "delete_account", "encryption"];

/** Returns all rows of the browser's store as text. */
async function stored(): Promise<string> {
  const result = <T>(request: IDBRequest<T>) =>
    new Promise<T>((done) => (request.onsuccess = () => done(request.result)));
  const rows: unknown[] = [];
  for (const { name } of await indexedDB.databases()) {
    const database = await result(indexedDB.open(name!));
    for (const table of database.objectStoreNames)
      rows.push(await result(database.transaction(table).objectStore(table).getAll()));
    database.close();
  }
  return JSON.stringify(rows, (_, it) =>
    it instanceof Uint8Array || it instanceof ArrayBuffer ? new TextDecoder().decode(it) : it,
  );
}

for (const name of BROWSERS.slice(0, 1)) {
  test(`${name}: the page follows the policy, and drops a deleted group`, async (t) => {
    const step = steps(t);
    const [[server], browser] = await Promise.all([startCluster(t, { nodes: 1, env }), launch(t, name)]);
    const config = join(server!.dir, "rove.toml");
    const dan = await Client.signUp(server!.address, "u0123456789abcdef", PASSWORD);
    t.after(() => dan.close());
    await dan.setName("Dan Driver");
    const alice = await Tab.open(browser, server!.url);
    await alice.signUp("alice");
    const ride = await dan.createGroup("Quayside ride", [(await dan.findAccounts(["alice"]))[0]!.id]);

    await step("a message with data shows its text, and a dialog names its author", async () => {
      await ride.send("At Quayside in 3 minutes", { dataType: "eta", data: { stop: "Quayside" } });
      await alice.enter("Quayside ride");
      await alice.shows(["At Quayside in 3 minutes"]);
      await alice.act("3 minutes", "Report");
      await alice.sees("Report Dan Driver");
      await alice.click("Cancel");
    });

    await step("forbidden actions disappear with the next connection", async () => {
      const look = async (check: "sees" | "misses") => {
        await alice.press(".me");
        await alice.sees("Log out", "button");
        for (const label of ["New chat", "Notes", "Change name", "Set status", "Delete account"])
          await alice[check](label, "button");
        await alice[check]("", ".key-status");
        await alice.enter("Quayside ride");
        await alice.press(".identity");
        await alice.sees("Dan Driver", ".details");
        await alice[check]("Leave group", "button");
      };
      await look("sees");
      await server!.kill();
      appendFileSync(config, `\n[policy]\n${SWITCHES.map((key) => `${key} = false\n`).join("")}`);
      await server!.start();
      await look("misses");
    });

    await step("a group that is deleted while it is open leaves the page and the store", async () => {
      await alice.fill({ Message: "A draft about Quayside" });
      assert.match(await alice.page.evaluate(stored), /Quayside/);
      await promisify(execFile)(program("rove-server"), [
        "admin",
        "group",
        "delete",
        ride.id,
        "--yes",
        "--config",
        config,
      ]);
      await alice.sees("This conversation is no longer available.", ".standing");
      await alice.misses("Quayside", ".workspace");
      await alice.misses("", ".details");
      await alice.press(".standing a");
      await alice.sees("No conversations yet");
      await alice.until("a store without the group", async () => !/Quayside/.test(await alice.page.evaluate(stored)));
    });
  });
}
