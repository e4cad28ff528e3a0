// Reduces the package emojibase-data to what `src/emoji/data.ts` reads.

import { readFileSync } from "node:fs";
import { createRequire } from "node:module";

const require = createRequire(import.meta.url);

/** The group of skin tones and hair styles, which are only parts of emoji. */
const COMPONENTS = 2;

/** The names of Slack, GitHub and Emojibase. In a conflict, the earlier list decides. */
const NAMES = ["iamcal", "github", "emojibase"].map((list) => require(`emojibase-data/en/shortcodes/${list}.json`));

/** Returns the fully-qualified form (UTS 51). The package adds a needless U+FE0F to some. */
const qualified = ({ emoji, type }) => (type === 1 ? emoji.replace(/^(.)\ufe0f$/u, "$1") : emoji);

function namesByCode(all) {
  const names = new Map(all.map(({ hexcode }) => [hexcode, []]));
  const taken = new Set();
  for (const list of NAMES) {
    for (const [hexcode, own] of names) {
      for (const name of [list[hexcode] ?? []].flat()) {
        if (!taken.has(name) && /^[\w+-]+$/.test(name)) own.push(name);
        taken.add(name);
      }
    }
  }
  return names;
}

/** Returns the asset as JSON. */
export function emojiData() {
  const all = require("emojibase-data/en/data.json")
    .filter(({ group }) => group !== undefined && group !== COMPONENTS)
    .sort((one, other) => one.order - other.order);
  const names = namesByCode(all);
  const groups = [];
  for (const emoji of all) {
    const { label, hexcode, version, tags = [], skins = [] } = emoji;
    const own = names.get(hexcode);
    const known = [label.toLowerCase(), ...own].join(" ").split(/[\s_:,]+/);
    const row = [qualified(emoji), label, own.join(" "), tags.filter((tag) => !known.includes(tag)).join(" "), version];
    // Pairs of people have 25 tones. The picker offers the five in which both are alike.
    const toned = skins.filter(({ tone }) => typeof tone === "number").sort((one, other) => one.tone - other.tone);
    if (toned.length === 5) row.push(qualified(toned[0]), toned[0].version);
    (groups[emoji.group] ??= []).push(row);
  }
  return JSON.stringify({
    source:
      `Emojibase ${require("emojibase-data/package.json").version} (https://emojibase.dev), with names and ` +
      "keywords of the Unicode CLDR, © Unicode, Inc. (https://www.unicode.org/license.txt)",
    licence: readFileSync(require.resolve("emojibase-data/LICENSE"), "utf8"),
    groups: groups.flatMap((group) => [group]),
  });
}
