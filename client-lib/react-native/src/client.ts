// The API of `rove-client`, without its functions for bundlers and tabs.

import "./async-iterator.ts";

export * from "rove-client/portable";
export type { DeviceFile } from "./device-file.ts";
