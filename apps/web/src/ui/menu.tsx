import type { ComponentChild } from "preact";
import { isRightToLeft } from "../base/language.ts";
import { Modal, dismiss, show } from "./dialog.tsx";
import { Icon, type IconName } from "./icon.tsx";

export interface Action {
  icon: IconName;
  label: string;
  run(): unknown;
  isDangerous?: boolean;
}

/** Entries that are not objects are left out, so a list can have conditions. */
export type Actions = (Action | false | undefined)[];

/** The distance of a menu from the edges of the window, in pixels. */
const MARGIN = 8;

/** Moves the focus among the elements that match `selector` with the arrow keys, Home and End. */
export function moveFocus(event: KeyboardEvent, selector: string): void {
  const all = [...(event.currentTarget as Element).querySelectorAll<HTMLElement>(selector)];
  const at = all.findIndex((element) => element.contains(event.target as Node));
  const last = all.length - 1;
  const next = { ArrowDown: at + 1, ArrowUp: at < 0 ? last : at - 1, Home: 0, End: last }[event.key];
  // With Alt, the arrows change the chat.
  if (next === undefined || event.altKey) return;
  event.preventDefault();
  all[next]?.focus();
}

/** Shows content beside the pointer or the element of an event. On a phone it is a sheet. */
export function showPopup(event: Event, label: string, content: ComponentChild): void {
  event.preventDefault();
  const { clientX, clientY } = event as MouseEvent;
  const anchor =
    event.type === "contextmenu"
      ? new DOMRect(clientX, clientY)
      : ((event.currentTarget ?? event.target) as Element).getBoundingClientRect();
  const place = ({ style, offsetWidth, offsetHeight }: HTMLElement) => {
    const [near, far] = isRightToLeft()
      ? [innerWidth - anchor.right, innerWidth - anchor.left]
      : [anchor.left, anchor.right];
    const start = near + offsetWidth + MARGIN < innerWidth ? near : far - offsetWidth;
    const top = anchor.bottom + offsetHeight + MARGIN < innerHeight ? anchor.bottom : anchor.top - offsetHeight;
    style.setProperty("--start", `${Math.max(MARGIN, start)}px`);
    style.setProperty("--top", `${Math.max(MARGIN, top)}px`);
  };
  show(
    <Modal label={label} class="popup" onOpen={place}>
      <div class="sheet" onKeyDown={(key) => moveFocus(key, "button")}>
        {content}
      </div>
    </Modal>,
  );
}

export function showMenu(event: Event, label: string, actions: Actions, above?: ComponentChild): void {
  const entry = ({ icon, label, run, isDangerous }: Action) => (
    <button role="menuitem" class={isDangerous ? "line danger" : "line"} onClick={() => (dismiss(), run())}>
      <Icon name={icon} />
      {label}
    </button>
  );
  showPopup(
    event,
    label,
    <>
      {above}
      <div role="menu" aria-label={label}>
        {actions.map((action) => action && entry(action))}
      </div>
    </>,
  );
}
