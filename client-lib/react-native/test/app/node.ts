// The parts of Node's modules that the scenarios of client-lib/web use.

import { functions } from "./host.ts";

type Work = (context: { after(cleanUp: () => unknown): void }) => unknown;

const tests = new Map<string, Work>();
const befores: (() => unknown)[] = [];

export const test = (name: string, ...rest: [...unknown[], Work]) => void tests.set(name, rest.at(-1) as Work);
export const describe = (_name: string, _options: object, define: () => void) => define();
export const before = (work: () => unknown) => void befores.push(work);
/** The end of the process cleans up. */
export const after = () => {};
export const join = (...parts: string[]) => parts.join("/");
export const copyFileSync = undefined;

functions.testNames = () => [...tests.keys()];
functions.runTest = async (name: string) => {
  for (const work of befores.splice(0)) await work();
  const cleanUps: (() => unknown)[] = [];
  await tests.get(name)!({ after: (cleanUp) => void cleanUps.push(cleanUp) });
  for (const cleanUp of cleanUps) await cleanUp();
};
