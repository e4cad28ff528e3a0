// Shortcuts and typing in several keyboard layouts.

import assert from "node:assert/strict";
import { test } from "node:test";
import { entersText, shortcutOf } from "../src/base/keys.ts";

const NONE = { ctrlKey: false, metaKey: false, altKey: false, shiftKey: false };
const CODES = ["KeyK", "KeyB", "KeyI", "KeyV", "KeyQ", "Slash"];

/** The characters that a layout has on the keys of `CODES`, and their shortcuts. */
const LAYOUTS = {
  us: ["k b i v q /", "kbivq/"],
  russian: ["л и ш м й .", "kbivq/"],
  greek: ["κ β ι ω ; /", "kbiv;/"],
  hebrew: ["ל נ ן ה / .", "kbiv//"],
  arabic: ["ن لا ه ر ض ظ", "kbivq/"],
  turkish: ["k b ı v q .", "kbivq/"],
  dvorak: ["t x c k ' z", "txck'z"],
  azerty: ["k b i v a !", "kbiva!"],
} as const;

test("shortcuts work in each layout, with Caps Lock but not with AltGr", () => {
  for (const [layout, [keys, expected]] of Object.entries(LAYOUTS)) {
    for (const typed of [keys, keys.toUpperCase()]) {
      const press = (held: object) => typed.split(" ").map((key, at) => ({ ...NONE, ...held, key, code: CODES[at]! }));
      for (const held of [{ ctrlKey: true }, { metaKey: true }]) {
        assert.equal(press(held).map(shortcutOf).join(""), expected, layout);
        assert.equal(press(held).findIndex(entersText), expected.indexOf("v"), layout);
      }
      for (const held of [{}, { altKey: true }, { ctrlKey: true, altKey: true }]) {
        assert.equal(press(held).map(shortcutOf).join(""), "", layout);
        assert.ok(press(held).every(entersText), layout);
      }
    }
  }
});

test("Shift may type a slash, and named keys enter no text", () => {
  const held = { ...NONE, ctrlKey: true, shiftKey: true };
  assert.equal(shortcutOf({ ...held, key: "/", code: "Digit7" }), "/");
  assert.equal(shortcutOf({ ...held, key: "Ш", code: "KeyI" }), "");
  for (const key of [" ", "Tab", "F5", "AltGraph"]) assert.ok(!entersText({ ...NONE, key, code: key }), key);
});
