// Sends files in each way that the page has, and checks what arrives at another account.

import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { readFileSync, rmSync, writeFileSync } from "node:fs";
import { test } from "node:test";
import type { FileInfo } from "rove-client";
import { BROWSERS, until } from "../../../client-lib/web/test/support/index.ts";
import { choose, hand, pictures } from "./desk.ts";
import { resist } from "./hostile-files.ts";
import { fileOf, photo, video } from "./samples.ts";
import { GROUP, type World, start } from "./world.ts";

for (const name of BROWSERS) {
  test(`${name}: pictures, files and voice messages`, async (t) => {
    const world = await start(t, name);
    await resist(world);
    await attach(world);
    await refuse(world);
    await view(world);
    await capture(world);
    await portray(world);
    await interrupt(world);
    await change(world);
    assert.deepEqual(world.alice.problems, []);
  });
}

async function attach({ step, alice, group, arrived, bytesOf, saved, look }: World): Promise<void> {
  await step("chosen, pasted and dropped pictures wait in the tray, and go as an album", async () => {
    const jpeg = async (name: string, hue: number) => ({
      name,
      type: "image/jpeg",
      content: await photo(alice.page, hue),
    });
    const chosen = [fileOf("bay.jpg", await photo(alice.page, 200, 3000, 1500)), fileOf("wrong.txt", "not this one")];
    await choose(alice, chosen, "Attach", "Photos and videos");
    await alice.sees("wrong.txt", ".tray li");
    await hand(alice, "textarea", "paste", [await jpeg("dawn.jpg", 330)]);
    const dropped = [await jpeg("dusk.jpg", 260)];
    await hand(alice, ".scroller", "dragover", dropped);
    await alice.sees("Drop files here", "h2");
    await hand(alice, ".scroller", "drop", dropped);
    await alice.misses("Drop files here", "h2");
    await pictures(alice, ".tray", 3);
    await alice.misses("location", ".tray p");
    await look("tray");
    await alice.click("Remove wrong.txt", "Settings");
    await alice.enter(GROUP);
    await pictures(alice, ".tray", 3);
    await alice.send("Three days at see", "Caption");

    const { files } = await arrived("Three days at see");
    assert.deepEqual(
      files.map(({ name, kind, width }) => `${name} ${kind} ${width}`),
      ["bay.jpg picture 2560", "dawn.jpg picture 1200", "dusk.jpg picture 1200"],
    );
    await pictures(alice, ".album", 3);
    await alice.misses("", ".tray");
  });

  await step("a caption is edited, and a reply shows the picture", async () => {
    await alice.act("Three days", "Edit caption");
    await alice.sees("Edit caption", ".subject");
    await alice.send("Three days at sea", "Caption");
    const album = await arrived("Three days at sea");
    assert.equal(album.files.length, 3);
    await group.send("What a view!", { replyTo: album.id });
    await pictures(alice, ".quote");
  });

  await step("a picture that is sent as a file arrives unchanged, and gets and loses a caption", async () => {
    const content = await photo(alice.page, 20);
    await hand(alice, "textarea", "paste", [{ name: "original.jpg", type: "image/jpeg", content }]);
    await alice.click("Send as a file");
    await alice.element(".tray :checked");
    await alice.click("Send");
    const [file] = (await arrived("original.jpg")).files;
    assert.equal(file!.kind, "file");
    assert.ok((await bytesOf(file!)).equals(content));

    for (const caption of ["For the print", ""]) {
      await alice.act("original.jpg", "Edit caption", ".file bdi");
      await alice.sees("Edit caption", ".subject");
      await alice.send(caption, "Caption");
      await until(`the caption "${caption}"`, async () => (await arrived("original.jpg")).text === caption);
      await (caption ? alice.sees(caption, ".text") : alice.misses("For the print", ".text"));
    }
  });

  await step("a file is saved under its name, also after it was forwarded", async () => {
    const content = randomBytes(700_000);
    await group.sendFiles([{ data: new Blob([content]), name: "Tide tables.zip" }]);
    await alice.sees("700 kB · ZIP", ".file small");
    await alice.act("Tide tables.zip", "Forward", ".file bdi");
    await alice.click("Save in Notes");
    await alice.enter("Notes");
    await alice.press("[data-delivery=posted] button", "Save Tide tables.zip");
    assert.equal(await saved(content), "Tide tables.zip");
    await alice.enter(GROUP);
  });
}

async function refuse({ step, alice }: World): Promise<void> {
  await step("too many files are left out, and a preparation that is stopped returns them", async () => {
    const files = Array.from({ length: 17 }, (_, index) => ({ name: `${index}.txt`, type: "", content: "x" }));
    await hand(alice, "textarea", "paste", files);
    await alice.wasTold("can have 16 files");
    await alice.fill({ Caption: "all of them" });
    // No test is faster than the encryption, so the click comes from the page.
    await alice.page.evaluate(() => {
      const observer = new MutationObserver(() => {
        const stop = document.querySelector("[aria-label='Stop preparing']");
        if (stop)
          (observer.disconnect(),
            stop.dispatchEvent(new MouseEvent("click")),
            Object.assign(window, { stopped: true }));
      });
      observer.observe(document, { childList: true, subtree: true });
    });
    await alice.click("Send");
    await alice.until("the files and the caption are back", () =>
      alice.page.$eval("textarea", (it) => "stopped" in window && it.value === "all of them"),
    );
    await alice.until("16 files", async () => (await alice.page.$$(".tray li")).length === 16);
    await alice.page.$$eval(".tray li button", (all) => all.forEach((it) => it.click()));
    await alice.fill({ Message: "" });
    await alice.misses("all of them", ".message");
  });

  await step("a file that is too large is refused at once, and stays in the tray", async () => {
    await choose(alice, [fileOf("large.bin", Buffer.alloc(5 << 20))], "Attach", "Files");
    await alice.sees("large.bin", ".tray li");
    await alice.click("Send");
    await alice.wasTold("large.bin is larger than this server allows: 4 MiB");
    await alice.screenshot("too-large");
    await alice.click("Remove large.bin");
    await alice.misses("large.bin", ".message");
  });
}

async function view({ step, alice, group, look }: World): Promise<void> {
  const { keyboard, mouse } = alice.page;
  const shows = (name: string) =>
    alice.until(`the viewer with ${name}`, () =>
      alice.page.$eval(`.stage img[alt="${name}"]`, (it) => it.complete && it.naturalWidth),
    );

  await step("the viewer follows keys and swipes, and gives the focus back", async () => {
    await alice.click("Open picture bay.jpg");
    assert.equal(await shows("bay.jpg"), 2560);
    await alice.sees("1 of 3", ".viewer small");
    await look("viewer");
    await keyboard.press("ArrowRight");
    await shows("dawn.jpg");
    await mouse.move(800, 400);
    await mouse.down();
    await mouse.move(500, 410, { steps: 3 });
    await mouse.up();
    await shows("dusk.jpg");
    await pictures(alice, ".stage");
    await alice.press(".stage img");
    await alice.element("[data-zoomed=true]");
    await keyboard.press("Escape");
    await alice.element(".tile:focus", "bay.jpg");
  });

  await step(
    "a picture has its place and its sketch before its preview, and its deletion ends the viewer",
    async () => {
      // Holds back the addresses of previews.
      await alice.page.evaluate(() => {
        const create = URL.createObjectURL;
        URL.createObjectURL = (blob) => (Object.assign(window, { late: create(blob) }), "");
        Object.assign(window, { release: () => (URL.createObjectURL = create) });
      });
      const data = new Blob([await photo(alice.page, 150, 600, 900)]);
      const sketch = Buffer.from("1QcSHQRnh493V4dIh4eXh1h4kJUI", "base64");
      const described = { kind: "picture", width: 600, height: 900, sketch, preview: data } as const;
      const post = await group.sendFiles([{ data, name: "mast.jpg", described }]);
      const measure = async () => {
        const tile = await alice.element(".tile", "mast.jpg");
        return tile.evaluate((it) => [it.offsetWidth, it.offsetHeight, it.querySelectorAll("img").length]);
      };
      const last = ".message:last-of-type";
      await alice.element(".tile", "mast.jpg");
      await alice.until("the sketch", () =>
        alice.page.$eval(`${last} canvas`, (it) => it.width > 1 && "late" in window),
      );
      assert.deepEqual(await measure(), [267, 400, 0]);
      await alice.page.evaluate("release()");
      await alice.enter("Notes");
      await alice.enter(GROUP);
      await pictures(alice, last);
      assert.deepEqual(await measure(), [267, 400, 1]);

      await alice.click("Open picture mast.jpg");
      await shows("mast.jpg");
      await group.delete(post.item);
      await alice.misses("", ".viewer-bar");
      await alice.misses("mast.jpg", ".tile");
    },
  );

  await step("the preview of a web page shows its real host", async () => {
    const preview = new Blob([await photo(alice.page, 180, 300, 300)]);
    const url = "https://weather.example/bay";
    const described = { kind: "link", url, description: "Wind 12 knots from the west, sunny.", preview } as const;
    await group.sendFiles([{ data: new Blob(), name: "Forecast for the bay", described }], { caption: `See ${url}` });
    await alice.sees("weather.example", ".page-card small");
    await pictures(alice, `.page-card[href="${url}"]`);
  });
}

async function capture({ step, alice, arrived, bytesOf, look }: World): Promise<void> {
  // Keeps the streams, to see that the page stops them.
  await alice.page.evaluate(() => {
    const tracks: MediaStreamTrack[] = [];
    const open = navigator.mediaDevices.getUserMedia.bind(navigator.mediaDevices);
    navigator.mediaDevices.getUserMedia = (asked) => open(asked).then((it) => (tracks.push(...it.getTracks()), it));
    Object.assign(window, { tracks });
  });
  const devicesAreOff = () =>
    alice.until("the devices are off", () => alice.page.evaluate(`tracks.every((it) => it.readyState === "ended")`));
  const hasPlayed = (selector: "audio" | "video") =>
    alice.until(`the end of the ${selector}`, () =>
      alice.page.$eval(selector, (it) =>
        // Firefox decodes a sound, and then fails if the machine has no sound card.
        it.error ? it.error.message === "OnMediaSinkAudioError" : it.ended,
      ),
    );

  await step("the camera takes a photo", async () => {
    await alice.click("Attach", "Camera", "Take photo");
    await pictures(alice, ".tray");
    await devicesAreOff();
    await alice.click("Send");
    assert.equal((await arrived("Photo ")).files[0]!.kind, "picture");
  });

  await step("a video gets a poster, and plays", async () => {
    await hand(alice, "textarea", "paste", [
      { name: "wake.webm", type: "video/webm", content: await video(alice.page) },
    ]);
    await alice.click("Send");
    assert.equal((await arrived("wake.webm")).files[0]!.kind, "video");
    await alice.click("Play video wake.webm");
    await hasPlayed("video");
    await alice.click("Close");
  });

  await step("a voice message is recorded and played, and a discarded one is not sent", async () => {
    await alice.click("Record a voice message");
    await alice.element("[data-live=true]");
    await alice.click("Discard recording", "Record a voice message");
    await alice.until("a second of sound", () => alice.page.$eval("[role=timer]", (it) => it.textContent! > "0:01"));
    await alice.click("Pause recording");
    await alice.element("[data-live=false]");
    await alice.screenshot("recording");
    await alice.click("Send voice message");
    const { files } = await arrived("Voice ");
    const [{ kind, durationMs, sketch }] = files as [FileInfo];
    assert.deepEqual([files.length, kind, durationMs >= 1_000, sketch.length], [1, "voice", true, 40]);
    assert.ok((await bytesOf(files[0]!)).length > 0);
    await devicesAreOff();
    await alice.click("Play voice message");
    await hasPlayed("audio");
    assert.equal((await alice.page.$$(".sound")).length, 1);
  });

  await step("a refused microphone is explained", async () => {
    await alice.page.evaluate(() => {
      navigator.mediaDevices.getUserMedia = () => Promise.reject(new DOMException("", "NotAllowedError"));
    });
    await alice.click("Record a voice message");
    await alice.wasTold("may not use the microphone");
    await alice.element("textarea");
  });

  await step("the gallery lists pictures, files and links", async () => {
    await look("files");
    await alice.click("Conversation options", "Pictures and files");
    await alice.until("five tiles", async () => (await alice.page.$$(".gallery .tile")).length === 5);
    await alice.press(".gallery .chip", "Files");
    await alice.sees("Tide tables.zip", ".gallery .file");
    await alice.press(".gallery .chip", "Links");
    await alice.sees("Forecast", ".gallery a");
    await alice.press(".gallery .chip", "Pictures");
    await alice.element(".gallery .tile");
    await alice.screenshot("gallery");
    await alice.press(".gallery .tile", "dawn.jpg");
    await alice.click("Show in chat");
    await alice.sees("Three days at sea", ".target");
  });
}

async function portray({ step, alice, bob, group }: World): Promise<void> {
  await step("pictures of accounts and groups are set and removed", async () => {
    const path = fileOf("me.jpg", await photo(alice.page, 10));
    await alice.click("Details");
    await choose(alice, [path], "Change group picture", "Choose a picture");
    for (const place of [".identity", ".profile", ".row [data-group=true]"]) await pictures(alice, place);
    const id = await until("the group's picture", async () => (await group.summary()).avatar);
    assert.equal((await bob.avatar(id)).type, "image/jpeg");

    await alice.click("Settings");
    await choose(alice, [path], "Change your picture", "Choose a picture");
    for (const place of [".settings .profile", ".me"]) await pictures(alice, place);
    const account = (await bob.findAccounts(["alice"]))[0]!.id;
    await until("Bob has the picture", async () => (await bob.profile(account)).account.avatar);
    await alice.enter(GROUP);
    await alice.click("Details");
    await pictures(alice, ".panel li");
    await bob.setAvatar(new Blob([await photo(alice.page, 280, 128, 128)]));
    await group.send("This is me");
    await pictures(alice, ".message:last-of-type .gutter");
    await alice.screenshot("avatars");
    await alice.click("Change group picture", "Remove picture");
    await pictures(alice, ".identity", 0);
    await alice.click("Settings", "Change your picture", "Remove picture");
    await pictures(alice, ".me", 0);
    await until("Bob has no picture", async () => !(await bob.profile(account)).account.avatar);
    await alice.enter(GROUP);
  });
}

async function interrupt({ step, server, alice, bob, group, arrived, bytesOf }: World): Promise<void> {
  await step("uploads wait for the server through a reload, and one is cancelled", async () => {
    await alice.until("the service worker", () => alice.page.evaluate(() => !!navigator.serviceWorker.controller));
    await server.kill();
    const content = randomBytes(1_500_000);
    for (const name of ["kept.bin", "cancelled.bin"]) {
      await choose(alice, [fileOf(name, content)], "Attach", "Files");
      await alice.sees(name, ".tray li");
      await alice.click("Send");
      await alice.sees(name, "[data-delivery=queued]");
      await alice.misses("", ".composer progress");
    }
    await alice.sees("0% sent", ".facts");
    await alice.screenshot("uploading");
    await alice.click("Cancel sending");
    await alice.misses("cancelled.bin", ".message");
    await alice.page.reload();
    await alice.sees("kept.bin", "[data-delivery=queued]");
    await server.start();
    bob.networkChanged();
    assert.ok((await bytesOf((await arrived("kept.bin")).files[0]!)).equals(content));
    await alice.misses("", ".upload");
    await alice.send("that is all");
    await arrived("that is all");
    assert.ok((await group.items()).every(({ files }) => files[0]?.name !== "cancelled.bin"));
  });
}

async function change({ step, alice, arrived, bytesOf }: World): Promise<void> {
  const content = await photo(alice.page, 90, 60, 40);
  const [shorter, longer, picture] = [fileOf("a.txt", "90"), fileOf("b.txt", "90"), fileOf("c.jpg", content)];

  await step("a file that has changed in the tray is named, and the draft stays", async () => {
    await choose(alice, [shorter, picture, longer], "Attach", "Photos and videos");
    await pictures(alice, ".tray", 1);
    writeFileSync(shorter, "9");
    writeFileSync(longer, "900");
    writeFileSync(picture, content.toReversed());
    await alice.fill({ Caption: "the offer" });
    for (const name of ["a.txt", "c.jpg", "b.txt"]) {
      await alice.click("Send");
      await alice.wasTold(`${name} has changed`);
      await alice.until("the caption is back", () => alice.page.$eval("textarea", (it) => it.value === "the offer"));
      await alice.click(`Remove ${name}`);
    }
  });

  await step("the file can be attached again, and a prepared photo may be deleted", async () => {
    writeFileSync(picture, content);
    await choose(alice, [longer, picture], "Attach", "Photos and videos");
    await pictures(alice, ".tray", 1);
    rmSync(picture);
    await alice.click("Send");
    const { files } = await arrived("the offer");
    assert.deepEqual([Buffer.from(await bytesOf(files[0]!)), files[1]!.width], [readFileSync(longer), 60]);
  });
}
