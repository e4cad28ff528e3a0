// The message that a composer answers or edits: finding it, following it, and changing it.

import { useLayoutEffect } from "preact/hooks";
import type { Conversation, DraftSubject, RefusedEdit, TimelineItem } from "rove-client";
import { t } from "../base/language.ts";
import { toast } from "../base/notices.tsx";
import { type Pane, useChat } from "../content/model.ts";
import { watch } from "../state/copies.ts";
import { attempt, describe, describeModeration } from "../state/errors.ts";
import { IconButton } from "../ui/basics.tsx";
import { copy } from "../ui/files.ts";
import { Icon } from "../ui/icon.tsx";
import { recentItems, save } from "./draft-store.ts";
import { type Draft, draftOf } from "./draft.ts";
import type { Editor } from "./editor.ts";
import { cancel, removeSubject } from "../../../../client-lib/react/src/hooks/writing.ts";

/** Begins to edit the user's last message, also if it is unsent or the timeline shows older ones. */
export async function editLast(editor: Editor): Promise<void> {
  const { chat, pane, draft, lastSent } = editor;
  if (chat.summary.peek().settings.isPreserved) return;
  let items = pane.items.peek();
  const newest = [lastSent, pane.root ? undefined : chat.summary.peek().last?.id];
  if (draft.sending.size > 0 || newest.some((id) => id && !items.some((item) => item.id === id))) {
    await chat.sent;
    items = await recentItems(chat.conversation, pane.root);
    if (editor.text || editor.isEdit) return;
  }
  const item = items.findLast(({ isMine, kind }) => isMine && kind === "message");
  if (item) draft.choose(item, "edit");
}

/** Replaces the text of a message. `known` is that message, if it is loaded. */
export async function sendEdit(
  conversation: Conversation,
  { id, position }: DraftSubject,
  known: TimelineItem | undefined,
  text: string,
): Promise<void> {
  const message = known ?? (position ? await conversation.message(position) : undefined);
  await conversation.edit(id, text);
  if (message?.delivery === "refused") await attempt(conversation.retry(id));
}

/** Takes the newest version of the subject, or nothing if it is gone. Only an expiry takes the user's text. */
function update(draft: Draft, id: string, item?: TimelineItem): void {
  const { edit, editText, reply } = draft.content.peek();
  if ((edit ?? reply)?.id !== id) return;
  const hasExpired = !item && draft.known.peek()?.expiresMs;
  draft.known.value = item && { ...item, id };
  // A reply goes on to a deleted message, which its quote shows.
  if (edit ? item?.kind === "message" : item) return;
  if (edit && hasExpired) {
    // The client erases the stored edit with its message. A wrong clock only hides both.
    if (draft.base.edit?.id === id) draft.base = cancel(draft.base);
    return draft.change(cancel(draft.content.peek()));
  }
  if (editText) toast(t("The message is gone. Your text is now the draft of a new one."));
  draft.change(removeSubject(draft.content.peek(), id));
}

function useSubject(editor: Editor): void {
  const { pane, draft } = editor;
  const { edit, reply } = draft.content.value;
  const subject = edit ?? reply;
  const near = subject && pane.items.value.find(({ id }) => id === subject.id);
  useLayoutEffect(() => {
    if (!subject) return undefined;
    if (near) return update(draft, subject.id, near);
    const onLoad = (item?: TimelineItem) => update(draft, subject.id, item);
    return watch({ ...subject, conversation: draft.conversation, isMissing: true, onLoad });
  }, [subject?.id, subject?.position, !edit, near]);
  // The message may be deleted before the user returns.
  useLayoutEffect(() => () => ((draft.known.value = undefined), void save(draft)), []);
}

/** Follows the subject of a composer, and shows its refused edits. */
export function Subjects({ editor }: { editor: Editor }) {
  useSubject(editor);
  return <Refused pane={editor.pane} />;
}

/** Takes the place of the composer while the user may not write, so that the texts stay in reach. */
export function Unfinished({ pane }: { pane: Pane }) {
  const chat = useChat();
  const { drafts, refusedEdits } = chat.summary.value;
  const texts = drafts
    .flatMap(({ text, editText }) => [text, editText])
    .filter(Boolean)
    .join("\n");
  if (!texts && refusedEdits.length === 0) return null;
  return (
    <div class="composer">
      <Refused pane={pane} />
      {texts && (
        <div class="subject">
          <span class="grow stack">
            <bdi>{t("Draft:")}</bdi>
            <small dir="auto">{texts}</small>
          </span>
          <IconButton icon="copy" label={t("Copy text")} onClick={() => void copy(texts)} />
        </div>
      )}
    </div>
  );
}

/** Offers the text of the last edit that the server has refused. */
function Refused({ pane }: { pane: Pane }) {
  const chat = useChat();
  const { conversation } = chat;
  const isHere = ({ position }: RefusedEdit) =>
    !pane.root || pane.items.value.some((it) => position && it.position === position);
  const refused = chat.summary.value.refusedEdits.findLast(isHere);
  if (!refused) return null;
  const { id, position, text, reason: code } = refused;
  async function editAgain() {
    const item = position ? await conversation.message(position) : undefined;
    const draft = draftOf(chat, pane);
    draft.restore({ ...draft.empty, edit: item && { id: item.id, position }, editText: text });
    draft.choices.value++;
    await save(draft);
    await conversation.cancel(id);
  }
  const reason = describeModeration(refused) ?? describe({ code, message: t("The server has refused it.") });
  return (
    <div class="subject" role="alert" key={id}>
      <Icon name="alert" />
      <span class="grow stack">
        <bdi>{t("Not edited. {reason}", { reason })}</bdi>
        <small dir="auto">{text}</small>
      </span>
      {chat.canPost.value ? (
        <IconButton
          icon="edit"
          label={t("Edit again")}
          onClick={({ detail }) => detail < 2 && void attempt(editAgain())}
        />
      ) : (
        <IconButton icon="copy" label={t("Copy text")} onClick={() => void copy(text)} />
      )}
      <IconButton icon="close" label={t("Discard")} onClick={() => void attempt(conversation.cancel(id))} />
    </div>
  );
}
