// The threads that the user follows, from all conversations.

import { useEffect, useState } from "preact/hooks";
import type { ConversationSummary, FollowedThread, TimelineItem } from "rove-client";
import { formatMoment } from "../base/format.ts";
import { formatNumber, t } from "../base/language.ts";
import { Caution } from "../content/caution.tsx";
import { useNewest } from "../content/newest.ts";
import { summarize } from "../content/text.tsx";
import { EVERY, titleOf } from "../state/conversations.ts";
import { describe } from "../state/errors.ts";
import { useFeed, useLoad } from "../state/hooks.ts";
import { addressOf, route } from "../state/route.ts";
import { client } from "../state/session.ts";
import { ConversationAvatar, Empty, LineButton } from "../ui/basics.tsx";
import { moveFocus } from "../ui/menu.tsx";

const PAGE = 20;
/** The server counts no further. */
const MOST_UNREAD = 32;
/** 30 s: the inbox names only the first unread reply of a thread, so the list asks again. */
const REFRESH_MS = 30_000;

export function Threads() {
  const [limit, setLimit] = useState(PAGE);
  const { items: all } = useFeed(() => client.findConversations("", { filter: "anyStanding", limit: EVERY }), []);
  const unread = all?.flatMap(({ id, unreadMentions }) =>
    unreadMentions.flatMap((it) => (it.thread ? id + it.position : [])),
  );
  const isSending = all?.some(({ queued }) => queued > 0);
  const { value, error, reload } = useLoad(
    () => all && client.followedThreads(limit),
    [limit, unread?.toSorted().join(), isSending, route.value.thread],
  );
  useEffect(() => {
    const timer = setInterval(() => document.hidden || reload(), REFRESH_MS);
    return () => clearInterval(timer);
  }, []);

  const summaries = new Map(all?.map((summary) => [summary.id, summary]));
  return (
    <div class="list" aria-busy={!value && !error} onKeyDown={(event) => moveFocus(event, "a, .line")}>
      <ul>
        {value?.map((thread) => (
          <Thread
            key={thread.conversation + thread.root}
            thread={thread}
            summary={summaries.get(thread.conversation)}
          />
        ))}
      </ul>
      {value?.length === limit && <LineButton icon="down" label={t("Show more")} onClick={() => setLimit(2 * limit)} />}
      {value?.length === 0 && (
        <Empty
          icon="thread"
          title={t("No threads yet")}
          text={t("Threads appear here if you begin them, reply in them, or follow them.")}
        />
      )}
      {!value && !!error && <Empty icon="alert" title={t("This cannot be shown")} text={describe(error)} />}
    </div>
  );
}

function Thread({ thread, summary }: { thread: FollowedThread; summary?: ConversationSummary }) {
  const { conversation, root, lastMs, unread } = thread;
  const message = useNewest(conversation, thread.message);
  const lastReply = useNewest(conversation, thread.lastReply);
  const isOpen = route.value.conversation === conversation && route.value.thread === root;
  return (
    <li class="row followed" data-unread={unread > 0}>
      <a href={addressOf(conversation, { thread: root })} aria-current={isOpen ? "page" : undefined}>
        {summary && <ConversationAvatar summary={summary} />}
        <span class="grow">
          <span class="row-line">
            <bdi class="row-title">{summary && titleOf(summary)}</bdi>
            <time>{formatMoment(lastMs)}</time>
          </span>
          <span class="row-line">
            <Caution item={message} inEncrypted={summary?.isEncrypted} />
            <bdi class="grow last-message topic">{message ? quote(message) : t("An earlier message")}</bdi>
          </span>
          <span class="row-line">
            <Caution item={lastReply} inEncrypted={summary?.isEncrypted} />
            <bdi class="grow last-message">{lastReply ? quote(lastReply) : t("No replies yet")}</bdi>
            {unread > 0 && (
              <span class="badge unread">
                {unread >= MOST_UNREAD ? t("{count}+", { count: MOST_UNREAD }) : formatNumber(unread)}
                <span class="unseen"> {t("unread")}</span>
              </span>
            )}
          </span>
        </span>
      </a>
    </li>
  );
}

function quote(item: TimelineItem): string {
  return t("{author}: {text}", { author: item.isMine ? t("You") : item.authorName, text: summarize(item) });
}
