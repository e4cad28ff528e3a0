// The messages of a conversation or of a thread.

import { Fragment } from "preact";
import { useLayoutEffect, useMemo, useRef } from "preact/hooks";
import type { TimelineItem } from "rove-client";
import { daysAgo, formatDay } from "../base/format.ts";
import { t } from "../base/language.ts";
import { editorOf } from "../composer/editor.ts";
import { type Pane, useChat } from "../content/model.ts";
import { Later } from "../later.tsx";
import { route } from "../state/route.ts";
import { storeRecoveries } from "../state/session.ts";
import { moveFocus } from "../ui/menu.tsx";
import { Message } from "./message.tsx";
import { Viewport, firstFrom } from "./viewport.ts";

declare module "../later.tsx" {
  interface Extras {
    Arrivals: typeof import("./arrivals.ts").Arrivals;
    Shortcuts: typeof import("./shortcuts.tsx").Shortcuts;
    Streamed: typeof import("./streamed.tsx").Streamed;
  }
}

/** 5 minutes: after a longer pause, a message shows its author again. */
const RUN_MS = 300_000;

export function Timeline({ pane }: { pane: Pane }) {
  const chat = useChat();
  const { root } = pane;
  const place = route.value;
  const at = place.thread === root ? place.at : undefined;
  const viewport = useMemo(() => new Viewport(chat, pane, at), []);
  const items = pane.items.value;
  const list = pane.timeline.store.get();
  const isNewest = list.isLoaded && !list.hasNewer;

  const element = useRef<HTMLDivElement>(null);
  const line = viewport.line.value;
  useLayoutEffect(() => viewport.start(), [storeRecoveries.value]);
  useLayoutEffect(() => viewport.attach(element.current!), []);
  useLayoutEffect(() => void (at && viewport.jump(at)), [place]);
  useLayoutEffect(() => editorOf(chat, pane).model.onNewMessage(() => viewport.showSent()), []);
  useLayoutEffect(() => viewport.update(list), [items, line]);

  const byPosition = new Map(items.map((item) => [item.position, item]));
  const firstNew = firstFrom(items, line);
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
            const isNewDay = !before || !isSameDay(before.timeMs, item.timeMs);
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
          {isNewest && <Later isOptional show={({ Streamed }) => <Streamed pane={pane} />} />}
        </div>
      </div>
      <Later isOptional show={({ Shortcuts }) => <Shortcuts viewport={viewport} />} />
      <Later isOptional show={({ Arrivals }) => <Arrivals pane={pane} items={items} isNewest={isNewest} />} />
    </div>
  );
}

/** Every midnight is at a full quarter of an hour, which saves most calls of the slow calendar. */
function isSameDay(aMs: number, bMs: number): boolean {
  return Math.floor(aMs / 900_000) === Math.floor(bMs / 900_000) || daysAgo(aMs) === daysAgo(bMs);
}

function isRun(before: TimelineItem, item: TimelineItem): boolean {
  return before.kind === "message" && before.author === item.author && item.timeMs - before.timeMs < RUN_MS;
}
