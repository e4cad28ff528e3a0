// The composer of the screen models follows the same rules as that of the client core.

import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import type { SavedDraft } from "rove-client";
import * as writing from "../../src/models/writing.ts";

interface ComposerCase {
  name: string;
  steps: string[];
  draft: unknown;
  sent: unknown[];
}

const CASES = "../core/src/messages/composer/cases.json";

/** Returns a draft as the cases write it: without empty fields. */
function brief({ text, isVerbatim, reply, edit, editText }: SavedDraft): unknown {
  const all = {
    text: text || undefined,
    isVerbatim: isVerbatim || undefined,
    reply: reply?.id,
    edit: edit?.id,
    editText,
  };
  return JSON.parse(JSON.stringify(all));
}

for (const expected of JSON.parse(readFileSync(CASES, "utf8")) as ComposerCase[]) {
  test(expected.name, () => {
    let draft: SavedDraft = writing.NO_MESSAGE;
    let isCaption = false;
    const sent: SavedDraft[] = [];
    const actions: Record<string, (argument: string) => SavedDraft> = {
      type: (text) => writing.setText(draft, text, "old"),
      verbatim: () => ({ ...draft, isVerbatim: true }),
      reply: (id) => writing.choose(draft, { id }, "reply"),
      edit: (id) => writing.choose(draft, { id }, "edit"),
      caption(id) {
        isCaption = true;
        return writing.choose(draft, { id }, "edit");
      },
      gone: (id) => writing.removeSubject(draft, id),
      cancel: () => writing.cancel(draft),
      send() {
        const submission = draft.edit
          ? writing.submitEdit(draft, isCaption, "old")
          : writing.submitMessage(draft, false);
        if (submission?.sent) sent.push(submission.sent);
        return submission?.rest ?? draft;
      },
      fail: () => writing.restore(draft, sent.pop()!),
    };
    for (const step of expected.steps) {
      const [name, ...words] = step.split(" ");
      draft = actions[name!]!(words.join(" "));
    }
    assert.deepEqual([brief(draft), sent.map(brief)], [expected.draft, expected.sent]);
  });
}
