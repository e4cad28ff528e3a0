// Three nodes behind a round trip of 3 s and 16 kbit/s. It takes minutes, so it is a long test.

import assert from "node:assert/strict";
import { type TestContext, test } from "node:test";
import { type Carrier, Client } from "rove-client";
import { BROWSERS, PASSWORD, launch, startCluster, until } from "../support/index.ts";
import { SlowLink } from "../support/slow.ts";
import { env } from "./site.ts";

/** Runs in Node or in a page. It logs in, and sends a text and a file. Returns the times. */
async function story(server: string, password: string, carriers: Carrier[] | null, Kind = app.Client): Promise<string> {
  const [beganMs, times] = [Date.now(), [] as string[]];
  const note = (step: string) => times.push(`${step} after ${Math.round((Date.now() - beganMs) / 1_000)} s`);
  const client = await Kind.signUp(server, "rover", password, { carriers: carriers ?? undefined });
  note("signed up");
  try {
    await client.connected();
    note(`on ${client.state.carrier}`);
    const notes = await client.notes();
    await (await notes.send("hello")).posted();
    note("posted");
    const content = "x".repeat(20_000);
    await (await notes.sendFiles([{ data: new Blob([content]), name: "x.txt" }])).posted();
    note("uploaded");
    // The device reads its own copy until it has stored the message.
    await (await notes.send("bye")).posted();
    const file = await client.download((await notes.items()).at(-2)!.files[0]!);
    if ((await file.text()) === content) note("downloaded");
    return times.join(", ");
  } finally {
    await client.close();
  }
}

async function start(t: TestContext) {
  const link = new SlowLink(t);
  const [node] = await startCluster(t, { env, advertise: (place) => link.add(place) });
  return { link, pin: node!.pin, front: link.fronts.get(node!.place)! };
}

async function inNode(t: TestContext): Promise<string> {
  const { link, pin } = await start(t);
  link.isSlow = true;
  return story(`rove://${[...link.fronts.values()].join()}?pin=${pin}`, PASSWORD, null, Client);
}

async function inChromium(t: TestContext, hasUdp: boolean, carriers: Carrier[] | null): Promise<string> {
  const [{ link, front }, browser] = await Promise.all([start(t), launch(t, "chromium")]);
  const page = await browser.newPage();
  await until("the page may use all nodes", async () => {
    const policy = (await page.goto(`https://${front}`))!.headers()["content-security-policy"]!;
    return [...link.fronts.values()].every((node) => policy.includes(node));
  });
  // The wasm of the tests is too large for this link.
  await page.evaluate(() => app.Client.open().catch(() => {}));
  Object.assign(link, { isSlow: true, hasUdp }).cut();
  // One call of Puppeteer must end within 3 minutes.
  const args = JSON.stringify([`https://${front}`, PASSWORD, carriers]);
  await page.evaluate(`void (${String(story)})(...${args}).catch(String).then((times) => console.info(times))`);
  return new Promise((resolve) => page.on("console", (line) => line.type() === "info" && resolve(line.text())));
}

test("a slow link", { skip: !BROWSERS.includes("chromium"), concurrency: true, timeout: 600_000 }, async (t) => {
  const cases: Record<string, (t: TestContext) => Promise<string>> = {
    Node: inNode,
    "Chromium on WebTransport": (t) => inChromium(t, true, ["webtransport"]),
    "Chromium without UDP": (t) => inChromium(t, false, null),
  };
  await Promise.all(
    Object.entries(cases).map(([name, run]) =>
      t.test(name, async (t) => {
        const times = await run(t);
        t.diagnostic(times);
        assert.match(times, /downloaded/);
      }),
    ),
  );
});
