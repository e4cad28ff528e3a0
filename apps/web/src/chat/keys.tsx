// The keys that work everywhere, and the list of all keys.

import { changeChat } from "../actions/neighbour.ts";
import { entersText, isCommand, shortcutOf } from "../base/keys.ts";
import { t } from "../base/language.ts";
import { phase } from "../state/session.ts";
import { Section } from "../ui/basics.tsx";
import { Dialog, show } from "../ui/dialog.tsx";
import { focusComposer } from "./type-ahead.ts";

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
      [t("Move through the links and buttons of a message"), t("key|Tab")],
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

addEventListener("keydown", (event) => {
  const { key, altKey, shiftKey } = event;
  if (event.defaultPrevented || phase.value !== "loggedIn" || document.querySelector("dialog[open]")) return;
  if (altKey && !isCommand(event) && (key === "ArrowUp" || key === "ArrowDown")) {
    event.preventDefault();
    changeChat(key === "ArrowDown", shiftKey);
  } else if (shortcutOf(event) === "/") {
    event.preventDefault();
    showKeys();
  } else if (entersText(event)) {
    focusComposer(event.target as Element);
  }
});
