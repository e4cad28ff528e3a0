// The pinned messages of a conversation.

import { formatMoment } from "../base/format.ts";
import { t } from "../base/language.ts";
import { Caution } from "../content/caution.tsx";
import { useChat } from "../content/model.ts";
import { useNewest } from "../content/newest.ts";
import { summarize } from "../content/text.tsx";
import { attempt, describe } from "../state/errors.ts";
import { useLoad } from "../state/hooks.ts";
import { Empty, IconButton } from "../ui/basics.tsx";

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
  const load = async () => ({ item: await conversation.message(position) });
  const { value, error } = useLoad(load, [chat.summary.value.last]);
  const item = useNewest(conversation.id, value?.item);
  // The message is hidden from this account, or the server is about to unpin it.
  if (value && !item) return null;
  return (
    <li class="pin">
      <button class="line found" onClick={() => chat.go({ at: position, thread: item?.thread })}>
        <span class="row-line">
          <bdi class="row-title">{item?.authorName}</bdi>
          <Caution item={item} inEncrypted={chat.isEncrypted.value} />
          {item && <time>{formatMoment(item.timeMs)}</time>}
        </span>
        <span class="excerpt">{item ? summarize(item) : error ? describe(error) : "…"}</span>
      </button>
      {item && chat.summary.value.can.edit && (
        <IconButton icon="close" label={t("Unpin")} onClick={() => void attempt(conversation.unpin(item.id))} />
      )}
    </li>
  );
}
