// Turns `:name` in the composer into emoji.

import { t } from "../base/language.ts";
import type { Offer } from "../content/completion.tsx";
import { ignore } from "../state/errors.ts";
import { catalogue, loadCatalogue, remember, search, textOf } from "./data.ts";
import { type Replacement, findNames, replaceNames, typedName } from "./names.ts";

const SHOWN = 6;

function named(name: string): string | undefined {
  const emoji = catalogue.peek()?.byName.get(name);
  return emoji && textOf(emoji);
}

/** Returns the completions of the name at the end of a text. The first name loads the list. */
export function offerEmoji(text: string): Offer | undefined {
  const name = typedName(text);
  if (!name) return undefined;
  if (!catalogue.value) return void loadCatalogue().catch(ignore);
  const found = search(catalogue.value, name.typed).slice(0, SHOWN);
  const choices = found.map((emoji) => ({
    key: emoji.plain,
    insert: `${textOf(emoji)} `,
    onPick: () => remember(emoji),
    content: (
      <>
        <span class="glyph">{textOf(emoji)}</span>
        <bdi>{`:${emoji.names.find((it) => it.includes(name.typed)) ?? emoji.names[0]}:`}</bdi>
      </>
    ),
  }));
  return choices.length > 0 ? { start: name.start, label: t("Emoji"), choices } : undefined;
}

/** Returns the emoji for the whole name at the end of a text, and counts it as used. */
export function finishName(text: string): Replacement | undefined {
  const last = findNames(text, named).at(-1);
  if (last?.end !== text.length) return undefined;
  remember(catalogue.peek()!.byName.get(text.slice(last.start + 1, -1).toLowerCase())!);
  return last;
}

/** Waits for the list, if a text has something like a name. */
export async function loadFor(text: string): Promise<void> {
  if (findNames(text, (name) => name).length > 0) await loadCatalogue();
}

/** Returns a text with emoji for the names that were typed faster than the list could load. */
export function withEmoji(text: string): string {
  return replaceNames(text, named);
}
