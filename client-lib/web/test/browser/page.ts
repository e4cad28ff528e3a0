// The script of the page in the browser tests. It uses the built package, as an app would.

import * as rove from "rove-client";
import { IndexedStore } from "../../src/browser/store.ts";
import * as feeds from "../support/feeds.ts";
import * as contract from "../support/store-contract.ts";

const helpers = { ...rove, ...feeds, ...contract, IndexedStore };

declare global {
  /** What the tests use in a page, and what they keep there between their steps. */
  var app: typeof helpers & { client: rove.Client; chat: rove.Conversation; waiting: Promise<unknown> };
}

globalThis.app = helpers as typeof app;
