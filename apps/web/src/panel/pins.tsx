// The pinned messages of a conversation.

import { useChat } from "../chat/model.ts";
import { summarize } from "../chat/text.tsx";
import { attempt } from "../state/errors.ts";
import { useLoad } from "../state/hooks.ts";
import { Empty, IconButton } from "../ui/basics.tsx";
import { formatMoment } from "../ui/format.ts";
import { t } from "../ui/language.ts";

export function Pins() {
  const { pins } = useChat().summary.value.settings;
  return pins.length === 0 ? (
    <Empty
      icon="pin"
      title={t("Nothing is pinned")}
      text={t("Pin a message from its menu, and everybody finds it here.")}
    />
  ) : (
    <ul class="list">
      {pins.toReversed().map((position) => (
        <Pin key={position} position={position} />
      ))}
    </ul>
  );
}

function Pin({ position }: { position: number }) {
  const chat = useChat();
  const { conversation } = chat;
  const { value: item } = useLoad(() => conversation.message(position), [chat.summary.value.last]);
  return (
    <li class="pin">
      <button class="line found" onClick={() => chat.go({ at: position, thread: item?.thread })}>
        <span class="row-line">
          <bdi class="row-title">{item?.authorName}</bdi>
          {item && <time>{formatMoment(item.timeMs)}</time>}
        </span>
        <span class="excerpt">{item ? summarize(item) : t("This message is not available")}</span>
      </button>
      {item && chat.summary.value.can.edit && (
        <IconButton icon="close" label={t("Unpin")} onClick={() => attempt(conversation.unpin(item.id))} />
      )}
    </li>
  );
}
