export * from "./client.ts";
export * from "rove-react/hooks";
export * from "./notifications.ts";
