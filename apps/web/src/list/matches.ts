// Runs a search in the whole history, step by step.

import { useEffect, useRef, useState } from "preact/hooks";
import type { FoundMessage, HistorySearchOptions, SearchResults } from "rove-client";
import { client, connection } from "../state/session.ts";

/** The messages of a first list, and those that "Show more" adds. */
const PAGE = 50;
/** 200 ms: a pause in typing, so that not every letter asks the server. */
const PAUSE_MS = 200;

interface Progress {
  /** Names the search to which the rest belongs. */
  key?: string;
  found: FoundMessage[];
  last?: SearchResults;
  error?: unknown;
}

/** Returns the matches so far. Those of the last search stay until the first step has ended. */
export function useMatches(text: string, options: HistorySearchOptions, isWanted: boolean) {
  const [round, setRound] = useState(0);
  const key = JSON.stringify([text, options, round]);
  const [progress, setProgress] = useState<Progress>({ found: [] });
  const [wanted, setWanted] = useState({ key, count: PAGE });
  const isCurrent = progress.key === key;
  const { found, last, error } = progress;
  const count = wanted.key === key ? wanted.count : PAGE;
  const isRunning = isWanted && (!isCurrent || (!error && !!last?.next && found.length < count));

  const steps = useRef(0);
  useEffect(() => {
    if (!isRunning) return;
    let isOver = false;
    const before = isCurrent ? progress : { found: [] };
    steps.current = isCurrent ? steps.current + 1 : 0;
    const step = () =>
      client.searchHistory(text, { ...options, limit: PAGE, after: isCurrent ? last?.next : undefined }).then(
        (last) => isOver || setProgress({ key, found: [...before.found, ...last.messages], last }),
        (error) => isOver || setProgress({ ...before, key, error }),
      );
    const timer = setTimeout(() => void step(), steps.current === 1 ? PAUSE_MS : 0);
    return () => ((isOver = true), clearTimeout(timer));
  }, [key, progress, isRunning]);

  const retry = () => setRound(round + 1);
  const mayImprove =
    isCurrent && !options.local && last?.partial === "offline" && connection.value.status === "connected";
  useEffect(() => {
    if (mayImprove) retry();
  }, [mayImprove]);

  // The preview only fills the list. Beyond it, "Show more" would insert messages above the end.
  const preview = last?.preview.slice(0, Math.max(0, count - found.length)) ?? [];
  return {
    messages: isWanted ? [...found, ...preview] : [],
    isCurrent: isCurrent || !isWanted,
    isRunning,
    percent: isCurrent ? (last?.percent ?? 0) : 0,
    partial: isWanted && isCurrent && !options.local ? last?.partial : undefined,
    error: isWanted && isCurrent ? error : undefined,
    more: isWanted && !isRunning && !error && last?.next ? () => setWanted({ key, count: count + PAGE }) : undefined,
    retry,
  };
}
