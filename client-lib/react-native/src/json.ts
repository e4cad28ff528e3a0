// The JSON of the C API; `client-lib/c/src/json.rs` is the other half.

import { RoveError } from "rove-client/porting";

/** Bytes in JSON. */
export interface Base64 {
  readonly base64: string;
}

/** The bytes that go into one call of `String.fromCharCode`, whose arguments are limited. */
const PIECE = 8_192;
/** `JSON.stringify` escapes only those halves of a surrogate pair that stand alone. */
const ESCAPES = /\\(?:ud[89a-f][0-9a-f]{2}|.)/g;

export function toBase64(bytes: Uint8Array): string {
  let text = "";
  for (let at = 0; at < bytes.length; at += PIECE) text += String.fromCharCode(...bytes.subarray(at, at + PIECE));
  return btoa(text);
}

function replace(name: string, value: unknown): unknown {
  if (value instanceof Uint8Array) return { base64: toBase64(value) } satisfies Base64;
  // JSON would make it `null`, which means that the argument is absent.
  if (typeof value === "number" && !Number.isFinite(value)) throw new Error(`\`${name}\` is ${value}`);
  return value;
}

/** Encodes arguments. As in a browser, half of an emoji becomes the replacement character. */
export function encode(args: object): string {
  try {
    const json = JSON.stringify(args, replace);
    return json.includes("\\ud") ? json.replace(ESCAPES, (escape) => (escape.length > 2 ? "\ufffd" : escape)) : json;
  } catch (error) {
    const message = `an argument is not plain data: ${(error as Error).message}`;
    throw new RoveError({ kind: "invalidInput", code: "invalidArgument", message });
  }
}

export function decode(json: string): unknown {
  const value: unknown = JSON.parse(json);
  return (json.includes('{"base64":') ? withBytes(value) : value) ?? undefined;
}

/** Replaces all `Base64` by bytes, except in the fields `data`, which have the app's own JSON. */
function withBytes(value: unknown): unknown {
  if (typeof value !== "object" || value === null) return value;
  if ("base64" in value) return bytesOf(atob((value as Base64).base64));
  const fields = value as Record<string, unknown>;
  for (const name of Object.keys(fields)) if (name !== "data") fields[name] = withBytes(fields[name]);
  return fields;
}

function bytesOf(binary: string): Uint8Array {
  const bytes = new Uint8Array(binary.length);
  for (let at = 0; at < bytes.length; at++) bytes[at] = binary.charCodeAt(at);
  return bytes;
}
