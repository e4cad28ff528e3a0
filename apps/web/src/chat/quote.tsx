import { useLayoutEffect, useState } from "preact/hooks";
import type { TimelineItem } from "rove-client";
import { t } from "../base/language.ts";
import { Caution } from "../content/caution.tsx";
import { useChat } from "../content/model.ts";
import { useNewest } from "../content/newest.ts";
import { summarize } from "../content/text.tsx";
import { FirstThumbnail } from "../files/thumbnail.tsx";
import { ignore } from "../state/errors.ts";
import { useLoad } from "../state/hooks.ts";

/** Returns the message at a position, and follows its edits, its deletion and its expiry. */
export function useMessage(position: number | undefined): TimelineItem | undefined {
  const { conversation } = useChat();
  const { value: first } = useLoad(async () => (position ? conversation.message(position) : undefined), [position]);
  const [live, setLive] = useState<{ item?: TimelineItem }>();
  useLayoutEffect(() => {
    if (!first) return;
    const feed = first.thread ? conversation.thread(first.thread) : conversation.timelineAt(first.position!, 1);
    (async () => {
      for await (const items of feed) {
        const item = items.find(({ id }) => id === first.id);
        setLive((before) => (item || before) && { item });
      }
    })().catch(ignore);
    return () => (feed.close(), setLive(undefined));
  }, [first]);
  // The feed of a long thread may lack the message.
  const newest = useNewest(conversation.id, live ? undefined : first);
  return live ? live.item : newest;
}

/** The message that a reply answers. `near` is that message, if the timeline has it. */
export function Quote({ position, near }: { position: number; near?: TimelineItem }) {
  const chat = useChat();
  const far = useMessage(near ? undefined : position);
  const quoted = near ?? far;
  return (
    <button class="quote" onClick={() => chat.go({ at: position, thread: quoted?.thread })}>
      <Excerpt item={quoted} inEncrypted={chat.isEncrypted.value} />
    </button>
  );
}

/** The author and the first line of a message. */
export function Excerpt({ item, inEncrypted }: { item?: TimelineItem; inEncrypted: boolean }) {
  return (
    <>
      {item && <FirstThumbnail files={item.files} />}
      <span class="stack">
        <bdi>{item?.isMine ? t("You") : (item?.authorName ?? t("Reply to"))}</bdi>
        <span dir="auto">{item ? summarize(item) : t("An earlier message")}</span>
      </span>
      <Caution item={item} inEncrypted={inEncrypted} />
    </>
  );
}
