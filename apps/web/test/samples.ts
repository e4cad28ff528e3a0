// Files for the tests. They are made on the spot, because the repository keeps no generated files.

import { mkdirSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { crc32, deflateSync } from "node:zlib";
import type { Page } from "puppeteer-core";
import { temporaryDirectory } from "../../../client-lib/web/test/support/index.ts";

/** Writes a file into a new directory, and returns its path. */
export function fileOf(name: string, content: Uint8Array | string): string {
  const path = join(temporaryDirectory(), name);
  mkdirSync(dirname(path), { recursive: true });
  writeFileSync(path, content);
  return path;
}

/** Returns a JPEG of a boat at sea. The hue tells the pictures apart. */
export async function photo(page: Page, hue: number, width = 1200, height = 800): Promise<Uint8Array<ArrayBuffer>> {
  const url = await page.evaluate(
    (hue, width, height) => {
      const canvas = Object.assign(document.createElement("canvas"), { width, height });
      const pen = canvas.getContext("2d")!;
      const fill = (style: string | CanvasGradient, path: string) => (
        (pen.fillStyle = style),
        pen.fill(new Path2D(path))
      );
      pen.scale(width / 100, height / 100);
      const sky = pen.createLinearGradient(0, 0, 0, 64);
      sky.addColorStop(0, `hsl(${hue} 60% 45%)`);
      sky.addColorStop(1, `hsl(${hue + 50} 90% 82%)`);
      fill(sky, "M0 0h100v100H0z");
      fill(`hsl(${hue} 30% 35%)`, "M0 64V48l14-9 12 12 9-4 16 17z");
      fill(`hsl(${hue} 55% 24%)`, "M0 64h100v36H0z");
      fill("white", "M66 26v42H52zM67 34l10 34H67zM52 70h26l-4 6H56z");
      return canvas.toDataURL("image/jpeg", 0.8);
    },
    hue,
    width,
    height,
  );
  return Buffer.from(url.split(",")[1]!, "base64");
}

/** Returns a short WebM video, of 320 by 180 pixels. */
export async function video(page: Page): Promise<Uint8Array<ArrayBuffer>> {
  const bytes = await page.evaluate(async () => {
    const canvas = Object.assign(document.createElement("canvas"), { width: 320, height: 180 });
    const pen = canvas.getContext("2d")!;
    const recorder = new MediaRecorder(canvas.captureStream(), { mimeType: "video/webm;codecs=vp8" });
    const parts: Blob[] = [];
    recorder.ondataavailable = ({ data }) => parts.push(data);
    recorder.start(50);
    // The encoder drops frames on a busy machine, so the loop counts its output and not the time.
    for (let frame = 0; new Blob(parts).size < 2_000; frame++) {
      pen.fillStyle = `hsl(${(150 + frame * 7) % 360} 50% 50%)`;
      pen.fillRect((frame * 37) % 320, 0, frame ? 23 : 320, 180);
      await new Promise(requestAnimationFrame);
    }
    await new Promise((resolve) => ((recorder.onstop = resolve), recorder.stop()));
    return [...new Uint8Array(await new Blob(parts).arrayBuffer())];
  });
  return Uint8Array.from(bytes);
}

/** Returns silence as Opus in Ogg, with one page for each second. */
export function silence(seconds: number): Blob {
  const headers = ["OpusHead\x01\x01\0\0\x80\xbb\0\0\0\0\0", "OpusTags\0\0\0\0\0\0\0\0"];
  const pages = Array.from({ length: seconds + headers.length }, (_, index) => {
    const packets = headers[index] ? [headers[index]] : Array<string>(50).fill("\xf8\xff\xfe");
    const sizes = String.fromCharCode(packets.length, ...packets.map(({ length }) => length));
    const page = Buffer.from("OggS".padEnd(26, "\0") + sizes + packets.join(""), "latin1");
    // The flags of the first and the last page, the number of samples, and the page's number.
    page[5] = index === 0 ? 2 : index > seconds ? 4 : 0;
    page.writeUInt32LE(48_000 * Math.max(0, index - 1), 6);
    page.writeUInt32LE(index, 18);
    let checksum = 0;
    for (const byte of page) {
      checksum ^= byte << 24;
      for (let bit = 0; bit < 8; bit++) checksum = (checksum << 1) ^ (checksum < 0 ? 0x04c1_1db7 : 0);
    }
    page.writeInt32LE(checksum, 22);
    return page;
  });
  return new Blob(pages, { type: "audio/ogg" });
}

/** Returns a valid PNG of 100 million pixels: 12 kB that need 400 MB. */
export function bomb(): Uint8Array<ArrayBuffer> {
  const side = 10_000;
  const word = (number: number) => Buffer.from([number >>> 24, number >>> 16, number >>> 8, number]);
  function chunk(type: string, ...data: Buffer[]) {
    const body = Buffer.concat([Buffer.from(type), ...data]);
    return Buffer.concat([word(body.length - 4), body, word(crc32(body))]);
  }
  return Buffer.concat([
    Buffer.from("\x89PNG\r\n\x1a\n", "latin1"),
    chunk("IHDR", word(side), word(side), Buffer.from([1, 0, 0, 0, 0])),
    chunk("IDAT", deflateSync(Buffer.alloc(side * (1 + side / 8)))),
    chunk("IEND"),
  ]);
}

export const SVG =
  '<svg xmlns="http://www.w3.org/2000/svg" width="9" height="9" onload="alert(1)"><script>alert(2)</script></svg>';
export const HTML = "<!doctype html><script>alert(3)</script><img src=//evil.test/x>";
