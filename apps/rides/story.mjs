// One ride and its support ticket, as the apps see them. demo.py starts this program.

import assert from "node:assert/strict";
import { createInterface } from "node:readline";
import { Client } from "rove-client";

const server = String(process.argv[2]);
const store = String(process.argv[3]);
const answers = createInterface({ input: process.stdin })[Symbol.asyncIterator]();
const watchdog = setTimeout(() => assert.fail("this step has not ended in 90 s"), 90_000);

step("Ria, Dan and Eve log in with tokens from the backend.");
const ria = await logIn("rider-7", "Ria");
const dan = await logIn("driver-3", "Dan");
const eve = await logIn("driver-4", "Eve");

step("Ria's app repeats its login, as on every start. It needs no new token.");
const again = await Client.logInAsUser(server, "rider-7", () => assert.fail("Ria is logged in"), { store });
assert.equal(again.userId, "rider-7");
await again.close();

step("Dan accepts ride 81. The backend creates it twice, and there is one conversation.");
const id = await backend("start_ride", 81, "rider-7", "driver-3", "Main Station");
assert.equal(await backend("start_ride", 81, "rider-7", "driver-3", "Main Station"), id);
const ride = await find(ria.conversations(), (summary) => summary.id === id);
assert.deepEqual(ride.data, { ride: 81, pickup: "Main Station" });
const riasChat = await ria.conversationByKey("ride-81");
const dansChat = await dan.conversationByKey("ride-81");

step("The backend posts a card with the car, also twice. Ria's app trusts it, because a bot wrote it.");
await backend("announce_car", 81, "B-RV 53");
await backend("announce_car", 81, "B-RV 53");
const card = await find(riasChat.timeline(), (item) => item.dataType === "car" && item.isFromBot);
assert.deepEqual(card.data, { plate: "B-RV 53" });

step("Ria writes to Dan.");
const hello = await riasChat.send("I am at the north exit.");
await find(dansChat.timeline(), (item) => item.authorUserId === "rider-7" && item.text === "I am at the north exit.");

step("Ria sees Dan's live location, which the server does not store.");
// A signal may get lost, so an app sends its newest state again and again.
const gps = setInterval(() => void dansChat.signal("location", { lat: 52.525, lon: 13.369 }), 200);
const { value: location } = await riasChat.signals().next();
clearInterval(gps);
assert.deepEqual(location, { account: dan.account, dataType: "location", data: { lat: 52.525, lon: 13.369 } });

step("The backend masks a phone number. It refuses an offer with a reason, and also an edit and a program.");
await dansChat.send("My number is +1 202 555 0143");
await find(riasChat.timeline(), (item) => item.text === "My number is ***");
const offer = await dansChat.send("Cheaper without the app?");
const refused = await find(dansChat.timeline(), (item) => item.isModerated);
assert.equal(refused.refusalReason, "Please book rides in the app.");
// A refused message stays on its device, and keeps even a deleted ride in the list.
await dansChat.cancel(offer.item);
const edit = await riasChat.edit(hello.item, "Next time without the app");
await assert.rejects(edit.posted(), { code: "forbidden" });
const program = await dansChat.sendFiles([new File(["MZ…"], "map.exe")]);
await assert.rejects(program.posted(), { code: "forbidden" });
await dansChat.cancel(program.item);

step("Ria can neither find nor write to Eve, who is not her driver.");
assert.deepEqual(await ria.findAccounts([eve.handle]), []);
await assert.rejects(ria.createGroup("Ride 82", [eve.account]), { code: "forbidden" });
await assert.rejects(riasChat.changeMembers([{ account: eve.account, role: "member" }]), { kind: "refused" });

step("Dan answers while the archive is away. The webhook is repeated, and a forged one is refused.");
await backend("go_away");
const seq = await (await dansChat.send("Two minutes!")).posted();
await backend("come_back");
await backend("events_until", 81, "seq", seq);
const batch = '{"events": [], "gap": null}';
assert.equal(await backend("call_webhook", batch, batch), 200);
assert.equal(await backend("call_webhook", batch, `${batch} `), 401);

step("Ria's badge and the backend count three messages, until she reads them.");
const answer = await find(riasChat.timeline(), (item) => item.position === seq);
const shown = (await riasChat.items()).filter((item) => item.kind === "message").map((item) => item.text);
assert.deepEqual(shown, ["Your car is B-RV 53.", "I am at the north exit.", "My number is ***", "Two minutes!"]);
await find(ria.totalUnread(), (total) => total.messages === 3);
assert.equal(await backend("unread", "rider-7"), 3);
await riasChat.markRead(answer.id);
await find(dansChat.people(), (person) => person.account === ria.account && person.read >= seq);
assert.equal(await backend("unread", "rider-7"), 0);

step("Ria reports a bill from Dan. The backend downloads it, opens a ticket, and keeps Dan from deleting it.");
const bill = await dansChat.sendFiles([new File(["90 € in cash"], "bill.txt")], { caption: "Your bill" });
await ria.report({ conversation: id, account: dan.account, reason: "other", positions: [await bill.posted()] });
/** @type {ArchivedEvent[]} */
const reported = await backend("events_until", 81, "type", "report");
const report = reported.find((event) => event.type === "report");
assert.deepEqual(await backend("open_ticket", report), ["90 € in cash"]);
await assert.rejects(async () => (await dansChat.delete(bill.item)).posted(), { code: "forbidden" });

step("An assistant streams its answer to Ria, who stops it. The text so far becomes one message.");
const ticket = await ria.conversationByKey("ticket-ride-81");
await (await ticket.send("Must I pay?")).posted();
const assisted = backend("assist", "ticket-ride-81");
const growing = await find(ticket.streamedMessages(), (message) => message.text.startsWith("“Must I pay?” Let me"));
await ticket.stopStreamed(growing.id);
await assisted;
await find(ticket.timeline(), (item) => item.isFromBot && item.text.startsWith(growing.text));
await until(ticket.streamedMessages(), (messages) => messages.length === 0);

step("Ada takes the ticket from the queue, and finds both messages unread. Ben takes over, and Ada loses it.");
const ada = await logIn("agent-1", "Ada");
const ben = await logIn("agent-2", "Ben");
assert.deepEqual(await backend("queue"), ["ticket-ride-81"]);
await backend("hand_over", "ticket-ride-81", "agent-1");
await find(ada.conversations(), (summary) => summary.key === "ticket-ride-81" && summary.unread === 2);
await backend("hand_over", "ticket-ride-81", "agent-2", "agent-1");
await until(ada.conversations(), (list) => list.length === 0);
await find((await ben.conversationByKey("ticket-ride-81")).timeline(), (item) => item.text === "Must I pay?");
await backend("close_ticket", "ticket-ride-81");
assert.deepEqual(await backend("queue"), []);

step("The backend imports a ride of 2020, twice. Ria sees it with its date, and her export has it once.");
const old = [{ id: "m-1", time_ms: Date.UTC(2020, 8, 13), user: "rider-7", text: "Thanks for the ride!" }];
assert.deepEqual([await backend("import_ride", 12, old), await backend("import_ride", 12, old)], [1, 0]);
const imported = await find((await ria.conversationByKey("ride-12")).timeline(), (item) => item.kind === "message");
assert.equal(imported.timeMs, Date.UTC(2020, 8, 13));
/** @type {{ text?: string }[]} */
const exported = await backend("export", "rider-7");
assert.equal(exported.filter((line) => line.text === "Thanks for the ride!").length, 1);

step("The ride ends, and the backend freezes the conversation.");
await backend("end_ride", 81, "rider-7", "driver-3");
const late = await dansChat.send("Five stars, please");
await assert.rejects(late.posted(), { code: "forbidden" });
await dansChat.cancel(late.item);

step("Support reads it with a key that can do nothing else:");
const said = [
  "rides: Your car is B-RV 53.",
  "rider-7: I am at the north exit.",
  "driver-3: My number is ***",
  "driver-3: Two minutes!",
  "driver-3: Your bill",
];
assert.deepEqual(await backend("transcript", 81), said);
for (const line of said) console.error(`    ${line}`);

step("The backend deletes the ride, which leaves Dan's list. It deletes Ria, which logs her out.");
await backend("delete_ride", 81);
await until(dan.conversations(), (list) => list.length === 0);
await backend("delete_user", "rider-7");
await until(ria.states(), (state) => state.status === "closed");

step("The archive has each event once and in order, and no refused text.");
/** @type {ArchivedEvent[]} */
const events = await backend("events_until", 81, "type", "conversation_deleted");
events.filter((event) => event.type !== "report").forEach((event, index) => assert.equal(event.seq, index + 1));
const archived = events.filter((event) => event.text).map((event) => `${event.user ?? "rides"}: ${event.text}`);
assert.deepEqual(archived, said);

await Promise.all([ria, dan, eve, ada, ben].map((client) => client.close()));
clearTimeout(watchdog);
process.stdin.destroy();

/** @typedef {{ type: string, seq: number, user: string | null, text: string | null }} ArchivedEvent */

/**
 * Opens the user's own store, and asks the backend for a token only if that is necessary.
 * @param {string} user
 * @param {string} name
 */
function logIn(user, name) {
  return Client.logInAsUser(server, user, () => backend("log_in", user, name), { store });
}

/** @param {string} text */
function step(text) {
  console.error(`- ${text}`);
  watchdog.refresh();
}

/**
 * Calls a function of backend.py, support.py or demo.py.
 * @param {[name: string, ...args: unknown[]]} call
 */
async function backend(...call) {
  console.log(JSON.stringify(call));
  const { value, done } = await answers.next();
  assert(!done, `the backend has failed in ${call[0]}`);
  return JSON.parse(value);
}

/**
 * Returns the first value of a feed that passes a test. A real app draws each value.
 * @template T
 * @param {AsyncIterable<T>} feed
 * @param {(value: T) => boolean} test
 */
async function until(feed, test) {
  for await (const value of feed) if (test(value)) return value;
  assert.fail("the feed has ended");
}

/**
 * Waits until the list of a feed has an item that passes a test, and returns the item.
 * @template T
 * @param {AsyncIterable<readonly T[]>} feed
 * @param {(item: T) => boolean} test
 */
async function find(feed, test) {
  return (await until(feed, (list) => list.some(test))).find(test) ?? assert.fail();
}
