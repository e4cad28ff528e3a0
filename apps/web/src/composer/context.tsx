// The lines above the field of a composer.

import { t } from "../base/language.ts";
import { Caution } from "../content/caution.tsx";
import { type Pane, useChat } from "../content/model.ts";
import { summarize } from "../content/text.tsx";
import { FirstThumbnail } from "../files/thumbnail.tsx";
import { IconButton } from "../ui/basics.tsx";
import { Icon } from "../ui/icon.tsx";
import { editorOf } from "./editor.ts";
import { Invited } from "./invited.tsx";
import { Refused } from "./edits.tsx";

/** Shows who misses the message, what it answers or edits, and whether marks count. */
export function Context({ pane, onCancel }: { pane: Pane; onCancel: () => void }) {
  const chat = useChat();
  const { model, state } = editorOf(chat, pane);
  const { mode, subject: item, isCaption, isFormatted } = state.value;
  const isEdit = mode === "edit";
  return (
    <>
      <Invited />
      <Refused pane={pane} />
      {mode !== "new" && (
        <div class="subject">
          <Icon name={isEdit ? "edit" : "reply"} />
          {item && <FirstThumbnail files={item.files} />}
          <span class="grow stack">
            <bdi>
              {isEdit
                ? isCaption
                  ? t("Edit caption")
                  : t("Edit message")
                : !item
                  ? t("Reply to")
                  : item.isMine
                    ? t("Reply to yourself")
                    : t("Reply to {name}", { name: item.authorName })}
            </bdi>
            <small dir="auto">{item ? summarize(item) : t("An earlier message")}</small>
          </span>
          <Caution item={item} inEncrypted={chat.isEncrypted.value} />
          <IconButton icon="close" label={t("Cancel")} onClick={() => (model.actions.cancel(), onCancel())} />
        </div>
      )}
      {!isFormatted && !isEdit && (
        <div class="subject">
          <small class="grow">{t("Pasted text is sent as it is, without formatting.")}</small>
          <button class="link" onClick={model.actions.format}>
            {t("Format it")}
          </button>
        </div>
      )}
    </>
  );
}
