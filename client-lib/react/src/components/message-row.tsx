// The default content of a timeline's row, and that of a message that is still being written.

import type { ReactElement, ReactNode } from "react";
import type { StreamedMessage, TimelineItem } from "rove-client";
import { useMessage } from "../hooks/index.ts";
import { Attachment } from "./attachment.tsx";
import { Avatar, Icon, type IconName, TextButton } from "./basics.tsx";
import { ActionBar, Reactions } from "./message-actions.tsx";
import { RichText } from "./rich-text.tsx";
import { useRowContext } from "./row-context.ts";
import { useTexts } from "./texts.tsx";

export interface MessageRowProps {
  /** A message, or an event such as a new title. */
  readonly item: TimelineItem;
  /** False if the message follows closely on one of the same author, whose name it then omits. */
  readonly startsGroup: boolean;
}

/** Shows an item in the default way. A replaced row can return it for the items that it leaves. */
export function MessageRow({ item, startsGroup }: MessageRowProps): ReactElement {
  const texts = useTexts();
  const { canReact } = useRowContext();
  if (item.kind !== "message") {
    return (
      <div className={item.notice?.isWarning ? "rove-event rove-warning" : "rove-event"}>
        <bdi>{texts.summary(item)}</bdi>
      </div>
    );
  }
  const isRefused = item.delivery === "refused";
  return (
    <Bubble author={item} isMine={item.isMine} startsGroup={startsGroup}>
      {item.isForwarded && <div className="rove-muted">{texts.forwarded}</div>}
      {item.replyTo !== undefined && <Quote position={item.replyTo} />}
      {item.files.map((file) => (
        <Attachment key={file.id} file={file} />
      ))}
      {item.spans.length > 0 && <RichText spans={item.spans} />}
      {item.spans.length === 0 && item.files.length === 0 && <div className="rove-muted">{texts.summary(item)}</div>}
      {item.upload && <progress aria-label={texts.uploading} value={item.upload.sent} max={item.upload.total || 1} />}
      <Warnings item={item} />
      <Reactions item={item} />
      {isRefused ? <Refusal item={item} /> : <Details item={item} />}
      {canReact && !isRefused && <ActionBar item={item} />}
    </Bubble>
  );
}

export function StreamedRow({ message }: { message: StreamedMessage }): ReactElement {
  const texts = useTexts();
  const { timeline } = useRowContext();
  return (
    <Bubble author={message} isMine={false} startsGroup>
      {message.replyTo !== undefined && <Quote position={message.replyTo} />}
      <RichText spans={message.spans} />
      <div className="rove-details">
        {message.isStopping ? texts.stopping : texts.writing}
        {!message.isStopping && <TextButton onClick={() => timeline.stop(message)}>{texts.stop}</TextButton>}
      </div>
    </Bubble>
  );
}

interface BubbleProps {
  readonly author: Pick<TimelineItem, "authorName" | "authorAvatar">;
  readonly isMine: boolean;
  readonly startsGroup: boolean;
  readonly children: ReactNode;
}

function Bubble({ author, isMine, startsGroup, children }: BubbleProps): ReactElement {
  const texts = useTexts();
  const { isDirect } = useRowContext();
  const hasGutter = !isMine && !isDirect;
  const showsAuthor = hasGutter && startsGroup;
  return (
    <div className="rove-message" data-mine={isMine || undefined} data-first={startsGroup || undefined}>
      {hasGutter && (
        <span className="rove-gutter">
          {showsAuthor && <Avatar id={author.authorAvatar} name={author.authorName} />}
        </span>
      )}
      <div className="rove-bubble">
        <bdi className={showsAuthor ? "rove-author rove-cut" : "rove-unseen"}>
          {isMine ? texts.you : author.authorName}
        </bdi>
        {children}
      </div>
    </div>
  );
}

function Quote({ position }: { position: number }): ReactElement {
  const texts = useTexts();
  const { item, isLoaded } = useMessage(useRowContext().conversation, position);
  const absence = isLoaded ? texts.notAvailable : texts.loading;
  return (
    <blockquote className="rove-quote">
      <bdi className="rove-author rove-cut">{item?.isMine ? texts.you : item?.authorName}</bdi>
      <bdi className="rove-cut">{item ? texts.summary(item) : absence}</bdi>
    </blockquote>
  );
}

/** Marks a message of an encrypted conversation that may not be what it seems. */
function Warnings({ item }: { item: TimelineItem }): ReactElement {
  const texts = useTexts();
  const isPlain = useRowContext().isEncrypted && !item.isEncrypted && item.delivery === "posted";
  return (
    <>
      {isPlain && <div className="rove-warning">{texts.notEncrypted}</div>}
      {item.isUnverified && <div className="rove-warning">{texts.unverified}</div>}
      {item.historyNote?.isWarning && <div className="rove-warning">{texts.historyWarning(item)}</div>}
    </>
  );
}

const TICK_ICONS: Record<NonNullable<TimelineItem["tick"]>, IconName> = {
  sending: "sending",
  stored: "stored",
  delivered: "delivered",
  read: "delivered",
};

function Details({ item: { isEdited, timeMs, tick } }: { item: TimelineItem }): ReactElement {
  const texts = useTexts();
  return (
    <div className="rove-details">
      {isEdited && <span>{texts.edited}</span>}
      <bdi>{texts.time(timeMs)}</bdi>
      {tick && tick in TICK_ICONS && (
        <span className="rove-tick" data-tick={tick} role="img" aria-label={texts[tick]} title={texts[tick]}>
          <Icon name={TICK_ICONS[tick]} />
        </span>
      )}
    </div>
  );
}

function Refusal({ item }: { item: TimelineItem }): ReactElement {
  const texts = useTexts();
  const { timeline, canPost } = useRowContext();
  return (
    <>
      <div className="rove-warning" role="alert">
        {texts.refused(item.refused, item.refusalReason)}
      </div>
      <div className="rove-refusal">
        {canPost && <TextButton onClick={() => timeline.retry(item)}>{texts.retry}</TextButton>}
        <TextButton onClick={() => timeline.cancel(item)}>{texts.discard}</TextButton>
      </div>
    </>
  );
}
