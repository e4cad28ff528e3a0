// One ride, as the apps of the rider and the driver see it. demo.py starts this program.

import assert from "node:assert/strict";
import { createInterface } from "node:readline";
import { Client } from "rove-client";

const server = String(process.argv[2]);
const answers = createInterface({ input: process.stdin })[Symbol.asyncIterator]();
const watchdog = setTimeout(() => assert.fail("this step has not ended in 90 s"), 90_000);

step("Ria, Dan and Eve log in with tokens from the back end.");
const ria = await Client.logInWithIdToken(server, await backEnd("log_in", "rider-7", "Ria"));
const dan = await Client.logInWithIdToken(server, await backEnd("log_in", "driver-3", "Dan"));
const eve = await Client.logInWithIdToken(server, await backEnd("log_in", "driver-4", "Eve"));

step("Dan accepts ride 81. The back end creates it twice, and there is one conversation.");
const id = await backEnd("start_ride", 81, "rider-7", "driver-3", "Main Station");
assert.equal(await backEnd("start_ride", 81, "rider-7", "driver-3", "Main Station"), id);
const ride = await find(ria.conversations(), (summary) => summary.id === id);
assert.deepEqual(ride.data, { ride: 81, pickup: "Main Station" });
const riasChat = await ria.conversation(id);
const dansChat = await dan.conversation(id);

step("The back end posts a card with the car, also twice. Ria's app trusts it, because a bot wrote it.");
await backEnd("announce_car", 81, "B-RV 53");
await backEnd("announce_car", 81, "B-RV 53");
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

step("The back end refuses a phone number, in a message and in an edit.");
const offer = await dansChat.send("Cheaper without the app: +1 202 555 0143");
await assert.rejects(offer.posted(), { code: "forbidden" });
// A refused message stays on its device, and keeps even a deleted ride in the list.
await dansChat.cancel(offer.item);
const edit = await riasChat.edit(hello.item, "Call (202) 555-0199");
await assert.rejects(edit.posted(), { code: "forbidden" });

step("Ria can neither find nor write to Eve, who is not her driver.");
assert.deepEqual(await ria.findAccounts([eve.handle]), []);
await assert.rejects(ria.createGroup("Ride 82", [eve.account]), { code: "forbidden" });
await assert.rejects(riasChat.changeMembers([{ account: eve.account, role: "member" }]), { kind: "refused" });

step("Dan answers while the archive is away. The webhook is repeated, and a forged one is refused.");
await backEnd("go_away");
const seq = await (await dansChat.send("Two minutes!")).posted();
await backEnd("come_back");
await backEnd("events_until", 81, "seq", seq);
assert.equal(await backEnd("forge_webhook"), 401);

step("Ria's badge and the back end count the card and the answer, until she reads them.");
const answer = await find(riasChat.timeline(), (item) => item.position === seq);
const shown = (await riasChat.items()).filter((item) => item.kind === "message").map((item) => item.text);
assert.deepEqual(shown, ["Your car is B-RV 53.", "I am at the north exit.", "Two minutes!"]);
await find(ria.totalUnread(), (total) => total.messages === 2);
assert.equal(await backEnd("unread", "rider-7"), 2);
await riasChat.markRead(answer.id);
await find(dansChat.people(), (person) => person.account === ria.account && person.read >= seq);
assert.equal(await backEnd("unread", "rider-7"), 0);

step("The ride ends, and the back end freezes the conversation.");
await backEnd("end_ride", 81, "rider-7", "driver-3");
const late = await dansChat.send("Five stars, please");
await assert.rejects(late.posted(), { code: "forbidden" });
await dansChat.cancel(late.item);

step("Support reads it with a key that can do nothing else:");
const said = ["rides: Your car is B-RV 53.", "rider-7: I am at the north exit.", "driver-3: Two minutes!"];
assert.deepEqual(await backEnd("transcript", 81), said);
for (const line of said) console.error(`    ${line}`);

step("The back end deletes the ride, which leaves Dan's list. It deletes Ria, which logs her out.");
await backEnd("delete_ride", 81);
await until(dan.conversations(), (list) => list.length === 0);
await backEnd("delete_user", "rider-7");
await until(ria.states(), (state) => state.status === "closed");

step("The archive has each event once and in order, and no refused text.");
/** @type {{ seq: number, user: string | null, text: string | null }[]} */
const events = await backEnd("events_until", 81, "type", "conversation_deleted");
events.forEach((event, index) => assert.equal(event.seq, index + 1));
const archived = events.filter((event) => event.text).map((event) => `${event.user ?? "rides"}: ${event.text}`);
assert.deepEqual(archived, said);

await Promise.all([ria.close(), dan.close(), eve.close()]);
clearTimeout(watchdog);
process.stdin.destroy();

/** @param {string} text */
function step(text) {
  console.error(`- ${text}`);
  watchdog.refresh();
}

/**
 * Calls a function of backend.py or demo.py.
 * @param {[name: string, ...args: unknown[]]} call
 */
async function backEnd(...call) {
  console.log(JSON.stringify(call));
  const { value, done } = await answers.next();
  assert(!done, `the back end has failed in ${call[0]}`);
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
