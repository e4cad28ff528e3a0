// The state of the search field.

import { signal } from "@preact/signals";
import { createRef } from "preact";
import type { Account } from "rove-client";
import { HOME, goUp, route } from "../state/route.ts";

export interface Filters {
  author?: Account;
  /** The first and the last day, as `2026-11-24`. */
  from?: string;
  until?: string;
  files?: boolean;
}

export const query = signal("");
/** The conversation to which the search is limited. */
export const scope = signal<{ id: string; title: string }>();
/** While it is present, the results are shown also without a text. */
export const filters = signal<Filters>();
/** True from Enter until the first result is there to be opened. */
export const opensFirst = signal(false);
export const searchField = createRef<HTMLInputElement>();

route.subscribe(({ conversation }) => {
  if (conversation && conversation !== scope.peek()?.id) scope.value = undefined;
});

export function searchIn(id: string, title: string): void {
  scope.value = { id, title };
  // A phone hides the list while a conversation is open.
  if (!searchField.current?.offsetParent) goUp(HOME);
  setTimeout(() => searchField.current?.select(), 100);
}

export function endSearch(): void {
  query.value = "";
  scope.value = filters.value = undefined;
  opensFirst.value = false;
}
