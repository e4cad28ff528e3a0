// Lets rove-check examine the TypeScript SDK in Node. See docs/implementing/adapters.md.
//
//     node node.mjs [FOLDER_OF_THE_PACKAGE]    default: client-lib/web, after `make web`

import { existsSync } from "node:fs";
import { resolve } from "node:path";
import { createInterface } from "node:readline";
import { fileURLToPath, pathToFileURL } from "node:url";

const folder = process.argv[2] ?? fileURLToPath(new URL("../../../client-lib/web", import.meta.url));
const entry = resolve(folder, "dist/node.js");
if (!existsSync(entry)) {
  console.error(`${entry} is not found: run \`make web\`, or give the folder of the package as the argument`);
  process.exit(1);
}
const { Client } = await import(pathToFileURL(entry).href);

let client;
const chats = new Map(); // by conversation: { chat, timeline }
const posts = new Map(); // by the id of the command: { chat, item }
const presences = new Map(); // by account: a feed

const say = (type, members) => console.log(JSON.stringify({ type, ...members }));

/** Calls `use` with each version of a feed, and resolves to the feed after the first one. */
function follow(feed, use = () => {}) {
  return new Promise((started, failed) => {
    (async () => {
      for await (const items of feed) {
        use(items);
        started(feed);
      }
    })().catch(failed);
  });
}

async function open(conversation) {
  if (!chats.has(conversation)) {
    const chat = await client.conversation(conversation);
    const reported = new WeakSet();
    const timeline = await follow(chat.timeline(), (items) => {
      for (const item of items) {
        if (item.kind !== "message" || item.position === undefined || reported.has(item)) continue;
        reported.add(item);
        say("event", { conversation, seq: item.position, text: item.text });
      }
    });
    chats.set(conversation, { chat, timeline });
  }
  return chats.get(conversation);
}

/** Makes a command that queues a post. Later commands do not wait for its outcome. */
const posting = (queue) => async (command) => {
  const { chat } = await open(command.to ?? command.conversation);
  const source = await open(command.conversation);
  const message = command.seq && (await source.chat.message(command.seq));
  const post = await queue(chat, command.text, message);
  posts.set(command.id, { chat, item: post.item });
  return { later: post.posted().then((seq) => ({ seq })) };
};

const commands = {
  async start({ address, handle, password, store }) {
    client = await Client.open({ store }).catch((error) => {
      if (error.kind !== "loggedOut") throw error;
      return Client.logIn(address, handle, password, { store });
    });
  },
  async open({ conversation }) {
    await open(conversation);
  },
  post: posting((chat, text) => chat.send(text)),
  edit: posting((chat, text, message) => chat.edit(message.id, text)),
  delete: posting((chat, _text, message) => chat.delete(message.id)),
  react: posting((chat, text, message) => chat.react(message.id, text)),
  forward: posting((chat, _text, message) => chat.forward(message)),
  async cancel({ post }) {
    const { chat, item } = posts.get(post);
    await chat.cancel(item);
  },
  async read({ conversation, seq }) {
    const { chat } = await open(conversation);
    await chat.markRead((await chat.message(seq)).id);
  },
  async show({ conversation }) {
    const items = await (await open(conversation)).chat.items(1000);
    const messages = items
      .filter((item) => item.kind === "message" && item.position !== undefined)
      .map((item) => ({
        seq: item.position,
        text: item.spans.map((span) => span.text).join(""),
        reactions: item.reactions.map((reaction) => reaction.text),
      }));
    return { messages };
  },
  async presence({ account }) {
    if (!presences.has(account)) presences.set(account, await follow(client.presence([account])));
    const [presence] = presences.get(account).items;
    return { online: presence?.isOnline ?? false, status: presence?.status?.text ?? "" };
  },
  history: async ({ conversation }) => ({ later: (await open(conversation)).timeline.older().then(() => ({})) }),
  direct: ({ handle }) => ({ later: client.createDirect(handle).then(({ id }) => ({ conversation: id })) }),
  create_group: ({ title }) => ({ later: client.createGroup(title).then(({ id }) => ({ conversation: id })) }),
  network_changed: () => client.networkChanged(),
};

function fail(id, error) {
  const name = [undefined, "none"].includes(error.code) || error.kind === "offline" ? error.kind : error.code;
  if (!name) console.error(error);
  say("outcome", { id, code: name ? name[0].toUpperCase() + name.slice(1) : "Internal" });
}

for await (const line of createInterface({ input: process.stdin })) {
  const command = JSON.parse(line);
  const { id, type } = command;
  if (!Object.hasOwn(commands, type)) {
    say("unsupported", { id });
    continue;
  }
  try {
    const result = await commands[type](command);
    Promise.resolve(result?.later ?? result).then(
      (members) => say("outcome", { id, ...members }),
      (error) => fail(id, error),
    );
  } catch (error) {
    fail(id, error);
  }
}
await client?.close();
