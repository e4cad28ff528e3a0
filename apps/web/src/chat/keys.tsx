// The keys that work everywhere, and the list of all keys.

import { route } from "../state/route.ts";
import { phase } from "../state/session.ts";
import { Section } from "../ui/basics.tsx";
import { Dialog, show } from "../ui/dialog.tsx";
import { t } from "../ui/language.ts";

const IS_APPLE = /Mac|iPhone|iPad/.test(navigator.userAgent);
const CTRL = IS_APPLE ? "⌘" : t("key|Ctrl");
const ALT = IS_APPLE ? "⌥" : t("key|Alt");
const SHIFT = t("key|Shift");
const ENTER = t("key|Enter");

/** Each section has a title, and rows of an effect and its keys. */
const SECTIONS: [string, string[][]][] = [
  [
    t("Everywhere"),
    [
      [t("Search for a chat or a message"), CTRL, "K"],
      [t("Previous or next chat"), ALT, "↑ ↓"],
      [t("Previous or next unread chat"), ALT, SHIFT, "↑ ↓"],
      [t("Move through a list, the messages or a menu"), "↑ ↓"],
      [t("Open the menu of a message"), ENTER],
      [t("Close or cancel"), t("key|Esc")],
      [t("Show this list"), CTRL, "/"],
    ],
  ],
  [
    t("Writing"),
    [
      [t("Send"), ENTER],
      [t("New line"), SHIFT, ENTER],
      [t("Edit your last message"), "↑"],
      [t("Bold"), CTRL, "B"],
      [t("Italic"), CTRL, "I"],
      [t("Undo"), CTRL, "Z"],
      [t("Mention a person"), "@"],
      [t("Find an emoji"), ":"],
    ],
  ],
  [
    t("Formatting"),
    [
      [t("Bold"), "*…*"],
      [t("Italic"), "_…_"],
      [t("Strikethrough"), "~…~"],
      [t("Code"), "`…`"],
      [t("Quoted line"), "> …"],
      [t("Item of a list"), "- …"],
    ],
  ],
];

export function showKeys(): void {
  show(
    <Dialog title={t("Keyboard shortcuts")}>
      {SECTIONS.map(([title, rows]) => (
        <Section title={title}>
          <dl class="keys">
            {rows.map(([effect, ...keys]) => (
              <div>
                <dt class="grow">{effect}</dt>
                <dd dir="ltr">
                  {keys.map((key) => (
                    <kbd>{key}</kbd>
                  ))}
                </dd>
              </div>
            ))}
          </dl>
        </Section>
      ))}
    </Dialog>,
  );
}

/** Opens the neighbour of the open chat in the list as it is shown, with its filter. */
function changeChat(isDown: boolean, isUnread: boolean): void {
  const rows = [...document.querySelectorAll<HTMLAnchorElement>(".sidebar .row > a")];
  if (!isDown) rows.reverse();
  // The drawing of the list can lag behind a key that is held down.
  const at = rows.findIndex(({ hash }) => hash.split("?")[0] === location.hash.split("?")[0]);
  const others = [...rows.slice(at + 1), ...rows.slice(0, Math.max(at, 0))];
  const next = others.find((row) => !isUnread || row.parentElement!.dataset.unread === "true");
  next?.scrollIntoView({ block: "nearest" });
  next?.click();
}

/** Moves the focus to a composer, so that the browser puts the pressed key there. */
function focusComposer(target: Element): void {
  if (!route.value.conversation || target.closest("input, textarea, select")) return;
  const fields = [...document.querySelectorAll<HTMLElement>(".composer textarea")].filter(
    (field) => getComputedStyle(field).visibility === "visible",
  );
  (fields.find((field) => target.closest(".panel")?.contains(field)) ?? fields[0])?.focus();
}

addEventListener("keydown", (event) => {
  const { key, altKey, shiftKey, metaKey } = event;
  if (event.defaultPrevented || phase.value !== "loggedIn" || document.querySelector("dialog[open]")) return;
  // Windows reports AltGr, with which many keyboards type `@`, as Ctrl and Alt.
  const isCommand = metaKey || (event.ctrlKey && !altKey);
  if (altKey && !isCommand && (key === "ArrowUp" || key === "ArrowDown")) {
    event.preventDefault();
    changeChat(key === "ArrowDown", shiftKey);
  } else if (isCommand && key === "/") {
    event.preventDefault();
    showKeys();
  } else if (isCommand ? key === "v" : /^(\S|Dead)$/u.test(key)) {
    focusComposer(event.target as Element);
  }
});
