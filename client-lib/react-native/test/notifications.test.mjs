// Tests how taps reach their listeners, with a fake of the native module.
import assert from "node:assert/strict";
import { createRequire } from "node:module";
import { test } from "node:test";
import { setImmediate as settled } from "node:timers/promises";
import { fileURLToPath } from "node:url";
import { compileFunction } from "node:vm";

const { buildSync } = createRequire(new URL("../../web/package.json", import.meta.url))("esbuild");
const { outputFiles } = buildSync({
  entryPoints: [fileURLToPath(new URL("../src/notifications.ts", import.meta.url))],
  bundle: true,
  format: "cjs",
  external: ["react-native"],
  write: false,
});

/** Returns a new copy of the exports, on top of this native module. */
function load(native) {
  const module = {};
  const reactNative = { TurboModuleRegistry: { get: () => native } };
  compileFunction(outputFiles[0].text, ["module", "require"])(module, () => reactNative);
  return module.exports;
}

function phone() {
  const waiters = [];
  const { onNotificationTap } = load({ nextTap: () => new Promise((resolve) => waiters.push(resolve)) });
  async function tap(conversationId) {
    assert.equal(waiters.length, 1, "the native module keeps only one waiter");
    waiters.pop()(conversationId);
    await settled();
  }
  return { onNotificationTap, tap };
}

test("each listener gets each tap until it unsubscribes", async () => {
  const { onNotificationTap, tap } = phone();
  const seen = [];
  const listener = (conversationId) => seen.push(conversationId);
  const unsubscribe = onNotificationTap(listener);
  onNotificationTap(listener);
  await tap("first");
  unsubscribe();
  await tap("second");
  assert.deepEqual(seen, ["first", "first", "second"]);
});

test("the last tap without a listener reaches the second subscription of StrictMode, once", async () => {
  const { onNotificationTap, tap } = phone();
  const seen = [];
  const subscribe = (name) => onNotificationTap((conversationId) => seen.push([name, conversationId]));
  subscribe("gone")();
  await tap("older");
  await tap("newer");
  subscribe("first")();
  subscribe("second");
  await settled();
  subscribe("later");
  await settled();
  assert.deepEqual(seen, [["second", "newer"]]);
});

test("an app without the native code loads, and each call says what is missing", async () => {
  const { onNotificationTap, setFcmToken } = load(null);
  for (let attempt = 0; attempt < 2; attempt++) assert.throws(() => onNotificationTap(() => {}), /Expo Go/);
  await assert.rejects(setFcmToken("token"), /Expo Go/);
});
