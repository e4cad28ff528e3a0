export * from "./client.ts";
export * from "../../react/src/hooks/index.ts";
export * from "./notifications.ts";
