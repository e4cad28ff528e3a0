// The catalogue's functions, and the scanner that fills it.

import assert from "node:assert/strict";
import { test } from "node:test";
// @ts-expect-error The scripts of the build have no types.
import { scanScript, scanStyle } from "../scan.mjs";
import { formatDuration, formatMoment, formatSize, listOf } from "../src/base/format.ts";
import { language, plural, rich, t } from "../src/base/language.ts";

test("a translation has six plural forms, and English fills its gaps", () => {
  const forms = { zero: "none", one: "one", two: "two", few: "few", many: "many", other: "other {count}" };
  const texts = { "{count} files": forms, "{count} days": { other: "days" }, "Hi {name}, {link}": "{link} <b> {name}" };
  Object.assign(language, { tag: "ar", locale: "de", texts });
  const files = [0, 1, 2, 3, 11, 1_000].map((count) => plural(count, "{count} file", "{count} files"));
  assert.deepEqual(files, ["none", "one", "two", "few", "many", "other 1.000"]);
  assert.equal(plural(2, "{count} day", "{count} days"), "days");
  assert.equal(plural(1, "{count} reply", "{count} replies"), "1 reply");
  assert.equal(t("verb|Archive"), "Archive");
  assert.deepEqual(rich(t("Hi {name}, {link}", { name: "$&" }), { link: 7 }), ["", 7, " <b> $&"]);
});

test("dates, sizes, durations and lists follow the locale", () => {
  language.locale = "de";
  assert.equal(formatMoment(new Date(2016, 11, 19).getTime()), "19. Dez. 2016");
  assert.match(formatSize(1_500), /^1,5\skB$/);
  assert.deepEqual([5_400, 28_800].map(formatDuration), ["90 Minuten", "8 Stunden"]);
  assert.equal(listOf(["A", "B"], String), "A und B");
});

test("the scanner collects texts, and finds those that bypass the catalogue", () => {
  const texts = new Map();
  const good = `<a class="big box" title={x ? t("a|One") : plural(n, "{count} cat", "{count} cats")}>@{name} · Rove</a>`;
  assert.deepEqual(scanScript("a.tsx", good, texts), []);
  assert.deepEqual(Object.fromEntries(texts), {
    "a|One": "One",
    "{count} cats": { one: "{count} cat", other: "{count} cats" },
  });
  const bad = ["<p>Hi</p>", '<p title="Hi" />', '<p>{a ? "on" : b}</p>', "toast(`${n} sent`)", "t(name)"];
  for (const source of [...bad, 'x = { label: "Pin" }', 'x = "No such file"']) {
    assert.equal(scanScript("a.tsx", source, texts).length, 1, source);
  }
});

test("the scanner finds styles that name a side", () => {
  const bad = ["margin-left: 1px;", "right: 0;", "text-align: left;", "padding: 0 1px 0 2px;", "border-radius: 0 2px;"];
  for (const line of bad) assert.equal(scanStyle("a.css", line).length, 1, line);
  const good = ["inset-inline-end: 0;", "inset: calc(1px + 2px) 0 auto;", "left: 0; /* physical */"];
  for (const line of good) assert.deepEqual(scanStyle("a.css", line), [], line);
});

test("the scanner refuses code that depends on a language or a layout", () => {
  const uses = [
    "types.includes(X)",
    "event.key === X",
    "switch (key) { case X: }",
    "moves[X]",
    "moves = { [X]: 1 }",
    "[X].includes(key)",
    "document.querySelector(`.${X}`)",
    "localStorage.getItem(X)",
    "localStorage.view = X",
    "addEventListener(X, run)",
    "client.report({ kind: X })",
    "<input name={X} />",
    "<p data-state={X} />",
  ];
  const texts = ['t("Files")', 't("Files").toLowerCase()', '(a ? t("Files") : b)', "word", "button.ariaLabel"];
  const count = (source: string) => scanScript("a.tsx", `const word = t("Files"); ${source}`, new Map()).length;
  for (const text of texts) {
    for (const use of uses) assert.equal(count(use.replace("X", text)), 1, `${use} with ${text}`);
    assert.equal(count(`toast(${text}); <p title={${text}}>{${text}}</p>`), 0, text);
  }
  for (const source of ["find('[title=Close]')", "find(`[aria-label^=${a}]`)", "event.ctrlKey"]) {
    assert.equal(count(source), 1, source);
  }
  assert.equal(scanStyle("a.css", '[aria-label="Close"] {').length, 1);
});
