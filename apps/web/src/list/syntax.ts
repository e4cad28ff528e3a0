// The filters that a user types into the search field, such as `from:bob`.

import { useEffect, useState } from "preact/hooks";
import type { HistorySearchOptions } from "rove-client";
import { t } from "../base/language.ts";
import { describe, ignore } from "../state/errors.ts";
import { useLoad } from "../state/hooks.ts";
import { route } from "../state/route.ts";
import { client, connection } from "../state/session.ts";

/** 200 ms: a pause in typing, so that not every letter of a name asks the server. */
const PAUSE_MS = 200;

const FILTERS = ["from:ada", "in:here", "since:3d", "before:2025-01-31", "has:file"];
const DATES = ["2025-01-31", "yesterday", "3d"];

interface Typed {
  /** The words without the filters. */
  text: string;
  options?: HistorySearchOptions;
  author?: string;
  /** Tells the user why nothing is searched. */
  problem?: string;
}

/** Returns the moment that a word names in the time zone of the browser. */
async function readDate(word?: string): Promise<number | undefined> {
  if (!word) return undefined;
  const now = new Date();
  const date = await client.parseSearchDate(word, +now, +now - now.getTimezoneOffset() * 60_000);
  if (!date?.isLocal) return date?.timeMs;
  // Without its "Z", the text is a local time.
  return Math.max(0, Date.parse(new Date(date.timeMs).toISOString().slice(0, -1)));
}

async function read(line: string, open?: string): Promise<Typed> {
  const typed = await client.parseSearch(line).catch(ignore);
  if (!typed)
    return { text: line, problem: t("Write filters like these: {examples}", { examples: FILTERS.join(" ") }) };
  const { text, author, here, files, since, before } = typed;
  const fromMs = await readDate(since);
  const untilMs = await readDate(before);
  const word = (fromMs === undefined && since) || (untilMs === undefined && before);
  if (word) {
    return {
      text,
      problem: t("{word} is not a clear date. Examples: {examples}", { word, examples: DATES.join(", ") }),
    };
  }
  if (here && !open) return { text, problem: t("Open a chat to search in it.") };
  const options = {
    ...(here && { conversation: open }),
    ...(files && { files }),
    ...(since && { fromMs }),
    ...(before && { untilMs }),
  };
  return { text, author, options };
}

/** Returns the words and the filters of a line, or nothing while the client reads it. */
export function useTyped(line: string, scope?: string): Typed | undefined {
  const mayHaveFilters = /[:：]/.test(line);
  // Opening a result must not start the search again.
  const { value } = useLoad(
    async () => mayHaveFilters && { line, typed: await read(line, scope ?? route.peek().conversation) },
    [line, scope],
  );
  if (!mayHaveFilters) return { text: line };
  return value && value.line === line ? value.typed : undefined;
}

/** Returns the account that `from:` names, or nothing while the client looks for it. */
export function useAuthor(name: string | undefined, isLocal: boolean): { id?: string; problem?: string } | undefined {
  const [answer, setAnswer] = useState<{ key: string; id?: string; problem?: string }>();
  const key = `${isLocal} ${name}`;
  useEffect(() => {
    if (!name) return;
    let isOver = false;
    const problem = t("Nobody with the username {name} was found.", { name });
    const find = () =>
      client.findAuthor(name, isLocal).then(
        (id) => isOver || setAnswer(id ? { key, id } : { key, problem }),
        (error) => isOver || setAnswer({ key, problem: describe(error) }),
      );
    const timer = setTimeout(() => void find(), PAUSE_MS);
    return () => ((isOver = true), clearTimeout(timer));
  }, [key, connection.value.status === "connected"]);
  if (!name) return {};
  return answer?.key === key ? answer : undefined;
}
