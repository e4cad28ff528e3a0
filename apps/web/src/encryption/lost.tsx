// The encrypted messages that the server has lost, and that this device keeps.

import { useState } from "preact/hooks";
import type { Conversation, TimelineItem } from "rove-client";
import { formatMoment } from "../base/format.ts";
import { plural, t } from "../base/language.ts";
import { Caution } from "../content/caution.tsx";
import { useChat } from "../content/model.ts";
import { RichText } from "../content/text.tsx";
import { useLoad } from "../state/hooks.ts";
import { IconButton, LineButton } from "../ui/basics.tsx";
import { confirm } from "../ui/dialog.tsx";

/** The messages of the first list, and those that "Show more" adds. */
const PAGE = 50;

export function LostBanner() {
  const chat = useChat();
  return (
    <p class="banner">
      <span class="grow">
        {plural(
          chat.summary.value.lost ?? 0,
          "The server has lost {count} message. This device keeps it.",
          "The server has lost {count} messages. This device keeps them.",
        )}
      </span>
      <button class="link" onClick={() => chat.go({ panel: "lost" })}>
        {t("Show lost messages")}
      </button>
    </p>
  );
}

/** Asks before one message is deleted, or all. */
function remove(conversation: Conversation, item?: TimelineItem): void {
  confirm({
    title: item ? t("Delete this message?") : t("Delete all lost messages?"),
    text: t("This device may have the only copy. This cannot be undone."),
    submit: t("Delete"),
    action: () => conversation.removeLost(item?.id),
  });
}

/** The content of the panel, newest first. */
export function LostMessages() {
  const { conversation, summary } = useChat();
  const count = summary.value.lost ?? 0;
  const [pages, setPages] = useState(1);
  const load = () => Promise.all(Array.from({ length: pages }, (_, at) => conversation.lostMessages(at * PAGE, PAGE)));
  const items = useLoad(load, [count, pages]).value?.flat() ?? [];
  return (
    <div class="list lost">
      <small class="hint">
        {t("The server no longer has these messages, perhaps after a restore from a backup. Their files are gone.")}
      </small>
      {items
        .filter(({ kind }) => kind === "message")
        .map((item) => (
          <article key={item.id}>
            <div class="row-line">
              <bdi class="row-title">{item.isMine ? t("You") : item.authorName || t("Somebody")}</bdi>
              <Caution item={item} inEncrypted />
              {item.isEdited && <small>{t("edited")}</small>}
              <time>{formatMoment(item.timeMs)}</time>
              <IconButton icon="trash" label={t("Delete")} onClick={() => remove(conversation, item)} />
            </div>
            <div dir="auto">
              <RichText spans={item.spans} />
            </div>
            {item.files.map(({ name }) => (
              <small dir="auto">{name}</small>
            ))}
          </article>
        ))}
      {pages * PAGE < count && <LineButton icon="down" label={t("Show more")} onClick={() => setPages(pages + 1)} />}
      {count > 0 && <LineButton icon="trash" label={t("Delete all")} onClick={() => remove(conversation)} />}
    </div>
  );
}
