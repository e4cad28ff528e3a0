// The start of the story about files: Alice in a browser, Bob in Node, and their group.

import type { TestContext } from "node:test";
import { Client, type Conversation, type FileInfo, type TimelineItem } from "rove-client";
import {
  type BrowserName,
  PASSWORD,
  type Server,
  startCluster,
  until,
} from "../../../client-lib/web/test/support/index.ts";
import { type Desk, openDesk } from "./desk.ts";
import { inspect } from "./looks.ts";
import { steps } from "./steps.ts";
import { Tab, env } from "./tab.ts";

export interface World extends Desk {
  step: ReturnType<typeof steps>;
  server: Server;
  alice: Tab;
  bob: Client;
  group: Conversation;
  /** Waits for a message with this caption, or with a file whose name starts so. */
  arrived: (text: string) => Promise<TimelineItem>;
  bytesOf(file: FileInfo): Promise<Buffer>;
  look: (name: string) => Promise<void>;
}

export const GROUP = "Sailing weekend";

export async function start(t: TestContext, name: BrowserName): Promise<World> {
  const starting = startCluster(t, { nodes: 1, tables: "[media]\nmax_file_mib = 4", env });
  const [server, desk] = await Promise.all([starting.then(([node]) => node!), openDesk(t, name)]);
  const bob = await Client.signUp(server.address, "bob", PASSWORD);
  t.after(() => bob.close());
  const alice = await Tab.open(desk.browser, server.url);
  await alice.signUp("alice");
  await alice.click("New chat", "New group");
  await alice.fill({ "Find people": "bob" });
  await alice.click("@bob");
  await alice.submit("Create group", { "Group name": GROUP });
  await alice.sees(GROUP, ".identity");
  const group = await bob.conversation(/c\/(\w+)/.exec(alice.page.url())![1]!);
  const matches = (text: string) => (item: TimelineItem) =>
    item.position && (item.text === text || item.files.some((file) => file.name.startsWith(text)));
  return {
    ...desk,
    step: steps(t),
    server,
    alice,
    bob,
    group,
    arrived: (text) => until(`the message "${text}"`, async () => (await group.items()).findLast(matches(text))),
    bytesOf: async (file) => Buffer.from(await (await bob.download(file)).arrayBuffer()),
    look: (screen) => (name === "chromium" ? inspect(alice, screen) : alice.screenshot(`${name}-${screen}`)),
  };
}
