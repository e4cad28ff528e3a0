// The messages of a conversation or of a thread.

import { Fragment } from "preact";
import { useLayoutEffect, useMemo, useRef, useState } from "preact/hooks";
import type { TimelineItem } from "rove-client";
import { nameOf } from "../state/accounts.ts";
import { useFeed } from "../state/hooks.ts";
import { route } from "../state/route.ts";
import { isVisible } from "../state/session.ts";
import { IconButton } from "../ui/basics.tsx";
import { daysAgo, formatDay, listOf } from "../ui/format.ts";
import { plural, t } from "../ui/language.ts";
import { moveFocus } from "../ui/menu.tsx";
import { announce } from "../ui/notices.tsx";
import { withCaution } from "./caution.tsx";
import { Message } from "./message.tsx";
import { type Chat, type Pane, useChat } from "./model.ts";
import { summarize } from "./text.tsx";
import { type Target, Viewport } from "./viewport.ts";

/** The number of messages at the start: a few screens. Unread ones are added, up to `MOST`. */
const FIRST = 50;
const MOST = 500;

/** 5 minutes: after a longer pause, a message shows its author again. */
const RUN_MS = 300_000;

export function Timeline({ pane }: { pane: Pane }) {
  const chat = useChat();
  const { conversation } = chat;
  const { root } = pane;
  const place = route.value;
  const at = place.thread === root ? place.at : undefined;
  // The line above the unread messages stays while they are read, until the user writes or leaves.
  const { read, unread } = useMemo(() => chat.summary.peek(), [isVisible.value, pane.sent.value]);

  const viewport = useMemo(() => new Viewport(chat, pane), []);
  // The position around which the feed is opened. Without one, it shows the newest messages.
  const [origin, setOrigin] = useState(() => ({ position: at ?? viewport.resume() }));
  const { items = [], feed } = useFeed(() => {
    if (root) return conversation.thread(root);
    return origin.position
      ? conversation.timelineAt(origin.position, 2 * FIRST)
      : conversation.timeline(Math.min(FIRST + unread, MOST));
  }, [origin]);
  pane.items.value = items;

  const element = useRef<HTMLDivElement>(null);
  function jump(target: Target) {
    viewport.target = target;
    const isLoaded = typeof target === "number" ? viewport.covers(target) : feed?.isNewest;
    if (feed && !isLoaded && !root) setOrigin({ position: typeof target === "number" ? target : undefined });
    viewport.update(feed);
  }
  useLayoutEffect(() => viewport.attach(element.current!), []);
  useLayoutEffect(() => {
    if (unread > 0 && !root && isVisible.value && !viewport.isAway.value) viewport.target ??= "new";
  }, [isVisible.value]);
  useLayoutEffect(() => void (at && jump(at)), [place]);
  useLayoutEffect(() => void (pane.sent.value && jump("end")), [pane.sent.value]);
  useLayoutEffect(() => viewport.update(feed), [items, place, isVisible.value]);
  useNews(chat, items, !!feed?.isNewest);

  const byPosition = new Map(items.map((item) => [item.position, item]));
  const isNew = ({ position = 0, isMine, kind }: TimelineItem) => position > read && !isMine && kind === "message";
  const firstNew = unread > 0 && !root && items.find(isNew);
  return (
    <div class="timeline">
      <div
        class="scroller"
        ref={element}
        tabIndex={0}
        role="region"
        aria-label={root ? t("Replies") : t("Messages")}
        onKeyDown={(event) => moveFocus(event, "[data-item]")}
      >
        <div class="items">
          {items.map((item, index) => {
            const before = items[index - 1];
            const isNewDay = !before || daysAgo(before.timeMs) !== daysAgo(item.timeMs);
            const continues = !isNewDay && item !== firstNew && isRun(before, item);
            return (
              <Fragment key={item.id}>
                {isNewDay && item.kind !== "missing" && <p class="divider">{formatDay(item.timeMs)}</p>}
                {item === firstNew && <p class="divider new">{t("New")}</p>}
                <Message
                  item={item}
                  pane={pane}
                  answered={byPosition.get(item.replyTo ?? 0)}
                  continues={continues}
                  isTarget={!!at && item.position === at}
                />
              </Fragment>
            );
          })}
        </div>
      </div>
      <FloatingDate viewport={viewport} />
      <Shortcuts viewport={viewport} showEnd={() => jump("end")} />
      {!root && <Typing />}
    </div>
  );
}

function isRun(before: TimelineItem, item: TimelineItem): boolean {
  return before.kind === "message" && before.author === item.author && item.timeMs - before.timeMs < RUN_MS;
}

/** Announces a message that arrives at the end, and reloads the members after a change. */
function useNews(chat: Chat, items: readonly TimelineItem[], isNewest: boolean): void {
  const seen = useRef<string | undefined>(undefined);
  useLayoutEffect(() => {
    const index = items.findLastIndex(({ id }) => id === seen.current);
    const news = index < 0 ? [] : items.slice(index + 1);
    seen.current = isNewest ? items.at(-1)?.id : undefined;
    if (news.some(({ members }) => members.length > 0)) chat.reloadMembers();
    const last = news.findLast(({ isMine, kind }) => !isMine && kind === "message");
    const lines = news.filter(({ notice }) => notice?.isWarning).map(summarize);
    if (last) {
      const line = t("{author}: {text}", { author: last.authorName, text: summarize(last) });
      lines.push(withCaution(line, last, chat.isEncrypted.value));
    }
    if (lines.length > 0) announce(lines.join(" · "));
  }, [items]);
}

/** Screen readers have the dates between the messages. */
function FloatingDate({ viewport }: { viewport: Viewport }) {
  const timeMs = viewport.dayMs.value;
  return timeMs === undefined ? null : (
    <p class="floating-date" aria-hidden="true">
      {formatDay(timeMs)}
    </p>
  );
}

function Shortcuts({ viewport, showEnd }: { viewport: Viewport; showEnd(): void }) {
  const { chat, pane, isAway } = viewport;
  const { unreadMentions, unread } = chat.summary.value;
  const mention =
    !pane.root && unreadMentions.find(({ thread }) => (thread ? thread !== route.value.thread : isAway.value));
  return (
    <div class="shortcuts">
      {mention && (
        <IconButton
          icon={mention.thread ? "thread" : "at"}
          label={mention.thread ? t("Go to the next unread thread") : t("Go to the next mention")}
          onClick={() => chat.go({ at: mention.position, thread: mention.thread })}
          count={unreadMentions.length}
        />
      )}
      {isAway.value && (
        <IconButton
          icon="down"
          label={t("Go to the newest message")}
          count={pane.root ? 0 : unread}
          onClick={showEnd}
        />
      )}
    </div>
  );
}

function Typing() {
  const typing = useChat().people.value.flatMap(({ isTyping, account }) => (isTyping ? account : []));
  return (
    <p class="typing">
      {typing.length > 0 &&
        plural(typing.length, "{names} is typing…", "{names} are typing…", {
          names: listOf(typing, (id) => nameOf(id)),
        })}
    </p>
  );
}
