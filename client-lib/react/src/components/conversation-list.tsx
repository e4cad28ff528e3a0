// The list of the user's conversations.

import { type ComponentType, type KeyboardEvent, type ReactElement, memo, useEffect, useRef } from "react";
import type { ConversationSummary } from "rove-client";
import { type ConversationsOptions, useConversations } from "../hooks/index.ts";
import { Avatar, Placeholder, TextButton, moveFocus } from "./basics.tsx";
import { useTexts } from "./texts.tsx";

export interface ConversationRowProps {
  readonly summary: ConversationSummary;
  readonly isSelected: boolean;
}

export interface ConversationListProps extends ConversationsOptions {
  /** The id of the conversation that the app shows. */
  readonly selectedId?: string;
  readonly onSelect: (summary: ConversationSummary) => void;
  /** Replaces `ConversationRow`, the content of each button. Define it outside of a component. */
  readonly row?: ComponentType<ConversationRowProps>;
}

/** Shows the conversations with their last messages and unread counts. */
export function ConversationList(props: ConversationListProps): ReactElement {
  const { filter, search, selectedId, onSelect, row = ConversationRow } = props;
  const texts = useTexts();
  const { items, isLoaded, hasMore, error, loadMore } = useConversations({ filter, search });
  // The list is one stop for the Tab key, and the arrow keys move within it.
  const tabStop = items.find(({ id }) => id === selectedId) ?? items[0];
  const onKeyDown = (event: KeyboardEvent): void =>
    moveFocus(event, Array.from(event.currentTarget.querySelectorAll<HTMLElement>(".rove-entry")));
  return (
    <nav className="rove rove-list" aria-label={texts.conversations}>
      {!isLoaded && <Placeholder error={error} />}
      {isLoaded && items.length === 0 && <div className="rove-placeholder">{texts.noConversations}</div>}
      <ul onKeyDown={onKeyDown}>
        {items.map((summary) => (
          <li key={summary.id}>
            <button
              type="button"
              className="rove-entry"
              tabIndex={summary === tabStop ? 0 : -1}
              aria-current={summary.id === selectedId}
              onClick={() => onSelect(summary)}
            >
              <Entry content={row} summary={summary} isSelected={summary.id === selectedId} />
            </button>
          </li>
        ))}
      </ul>
      {hasMore && <ListEnd key={items.length} loadMore={loadMore} />}
    </nav>
  );
}

const Entry = /* @__PURE__ */ memo(function Entry(
  props: ConversationRowProps & { content: ComponentType<ConversationRowProps> },
) {
  return <props.content summary={props.summary} isSelected={props.isSelected} />;
});

/** Loads more when it comes on the screen. The button is for a load that has failed. */
function ListEnd({ loadMore }: { loadMore: () => void }): ReactElement {
  const texts = useTexts();
  const end = useRef<HTMLDivElement>(null);
  useEffect(() => {
    const observer = new IntersectionObserver((entries) => {
      if (entries.some((entry) => entry.isIntersecting)) loadMore();
    });
    observer.observe(end.current!);
    return () => observer.disconnect();
  }, [loadMore]);
  return (
    <div ref={end} className="rove-event">
      <TextButton onClick={loadMore}>{texts.moreConversations}</TextButton>
    </div>
  );
}

/** Shows a conversation in the default way. A replaced row can wrap it. */
export function ConversationRow({ summary, isSelected }: ConversationRowProps): ReactElement {
  const texts = useTexts();
  const { last, unread, draft } = summary;
  const title = summary.title || texts.untitled;
  const isToday = last && new Date(last.timeMs).toDateString() === new Date().toDateString();
  const author = last?.isMine ? texts.you : last?.authorName;
  const hasAuthor = last?.kind === "message" && author && (last.isMine || summary.kind !== "direct");
  const lastLine = last && `${hasAuthor ? `${author}: ` : ""}${texts.summary(last)}`;
  return (
    <>
      <Avatar id={summary.avatar} name={title} />
      <span className="rove-entry-lines">
        <bdi className="rove-title rove-cut">{title}</bdi>
        <span className="rove-muted">{last?.timeMs ? (isToday ? texts.time : texts.day)(last.timeMs) : ""}</span>
        <bdi className="rove-last rove-cut">{draft && !isSelected ? texts.draft(draft) : lastLine}</bdi>
        {(unread > 0 || summary.isMarkedUnread) && (
          <span className="rove-badge" role="img" aria-label={texts.unread(unread)}>
            {unread || ""}
          </span>
        )}
      </span>
    </>
  );
}
