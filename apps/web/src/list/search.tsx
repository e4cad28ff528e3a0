// The state of the search field.

import { signal } from "@preact/signals";
import { createRef } from "preact";
import { HOME, goUp } from "../state/route.ts";

export const query = signal("");
/** The conversation to which the search is limited. */
export const scope = signal<{ id: string; title: string }>();
export const searchField = createRef<HTMLInputElement>();

export function searchIn(id: string, title: string): void {
  scope.value = { id, title };
  // A phone hides the list while a conversation is open.
  if (!searchField.current?.offsetParent) goUp(HOME);
  setTimeout(() => searchField.current?.select(), 100);
}
