// The edits of a composer: finding the last message, and the edits that the server has refused.

import type { RefusedEdit } from "rove-client";
import { t } from "../base/language.ts";
import { type Chat, type Pane, useChat } from "../content/model.ts";
import { attempt, describe, describeModeration } from "../state/errors.ts";
import { IconButton } from "../ui/basics.tsx";
import { copy } from "../ui/files.ts";
import { Icon } from "../ui/icon.tsx";
import { recentItems } from "./draft-store.ts";
import { editorOf } from "./editor.ts";

/** Begins to edit the user's last message, also if it is unsent or the timeline shows older ones. */
export async function editLast(chat: Chat, pane: Pane): Promise<void> {
  const { model, state } = editorOf(chat, pane);
  if (chat.summary.peek().settings.isPreserved) return;
  let items = pane.items.peek();
  const newest = [model.lastSent, pane.root ? undefined : chat.summary.peek().last?.id];
  if (state.peek().isSending || newest.some((id) => id && !items.some((item) => item.id === id))) {
    await model.sent();
    items = await recentItems(chat.conversation, pane.root);
    if (state.peek().text || state.peek().mode === "edit") return;
  }
  const item = items.findLast(({ isMine, kind }) => isMine && kind === "message");
  if (item) model.actions.edit(item);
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
export function Refused({ pane }: { pane: Pane }) {
  const chat = useChat();
  const { conversation } = chat;
  const isHere = ({ position }: RefusedEdit) =>
    !pane.root || pane.items.value.some((it) => position && it.position === position);
  const refused = chat.summary.value.refusedEdits.findLast(isHere);
  if (!refused) return null;
  const { id, text, reason: code } = refused;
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
          onClick={({ detail }) => detail < 2 && editorOf(chat, pane).model.actions.editAgain(refused)}
        />
      ) : (
        <IconButton icon="copy" label={t("Copy text")} onClick={() => void copy(text)} />
      )}
      <IconButton icon="close" label={t("Discard")} onClick={() => void attempt(conversation.cancel(id))} />
    </div>
  );
}
