// The messages of a conversation, in a list that scrolls.

import { type ComponentType, type KeyboardEvent, type ReactElement, type ReactNode, memo } from "react";
import { useLayoutEffect, useMemo, useRef, useState } from "react";
import type { Account, Conversation, Role, TimelineItem } from "rove-client";
import { type TimelineResult, useComposerActions, useConversation, useTimeline } from "../hooks/index.ts";
import { useReadBy, useTyping } from "../hooks/people.ts";
import { ErrorBar, IconButton, Placeholder, TextButton, moveFocus, useLasting } from "./basics.tsx";
import { MessageRow, type MessageRowProps, StreamedRow } from "./message-row.tsx";
import { type ConversationTraits, RowContext } from "./row-context.ts";
import { useTexts } from "./texts.tsx";
import { Viewport } from "./viewport.ts";

/** After 5 minutes, a message shows its author again. */
const GROUP_MS = 300_000;

const REACTING_ROLES: readonly Role[] = ["member", "admin", "owner"];

/** 1 s: on a working connection, a change is sent before that. */
const UNSENT_NOTICE_MS = 1_000;

export interface TimelineProps {
  readonly conversationId?: string;
  /** The key that your backend has given to the conversation, in place of its id. */
  readonly conversationKey?: string;
  /** Replaces `MessageRow`. Define it outside of a component, so that it stays the same. */
  readonly row?: ComponentType<MessageRowProps>;
}

/** Shows the messages of a conversation, and marks those on the screen as read. */
export function Timeline({ conversationId, conversationKey, row = MessageRow }: TimelineProps): ReactElement {
  const { conversation, summary, error, retry } = useConversation({ id: conversationId, key: conversationKey });
  return (
    <div className="rove rove-timeline">
      {conversation && summary ? (
        <OpenTimeline
          conversation={conversation}
          row={row}
          canPost={summary.can.post}
          canReact={summary.can.post || (summary.kind === "group" && REACTING_ROLES.includes(summary.role))}
          queued={summary.queued}
          isDirect={summary.kind === "direct"}
          isEncrypted={summary.isEncrypted}
          isPreserved={summary.settings.isPreserved}
        />
      ) : (
        <Placeholder error={error} onRetry={retry} />
      )}
    </div>
  );
}

interface OpenTimelineProps extends ConversationTraits {
  readonly conversation: Conversation;
  readonly row: ComponentType<MessageRowProps>;
  /** The number of unsent posts. */
  readonly queued: number;
}

/** The summary changes with each key in the composer, so this gets only the parts that it needs. */
const OpenTimeline = /* @__PURE__ */ memo(function OpenTimeline(props: OpenTimelineProps): ReactElement {
  const { conversation, row, queued, canPost, canReact, isDirect, isEncrypted, isPreserved } = props;
  const texts = useTexts();
  const timeline = useTimeline(conversation);
  const composer = useComposerActions(conversation);
  const { toggleReaction, remove, retry, cancel, stop } = timeline;
  const context = useMemo(() => {
    const traits = { canPost, canReact, isDirect, isEncrypted, isPreserved };
    return { ...traits, conversation, composer, timeline: { toggleReaction, remove, retry, cancel, stop } };
  }, [
    canPost,
    canReact,
    isDirect,
    isEncrypted,
    isPreserved,
    conversation,
    composer,
    toggleReaction,
    remove,
    retry,
    cancel,
    stop,
  ]);
  if (!timeline.isLoaded) return <Placeholder error={timeline.error} onRetry={timeline.showUnread} />;
  return (
    <RowContext.Provider value={context}>
      <ErrorBar error={timeline.error} onDismiss={timeline.clearError} />
      <Scroller timeline={timeline}>
        {timeline.items.map((item, index) => {
          const previous = timeline.items[index - 1];
          const startsDay = !previous || !isSameDay(previous.timeMs, item.timeMs);
          const startsUnread = item.id === timeline.firstUnread;
          const startsGroup = startsDay || startsUnread || !continues(previous, item);
          return <Row key={item.id} content={row} {...{ item, startsDay, startsUnread, startsGroup }} />;
        })}
        {timeline.streamed.map((message) => (
          <div key={`streamed/${message.id}`} className="rove-row" role="listitem" tabIndex={-1} aria-busy>
            <StreamedRow message={message} />
          </div>
        ))}
      </Scroller>
      {timeline.hasUnseen && (
        <div className="rove-unread-bar">
          <TextButton onClick={timeline.showUnread}>{texts.showUnread}</TextButton>
          <TextButton onClick={timeline.markRead}>{texts.markRead}</TextButton>
        </div>
      )}
      <UnsentChanges queued={queued} timeline={timeline} />
      <PeopleLine conversation={conversation} timeline={timeline} />
      <Announcer timeline={timeline} />
    </RowContext.Provider>
  );
});

function isSameDay(oneMs: number, otherMs: number): boolean {
  return new Date(oneMs).setHours(0, 0, 0, 0) === new Date(otherMs).setHours(0, 0, 0, 0);
}

function continues(previous: TimelineItem | undefined, item: TimelineItem): boolean {
  return previous?.kind === "message" && previous.author === item.author && item.timeMs - previous.timeMs < GROUP_MS;
}

interface RowProps extends MessageRowProps {
  readonly content: ComponentType<MessageRowProps>;
  readonly startsDay: boolean;
  readonly startsUnread: boolean;
}

/** Its props depend only on the item and on the one before, so a new message renders one row. */
const Row = /* @__PURE__ */ memo(function Row({
  content: Content,
  item,
  startsDay,
  startsUnread,
  startsGroup,
}: RowProps): ReactElement {
  const texts = useTexts();
  return (
    <div className="rove-row" role="listitem" tabIndex={-1}>
      {startsDay && item.timeMs > 0 && <div className="rove-divider">{texts.day(item.timeMs)}</div>}
      {startsUnread && <div className="rove-divider rove-new">{texts.newMessages}</div>}
      <Content item={item} startsGroup={startsGroup} />
    </div>
  );
});

function Scroller({ timeline, children }: { timeline: TimelineResult; children: ReactNode }): ReactElement {
  const texts = useTexts();
  const scroller = useRef<HTMLDivElement>(null);
  const list = useRef<HTMLDivElement>(null);
  const viewport = useRef<Viewport | undefined>(undefined);
  const [isAtEnd, setIsAtEnd] = useState(true);
  useLayoutEffect(() => {
    const opened = new Viewport(scroller.current!, list.current!, setIsAtEnd);
    viewport.current = opened;
    return () => opened.close();
  }, []);
  useLayoutEffect(() => viewport.current?.show(timeline), [timeline]);

  const onKeyDown = (event: KeyboardEvent): void => {
    if (!viewport.current || !/^(Arrow(Up|Down)|Home|End)$/.test(event.key)) return;
    moveFocus(event, viewport.current.rows(), viewport.current.lastVisibleRow());
  };
  const showNewest = (): void => {
    scroller.current?.focus();
    if (timeline.hasNewer) timeline.showNewest();
    else viewport.current?.scrollToEnd();
  };
  const isEmpty = timeline.items.length + timeline.streamed.length === 0;
  return (
    <>
      <div
        ref={scroller}
        className="rove-scroller"
        role="group"
        aria-label={texts.messages}
        tabIndex={0}
        onKeyDown={onKeyDown}
      >
        {timeline.hasOlder && <div className="rove-event">{texts.loading}</div>}
        {isEmpty && <div className="rove-placeholder">{texts.noMessages}</div>}
        <div ref={list} className="rove-rows" role="list">
          {children}
        </div>
      </div>
      {!isAtEnd && (
        <div className="rove-to-end">
          <IconButton icon="down" label={texts.showNewest} onClick={showNewest} />
        </div>
      )}
    </>
  );
}

/** Tells of waiting edits, deletions and reactions, which their rows show as if they were sent. */
function UnsentChanges({ queued, timeline }: { queued: number; timeline: TimelineResult }): ReactElement {
  const texts = useTexts();
  const messages = timeline.items.filter(({ delivery }) => delivery === "queued" || delivery === "sent");
  const areWaiting = useLasting(queued > messages.length, UNSENT_NOTICE_MS);
  return <div role="status">{areWaiting && <div className="rove-event rove-warning">{texts.unsentChanges}</div>}</div>;
}

/** Shows who types, and who has read the last message if that is the user's. */
function PeopleLine({
  conversation,
  timeline,
}: {
  conversation: Conversation;
  timeline: TimelineResult;
}): ReactElement {
  const texts = useTexts();
  const last = timeline.hasNewer ? undefined : timeline.items.at(-1);
  const typists = useTyping(conversation);
  const readers = useReadBy(conversation, last?.isMine && last.kind === "message" ? last : undefined);
  const namesOf = (accounts: readonly Account[]): string[] => accounts.map((account) => account.name);
  return (
    <div className="rove-people">
      <span className="rove-cut">{typists.length > 0 && texts.typing(namesOf(typists))}</span>
      <span className="rove-cut">{readers.length > 0 && texts.readBy(namesOf(readers))}</span>
    </div>
  );
}

/** Tells screen readers of new messages. A live list would also read out each loaded page. */
function Announcer({ timeline: { items, hasNewer } }: { timeline: TimelineResult }): ReactElement {
  const texts = useTexts();
  const newest = items.findLast(({ kind, isMine }) => kind === "message" && !isMine);
  const end = items.findLast(({ position }) => position !== undefined)?.position ?? 0;
  // Up to this position, messages are no news. It begins where the list has reached the present.
  const [known, setKnown] = useState<number>();
  if (known === undefined && !hasNewer) setKnown(end);
  const position = newest?.position ?? 0;
  // After a deletion, an older message is the newest one again.
  if (known !== undefined && position - 1 > known) setKnown(position - 1);
  const isNews = !hasNewer && position > (known ?? Infinity);
  return (
    <div className="rove-unseen" role="status">
      {newest && isNews && <span key={newest.id}>{`${newest.authorName}: ${texts.summary(newest)}`}</span>}
    </div>
  );
}
