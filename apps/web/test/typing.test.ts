// The rules of the composer that need no browser: marks for a selection, and the names of emoji.

import assert from "node:assert/strict";
import { test } from "node:test";
import { toggleMark } from "../src/composer/marks.ts";
import { replaceNames, typedName } from "../src/emoji/names.ts";

/** The brackets are the selection. */
function toggled(marked: string, mark: string): string {
  const text = marked.replace(/[[\]]/g, "");
  const { start, end, piece, selection } = toggleMark(text, marked.indexOf("["), marked.indexOf("]") - 1, mark);
  const result = text.slice(0, start) + piece + text.slice(end);
  return `${result.slice(0, selection[0])}[${result.slice(...selection)}]${result.slice(selection[1])}`;
}

test("a second toggle removes the marks of the first", () => {
  for (const [plain, mark, marked] of [
    ["a [b c] d", "**", "a **[b c]** d"],
    ["a []", "__", "a __[]__"],
    ["**[a]**", "__", "**__[a]__**"],
    ["call [f(x)] now", "`", "call `[f(x)]` now"],
    ["这是[重点]啊", "**", "这是**[重点]**啊"],
    ["- [a\n\n- b]", "~~", "- ~~[a~~\n\n- ~~b]~~"],
  ] as const) {
    assert.equal(toggled(plain, mark), marked);
    assert.equal(toggled(marked, mark), plain);
  }
});

test("a toggle puts marks only where they count", () => {
  for (const [before, after] of [
    ["[a ]b", "**[a]** b"],
    ["wo[r]d", "**[word]**"],
    ["`a [b]`", "**[`a b`]**"],
    ["[**a**]", "[a]"],
    ["*[a]*", "[a]"],
    ["**a [b] c**", "[a b c]"],
    ["[**a** b]", "**[a b]**"],
    ["**a[]**", "**a**[]"],
    ["**a[]b**", "a[]b"],
  ]) {
    assert.equal(toggled(before!, "**"), after);
  }
});

test("a name becomes an emoji, but not in code, a link or a time", () => {
  const replaced = (text: string) => replaceNames(text, (name) => ({ tada: "🎉", "100": "💯", b: "🅱️" })[name]);
  assert.equal(replaced(":tada: (:TADA::100:) 好:tada: :nothing: `a` :b:"), "🎉 (🎉💯) 好🎉 :nothing: `a` 🅱️");
  for (const text of ["`:tada:`", "`a :tada:", "```\n:tada:\n```", "https://a.org/:tada:", "1:100:30", "a::b::c"]) {
    assert.equal(replaced(text), text);
  }
  assert.deepEqual(typedName("yes :Ta"), { start: 4, typed: "ta" });
  for (const text of [":D", ":-)", "at 10:30", "note:ta", "`:ta", "http://a.org/:ta"]) {
    assert.equal(typedName(text), undefined, text);
  }
});
