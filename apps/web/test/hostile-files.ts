// Another account sends files that are not what they claim to be.

import assert from "node:assert/strict";
import type { OutgoingFile } from "rove-client";
import { choose, hand, pictures } from "./desk.ts";
import { HTML, SVG, bomb, fileOf, photo } from "./samples.ts";
import { DESKTOP, PHONE } from "./tab.ts";
import { GROUP, type World } from "./world.ts";

const NAMES = [
  "../../.bashrc",
  "C:\\Windows\\evil.bat",
  "bell\x07\r\nline.txt",
  "photo\u202egpj.exe",
  `${"x".repeat(240)}.exe`,
  "<img src=x onerror=alert(1)>",
];

/** Runs in the page. Notes each picture that an element has decoded or has tried to. */
function watchPictures(): void {
  const widths: number[] = [];
  const note = ({ target }: Event) =>
    target instanceof HTMLImageElement &&
    target.src.match(/^blob:|\.(png|svg)$/) &&
    !target.src.includes("/assets/") &&
    widths.push(target.naturalWidth);
  for (const type of ["load", "error"]) document.addEventListener(type, note, true);
  Object.assign(window, { widths });
}

export async function resist({ step, alice, bob, saved }: World): Promise<void> {
  const group = await bob.createGroup("Trap", [(await bob.findAccounts(["alice"]))[0]!.id]);
  await alice.enter("Trap");
  await alice.page.evaluate(watchPictures);
  const nothingWasDecoded = async () => assert.deepEqual(await alice.page.evaluate("widths"), []);
  const traps = [
    { name: "bomb.png", type: "image/png", content: bomb() },
    { name: "script.svg", type: "image/svg+xml", content: SVG },
    { name: "page.png", type: "image/png", content: HTML },
  ];

  await step("bombs, scripts and pages that claim to be pictures or sound are never decoded", async () => {
    const lie = (
      kind: "picture" | "video" | "audio",
      { name, type, content }: (typeof traps)[number],
    ): OutgoingFile => {
      const data = new Blob([content], { type });
      const sketch = new Uint8Array(25).fill(kind === "picture" ? 255 : 0);
      return { data, name, described: { kind, width: 1, height: 4e9, durationMs: 4e9, sketch, preview: data } };
    };
    const lies = [...traps.map((it) => lie("picture", it)), lie("video", traps[2]!), lie("audio", traps[2]!)];
    await group.sendFiles(lies, { accept: "location" });
    await alice.click("Open picture bomb.png");
    for (const number of [1, 2, 3, 4]) {
      await alice.sees(`${number} of 4`, ".viewer small");
      await alice.element(".verdict [role=alert]");
      await alice.click("Next");
    }
    await alice.screenshot("hostile-viewer");
    await alice.click("Previous", "Previous", "Save");
    assert.equal(await saved(SVG), "script.svg");
    await alice.click("Close", "Play page.png");
    await alice.sees("cannot be opened here", ".sound [role=alert]");
    await nothingWasDecoded();
  });

  await step("the user's own traps are sent as files, and are no avatars", async () => {
    await hand(alice, "textarea", "paste", traps);
    await alice.sees("location data that may be in: page.png", ".tray p");
    await alice.click("Send");
    await alice.sees("page.png", "dialog p");
    await alice.until("the file in the tray again", () => alice.page.$('.tray li[title="page.png"]'));
    await alice.click("Send anyway");
    for (const trap of traps) await alice.sees(trap.name, ".mine[data-delivery=posted] .file");
    await alice.click("Settings");
    await choose(alice, [fileOf("bomb.png", bomb())], "Change your picture", "Choose a picture");
    await alice.wasTold("not a picture that Rove can use");
    await nothingWasDecoded();
    await alice.enter("Trap");
  });

  await step("names have no paths or control characters, and cannot hide their ending", async () => {
    await group.sendFiles(NAMES.map((name, index) => ({ data: new Blob([`content ${index}`]), name })));
    await alice.sees("onerror", ".file bdi");
    const cards = ".message:last-of-type .file";
    const shown = await alice.page.$$eval(`${cards} bdi`, (all) => all.map((it) => it.textContent!));
    assert.equal(shown.length, NAMES.length);
    for (const text of shown) assert.doesNotMatch(text, /^\.|[/\\\p{Cc}\p{Bidi_Control}]/u);
    for (const index of [4, 5]) await alice.sees("· EXE", `${cards}:nth-of-type(${index}) small`);
    await alice.press(`${cards} button`, "bashrc");
    assert.match(await saved("content 0"), /^bashrc/);
  });

  await step("a false preview of a page shows where it leads, and nothing is wider than a phone", async () => {
    const preview = new Blob([await photo(alice.page, 0, 90, 90)]);
    const url = "https://evil.test/bank.example";
    const described = { kind: "link", url, description: HTML.repeat(3), preview } as const;
    await group.sendFiles([{ data: new Blob(), name: "bank.example", described }], { caption: "Log in" });
    await alice.sees("evil.test", ".page-card small");
    await pictures(alice, ".page-card");
    // This also shows that the watcher sees a picture that is decoded.
    await alice.until("the watcher", () => alice.page.evaluate("widths.join() === '90'"));
    await alice.page.setViewport(PHONE);
    await alice.until("a narrow timeline", () =>
      alice.page.$eval(".scroller", (it) => it.clientWidth <= 390 && it.scrollWidth <= it.clientWidth),
    );
    await alice.screenshot("hostile");
  });
  await alice.page.setViewport(DESKTOP);
  await alice.enter(GROUP);
}
