// The scripts of the late parts. This file runs before any file that loads one.

import { supplyParts } from "./later.tsx";

supplyParts({
  emoji: () => import("./late/emoji.ts"),
  extras: () => import("./late/extras.ts"),
  "sign-on": () => import("./late/sign-on.ts"),
});
