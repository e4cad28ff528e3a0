// The start of each bundle. It runs the functions that a test sends with `App.run`.

import "./globals.ts";
import * as React from "react";
import * as renderer from "react-test-renderer";
import * as rove from "rove-react-native";
import { first, textsOf, textsUntil } from "../../../web/test/support/feeds.ts";
import { functions, host, peer } from "./host.ts";

/** A place for the objects that several functions of a test use. */
const kept = {} as { client: rove.Client; chat: rove.Conversation; [name: string]: unknown };
const inside = { rove, React, renderer, host, peer, kept, first, textsOf, textsUntil };

export type Inside = typeof inside;

// oxlint-disable-next-line no-eval -- the source is that of a test
functions.run = (source: string, args: unknown[]) => (0, eval)(`(${source})`)(inside, ...args);
void peer.call("loaded");
