// The open groups that this page has heard of.

import { computed, signal } from "@preact/signals";
import type { OpenGroup } from "rove-client";
import { connection, isTeam } from "./session.ts";
import { browseGroups, firstPages } from "./team.ts";

/** 5 pages are 160 groups. A team with more is asked for single words. */
const PAGES = 5;
/** 5 s: a message may name a group that was opened a moment ago. */
const FRESH_MS = 5_000;
/** 10 minutes: a list that is only the beginning costs several requests, and helps little. */
const PARTIAL_FRESH_MS = 600_000;
/** The words that the page remembers: more than those on a screen of messages. */
const WORDS = 100;

/** The answer for each word, oldest first. The empty word has the list itself. */
const answers = signal(new Map<string, readonly OpenGroup[]>());
const asked = new Map<string, { untilMs: number; done: Promise<void> }>();
let isWhole = true;

export const openGroups = computed(() => [
  ...new Map([...answers.value.values()].flat().map((it) => [it.id, it])).values(),
]);

function keep(word: string, groups: readonly OpenGroup[]): void {
  const others = [...answers.peek()].filter(([other]) => other !== word && asked.has(other));
  answers.value = new Map([...(isWhole ? [] : others), [word, groups]]);
}

function once(word: string, freshMs: number, load: () => Promise<void>): Promise<void> {
  const last = asked.get(word);
  if (last && Date.now() < last.untilMs) return last.done;
  const done = load().catch(() => void asked.delete(word));
  asked.set(word, { untilMs: Date.now() + freshMs, done });
  if (asked.size > WORDS) asked.delete([...asked.keys()].find(Boolean)!);
  return done;
}

const isDue = () => isTeam() && connection.peek().status === "connected";

/** Loads the list, or its beginning. The requests contain no words of the user. */
export async function listOpenGroups(): Promise<void> {
  if (!isDue()) return;
  await once("", isWhole ? FRESH_MS : PARTIAL_FRESH_MS, async () => {
    const { items, cursor } = await firstPages(browseGroups, PAGES);
    isWhole = !cursor;
    keep("", items);
  });
}

/** Loads the groups that words may name. The server gets the words. */
export async function lookUpGroups(words: readonly string[]): Promise<void> {
  if (!isDue()) return;
  await listOpenGroups();
  for (const word of isWhole ? [] : words) {
    await once(word, FRESH_MS, async () => keep(word, (await browseGroups(word)).items));
  }
}
