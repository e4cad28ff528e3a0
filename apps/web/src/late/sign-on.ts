// Single sign-on. It loads when the user begins one, or returns from the provider.

export { finish } from "../entry/finish.tsx";
export { start } from "../entry/flow.ts";
