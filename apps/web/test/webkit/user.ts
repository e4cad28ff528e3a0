// A script in the page that acts as Alice, for a window without WebDriver. She signs up, opens the
// first conversation, and follows each order that arrives there.

import { dropPicture } from "./drop.ts";

async function until<T>(check: () => T): Promise<NonNullable<T>> {
  for (;;) {
    const found = check();
    if (found) return found;
    await new Promise((resolve) => setTimeout(resolve, 50));
  }
}

const element = (selector: string, text = "") =>
  until(() => [...document.querySelectorAll<HTMLInputElement>(selector)].find((it) => it.textContent!.includes(text)));

const texts = () => [...document.querySelectorAll("main [data-delivery=posted] .text")].map((it) => it.textContent!);

async function fill(selector: string, value: string): Promise<HTMLInputElement> {
  const field = Object.assign(await element(selector), { value });
  field.dispatchEvent(new Event("input", { bubbles: true }));
  return field;
}

async function say(text: string): Promise<void> {
  (await fill("textarea", text)).dispatchEvent(new KeyboardEvent("keydown", { key: "Enter", bubbles: true }));
  await until(() => texts().includes(text));
}

const isReloaded = location.hash.startsWith("#/c/");
if (isReloaded) {
  await until(() => texts().at(-1) === "!reload");
  await say(`I see ${texts().join(", ")}`);
} else {
  (await element("button", "Create an account")).click();
  await element("h1", "Create your account");
  await fill("[name=handle]", "alice");
  (await fill("[name=password]", "plum tree ladder")).form!.requestSubmit();
  (await element(".row a")).click();
  // Each order counts once: a new engine may show the last answer as unsent for a moment.
  const orders = () => texts().flatMap((text) => (text.startsWith("!") ? [text.slice(1)] : []));
  for (let count = 0; ; count++) {
    const order = await until(() => orders()[count]);
    if (order === "reload") break;
    if (order === "picture") await dropPicture("dot.png", "image/png", 9, 9).then(() => element(".tray li"));
    await say(order);
  }
  location.reload();
}
