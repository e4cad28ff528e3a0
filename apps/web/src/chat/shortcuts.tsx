// What lies over a timeline: hints, and buttons that lead to unread messages. It runs the `Reader`.

import { useEffect, useLayoutEffect, useMemo } from "preact/hooks";
import { t } from "../base/language.ts";
import { route } from "../state/route.ts";
import { IconButton } from "../ui/basics.tsx";
import { followEnds } from "./ends.ts";
import { FloatingDate, Typing } from "./hints.tsx";
import { Reader } from "./reader.ts";
import { keepShort } from "./shorten.ts";
import type { Viewport } from "./viewport.ts";

export function Shortcuts({ viewport }: { viewport: Viewport }) {
  const reader = useMemo(() => new Reader(viewport), []);
  useLayoutEffect(() => reader.start(), []);
  useLayoutEffect(() => keepShort(viewport), []);
  useEffect(() => followEnds(viewport), []);
  const { chat, pane } = viewport;
  const isAway = viewport.isAway.value;
  const hasSkipped = pane.hasUnseen.value && !!viewport.unread.value;
  const unread = pane.root ? 0 : chat.summary.value.unread;
  const mentions = pane.root ? [] : reader.mentions.value;
  const mention = mentions.find(({ thread }) => (thread ? thread !== route.value.thread : isAway || hasSkipped));
  return (
    <>
      <FloatingDate viewport={viewport} />
      {!pane.root && <Typing />}
      <div class="shortcuts">
        {hasSkipped && (
          <IconButton
            icon="up"
            label={t("Go to the first unread message")}
            count={unread}
            onClick={() => reader.showUnread()}
          />
        )}
        {mention && (
          <IconButton
            icon={mention.thread ? "thread" : "at"}
            label={mention.thread ? t("Go to the next unread thread") : t("Go to the next mention")}
            onClick={() => chat.go({ at: mention.position, thread: mention.thread })}
            count={mentions.length}
          />
        )}
        {isAway && (
          <IconButton
            icon="down"
            label={t("Go to the newest message")}
            count={hasSkipped ? 0 : unread}
            onClick={() => viewport.jump("skip")}
          />
        )}
        {hasSkipped && !isAway && (
          <IconButton
            icon="checks"
            class="mark-all"
            label={t("Mark as read")}
            onClick={pane.timeline.actions.markRead}
          />
        )}
      </div>
    </>
  );
}
