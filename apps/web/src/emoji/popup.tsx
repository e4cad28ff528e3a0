// The way to the emoji for the first screen, which loads none of them.

import { part } from "../later.tsx";
import { showPopup } from "../ui/menu.tsx";

declare module "../later.tsx" {
  interface Parts {
    emoji: typeof import("./picker.tsx") & typeof import("./typing.tsx");
  }
}

export const emoji = part("emoji");

/** Shows the picker beside the element of an event. It has its size before it has loaded. */
export function showPicker(event: Event, label: string, onPick: (emoji: string) => unknown): void {
  showPopup(
    event,
    label,
    <div class="picker">
      <emoji.Later show={({ Picker }) => <Picker onPick={onPick} />} />
    </div>,
  );
}
