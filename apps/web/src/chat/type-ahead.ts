// Takes typed keys to the composer, also those that come before it is drawn.

import { opensFirst } from "../actions/search.tsx";
import { entersText, isCommand } from "../base/keys.ts";
import { route } from "../state/route.ts";

/** 1 s: if Enter in the search has opened nothing by then, the keys belong to the search. */
const SEARCH_MS = 1_000;
/** 16 ms: one frame. */
const CHECK_MS = 16;

let held: { keys: string[]; sinceMs: number; timer: ReturnType<typeof setInterval> } | undefined;

/** Moves the focus to a composer, so that the browser puts the pressed key there. */
export function focusComposer(target: Element): void {
  if (!route.value.conversation || target.closest("input, textarea, select")) return;
  const fields = [...document.querySelectorAll<HTMLElement>(".composer textarea")].filter(
    (field) => getComputedStyle(field).visibility === "visible",
  );
  (fields.find((field) => target.closest(".panel")?.contains(field)) ?? fields[0])?.focus();
}

/** Returns whether the address names a chat that is not drawn yet. */
function isOpening(): boolean {
  const wanted = /^#\/c\/(\w+)(\?|$)/.exec(location.hash)?.[1];
  return !!wanted && (wanted !== route.value.conversation || !!document.querySelector("main.chat:empty"));
}

function release(): void {
  if (!held || isOpening() || (opensFirst.value && performance.now() < held.sinceMs + SEARCH_MS)) return;
  const { keys, timer } = held;
  held = undefined;
  clearInterval(timer);
  focusComposer(document.activeElement ?? document.body);
  if (keys.length > 0) document.execCommand("insertText", false, keys.join(""));
}

function hold(event: KeyboardEvent): void {
  release();
  const { key } = event;
  const isElsewhere = document.activeElement?.closest("input, dialog");
  if (!(opensFirst.value || (isOpening() && !isElsewhere)) || isCommand(event) || event.isComposing) return;
  if (entersText(event) && key !== "Dead") {
    held ??= { keys: [], sinceMs: performance.now(), timer: setInterval(release, CHECK_MS) };
    held.keys.push(key);
  } else if (held && key === " ") held.keys.push(key);
  else if (held && key === "Backspace") held.keys.pop();
  // Enter sends nothing to a chat that the user has not seen.
  else if (held && key === "Enter") held.keys.push("\n");
  else return;
  event.preventDefault();
  event.stopPropagation();
}

addEventListener("keydown", hold, { capture: true });
