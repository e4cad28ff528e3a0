// Single sign-on. It loads when the user begins one, or returns from the provider.

export { finish } from "../sign-on/finish.tsx";
export { start } from "../sign-on/flow.ts";
