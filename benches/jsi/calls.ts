// Makes the same calls from C++ and from the TypeScript classes, in turn. run.sh starts it.

import { join } from "node:path";
import { App, bundle } from "../../client-lib/react-native/test/support/app.ts";
import { PASSWORD, temporaryDirectory } from "../../client-lib/web/test/support/basics.ts";
import { startServer } from "../../client-lib/web/test/support/servers.ts";

const ROUNDS = 3_000;

const cleanUps: (() => unknown)[] = [];
const scope = { after: (cleanUp: () => unknown): void => void cleanUps.push(cleanUp) };
const server = await startServer(scope);
const app = App.start(scope, await bundle(), join(temporaryDirectory(), "chat.db"));

await app.run(
    async ({ rove, host, kept }, address, password) => {
        host.setOnScreen(true);
        kept.client = await rove.Client.signUp(address, "alice", password);
        kept.chat = await kept.client.notes();
        for (let count = 0; count < 50; count++) await (await kept.chat.send(`message number ${count}`)).posted();
    },
    server.address,
    PASSWORD,
);
// From here on, a call that waited for the network would show.
server.signal("SIGSTOP");

const calls = await app.run(async ({ host, kept: { client, chat } }, rounds) => {
    const { nativeRove } = globalThis as unknown as { nativeRove: { open(options: string): number } };
    const direct = nativeRove.open("{}");
    const conversation = chat.id;
    host.timeDirectCall(direct, "attach", "{}");
    host.timeDirectCall(direct, "hold", JSON.stringify({ handle: 1, conversation }));
    const kinds: [string, string, object, number, () => Promise<unknown>][] = [
        ["a boolean", "hasMarks", { text: "a *b*" }, rounds, () => client.hasMarks("a *b*")],
        ["a summary", "summary", { conversation }, rounds, () => chat.summary()],
        ["1 item", "items", { conversation, last: 1 }, rounds, () => chat.items(1)],
        ["50 items", "items", { conversation, last: 50 }, rounds, () => chat.items(50)],
        ["a message to the disk", "send", { conversation, text: "hello" }, 200, () => chat.send("hello")],
    ];
    const results = [];
    for (const [title, name, args, count, call] of kinds) {
        const times = { title, direct: [] as number[], jsi: [] as number[], thread: [] as number[] };
        for (let round = 0; round < count; round++) {
            times.direct.push(host.timeDirectCall(direct, name, JSON.stringify(args)));
            const start = host.now();
            const answer = call();
            times.thread.push(host.now() - start);
            await answer;
            times.jsi.push(host.now() - start);
        }
        results.push(times);
    }
    return results;
}, ROUNDS);

function percentile(times: number[], share: number): number {
    return times.toSorted((one, other) => one - other)[Math.floor(times.length * share)]!;
}

console.log("| call | C, ms | JSI, ms | added, ms | ratio | start of the call in JavaScript, p50 and p99, ms |");
for (const { title, direct, jsi, thread } of calls) {
    const inC = percentile(direct, 0.5);
    const inJsi = percentile(jsi, 0.5);
    const times = [inC, inJsi, inJsi - inC].map((ms) => ms.toFixed(3));
    const start = [0.5, 0.99].map((share) => percentile(thread, share).toFixed(3));
    console.log(`| ${[title, ...times, (inJsi / inC).toFixed(2), start.join(", ")].join(" | ")} |`);
}
for (const cleanUp of cleanUps) await cleanUp();
