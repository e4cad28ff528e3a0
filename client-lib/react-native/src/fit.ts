// Lets the compiler check that the C API serves the classes of client-lib/web, which are typed for
// the wasm. It has no code.

import type * as Wasm from "rove-client/porting";
import type * as C from "../../c/calls.d.ts";

/** The calls behind `#files`, those for tabs, and Web Push. */
type OnlyWasm =
  | `shell.${string}`
  | "checkFiles"
  | "checkLocation"
  | "checkPath"
  | "downloadPause"
  | "findPost"
  | "formatOf"
  | "isSmallJpeg"
  | "registerPush"
  | "setAvatar"
  | "setPicture";

interface Call {
  args: unknown;
  result: unknown;
}

type Fits<Given extends Call, Taken> = Taken extends Call
  ? [Given["args"], Taken["result"]] extends [Taken["args"], Given["result"]]
    ? true
    : false
  : false;

/** The names in `Given` that `Taken` lacks, or has with other types. */
type Misfits<Given extends Record<keyof Given, Call>, Taken> = {
  [N in keyof Given]: N extends keyof Taken ? (Fits<Given[N], Taken[N]> extends true ? never : N) : N;
}[keyof Given];

type None<Names extends never> = Names;

export type CallsFit = None<Exclude<Misfits<Wasm.Calls, C.Calls>, OnlyWasm>>;
export type FeedsFit = None<Misfits<Wasm.Feeds, C.Feeds>>;
