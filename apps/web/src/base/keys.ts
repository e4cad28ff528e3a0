// Reads shortcuts in all keyboard layouts.

type Press = Pick<KeyboardEvent, "key" | "code" | "ctrlKey" | "metaKey" | "altKey" | "shiftKey">;

/**
 * Returns the small letter or the sign that is pressed with Ctrl or ⌘, and otherwise "".
 *
 * A Latin layout keeps its letters, wherever they are. In other scripts, a key has the letter of
 * the US layout. Windows reports AltGr as Ctrl and Alt, so nothing with Alt is a shortcut.
 */
export function shortcutOf({ key, code, ctrlKey, metaKey, altKey, shiftKey }: Press): string {
  if (!(ctrlKey || metaKey) || altKey) return "";
  // Turkish has two forms of "i".
  const typed = key.replace(/[ıİ]/, "i").toLowerCase();
  const name = /^[ -~\p{sc=Latn}]$/u.test(typed) ? typed : code.replace("Key", "").toLowerCase();
  // Russian and Hebrew have "." on the key of "/".
  if (name === "slash" || (name === "." && code === "Slash")) return "/";
  // The browser has its own uses for letters with Shift, but many layouts need Shift for "/".
  return name.length > 1 || (shiftKey && name !== "/") ? "" : name;
}

/** Returns whether Ctrl or ⌘ is down, other than as a part of AltGr. */
export const isCommand = ({ ctrlKey, metaKey, altKey }: Press | MouseEvent): boolean => metaKey || (ctrlKey && !altKey);

/** Returns whether a key types or pastes text. A key can type several letters, such as "لا". */
export function entersText(press: Press): boolean {
  return isCommand(press) ? shortcutOf(press) === "v" : /^(.|Dead|\W+)$/u.test(press.key) && press.key !== " ";
}
