// Tells whether the user can see a timeline. Its messages then become read, and do not notify.

import { signal } from "@preact/signals";
import { route } from "./route.ts";
import { isVisible } from "./session.ts";

/** In such a window, a panel covers the conversation: see `layout.css`. */
const narrow = matchMedia("(width < 1140px)");
const isNarrow = signal(narrow.matches);
narrow.onchange = () => (isNarrow.value = narrow.matches);

const hasFocus = signal(document.hasFocus());
// A page that returns from the background may get the focus without its event.
for (const type of ["focus", "blur", "visibilitychange", "pointerup"]) {
  addEventListener(type, () => (hasFocus.value = document.hasFocus()));
}

/** Returns whether the active window shows the open conversation, or its thread with this root. */
export function isInFront(root?: number): boolean {
  const { thread, panel } = route.value;
  return isVisible.value && hasFocus.value && !(!root && isNarrow.value && (thread || panel));
}
