// The encoding of values between TypeScript and the wasm; `wasm/src/value.rs` is the other half.
//
// A value is a type byte and a number in LEB128. The number is the value itself, or the length of
// what follows. There are no negative numbers and no fractions.

import { RoveError } from "./error.ts";

const [NOTHING, BOOLEAN, NUMBER, TEXT, BYTES, LIST, RECORD, JSON_TEXT] = [0, 1, 2, 3, 4, 5, 6, 7];
/** The engine's limit of nested lists and records. It also ends a cycle. */
const MAX_DEPTH = 16;

const encoder = new TextEncoder();
const decoder = new TextDecoder("utf-8", { ignoreBOM: true });

/** Encodes a value, and returns its bytes in pieces. It throws if the value has no encoding. */
export function encode(root: unknown): ArrayLike<number>[] {
  const pieces: ArrayLike<number>[] = [];
  const head = (type: number, number: number) => {
    const bytes = [type];
    for (; number >= 128; number = Math.floor(number / 128)) bytes.push((number % 128) + 128);
    pieces.push([...bytes, number]);
  };
  const put = (value: unknown, depth: number) => {
    if (value === undefined || value === null) head(NOTHING, 0);
    else if (typeof value === "boolean") head(BOOLEAN, Number(value));
    else if (typeof value === "number" && Number.isSafeInteger(value) && value >= 0) head(NUMBER, value);
    else if (typeof value === "string" || value instanceof Uint8Array) {
      const bytes = typeof value === "string" ? bytesOf(value) : value;
      head(typeof value === "string" ? TEXT : BYTES, bytes.length);
      pieces.push(bytes);
    } else if (typeof value === "object" && depth < MAX_DEPTH) {
      const parts: unknown[] = Array.isArray(value) ? value : Object.entries(value).flat();
      head(Array.isArray(value) ? LIST : RECORD, parts.length);
      for (const part of parts) put(part, depth + 1);
    } else {
      const message =
        typeof value === "number" ? `${value} is not a whole number from 0` : "an argument is not plain data";
      throw new RoveError({ kind: "invalidInput", code: "invalidArgument", message });
    }
  };
  put(root, 0);
  return pieces;
}

/** Up to this length, a loop is faster than the browser's codec. Most texts are field names. */
const SHORT_TEXT = 24;

function textOf(bytes: Uint8Array, from: number, to: number): string {
  let text = "";
  if (to - from <= SHORT_TEXT)
    for (; from < to && bytes[from]! < 128; from++) text += String.fromCharCode(bytes[from]!);
  return from < to ? text + decoder.decode(bytes.subarray(from, to)) : text;
}

function bytesOf(text: string): ArrayLike<number> {
  if (text.length > SHORT_TEXT) return encoder.encode(text);
  const codes = [];
  for (let at = 0; at < text.length; at++) codes.push(text.charCodeAt(at));
  return codes.every((code) => code < 128) ? codes : encoder.encode(text);
}

/** Decodes a value of the engine. The result does not refer to `bytes`. */
export function decode(bytes: Uint8Array): unknown {
  let at = 0;
  const get = (): unknown => {
    const type = bytes[at++];
    let number = 0;
    for (let scale = 1, byte = 128; byte >= 128; scale *= 128) number += ((byte = bytes[at++] ?? 0) % 128) * scale;
    switch (type) {
      case BOOLEAN:
        return number > 0;
      case NUMBER:
        return number;
      case TEXT:
        return textOf(bytes, at, (at += number));
      case JSON_TEXT:
        return JSON.parse(decoder.decode(bytes.subarray(at, (at += number))));
      case BYTES:
        return bytes.slice(at, (at += number));
      case LIST: {
        const list = [];
        while (number-- > 0) list.push(get());
        return list;
      }
      case RECORD: {
        const record: Record<string, unknown> = {};
        for (; number > 0; number -= 2) record[get() as string] = get();
        return record;
      }
      default:
        return undefined;
    }
  };
  return get();
}
