// `rove-client/porting`: what the `#platform` and the `#files` of another platform need. The classes
// of `portable.ts` import those two, so this file must not load them.

export type { Caller } from "./caller.ts";
export type { Calls, Feeds } from "./calls.ts";
export { RoveError, damaged, unreadable } from "./error.ts";
export { bars } from "./files/waveform.ts";
export type { Files } from "./open.ts";
export type { ArgsOf, Port } from "./port.ts";
export { Turns } from "./turns.ts";
