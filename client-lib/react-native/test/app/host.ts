import { type Functions, Peer } from "../support/peer.ts";

/** The functions of test/host/host.cpp. */
interface Host {
  send(line: string): void;
  now(): number;
  timeDirectCall(client: number, name: string, args: string): number;
  setOnScreen(isOnScreen: boolean): void;
  setNetwork(isAvailable: boolean): void;
  runJob(timeoutMs: number): number;
  isJobScheduled(): boolean;
}

export const { host } = globalThis as unknown as { host: Host };

/** The functions that the test in Node can call. */
export const functions: Functions = {};
export const peer = new Peer((line) => host.send(line), functions);

Object.assign(globalThis, { receive: (line: string) => void peer.receive(line) });
