// A whole chat screen: the list beside a conversation, or one conversation alone.

import { type ComponentType, type ReactElement, useEffect, useRef, useState } from "react";
import { useComposerActions, useConnection, useConversation, useSession } from "../hooks/index.ts";
import { Avatar, IconButton, Placeholder, useLasting } from "./basics.tsx";
import { Composer } from "./composer.tsx";
import { ConversationList, type ConversationRowProps } from "./conversation-list.tsx";
import type { MessageRowProps } from "./message-row.tsx";
import { useTexts } from "./texts.tsx";
import { Timeline } from "./timeline.tsx";
import { dropTarget } from "./tray.tsx";

/** 3 s: most interruptions end earlier, and need no notice. */
const OFFLINE_NOTICE_MS = 3_000;

export interface ChatProps {
  /** Shows only this conversation, without the list. */
  readonly conversationId?: string;
  /** Shows only the conversation to which your backend has given this key. */
  readonly conversationKey?: string;
  /** The prop `row` of the timeline. */
  readonly messageRow?: ComponentType<MessageRowProps>;
  /** The prop `row` of the list. */
  readonly conversationRow?: ComponentType<ConversationRowProps>;
}

/** Joins the list, the timeline and the composer. Below 640 px, the list has its own screen. */
export function Chat(props: ChatProps): ReactElement {
  const { client } = useSession();
  const isAlone = (props.conversationId ?? props.conversationKey) !== undefined;
  const Screen = isAlone ? ConversationPane : ListAndPane;
  return (
    <div className="rove rove-chat">
      {client ? <Screen key={client.account} {...props} /> : <Placeholder />}
      <OfflineNotice />
    </div>
  );
}

function ListAndPane({ messageRow, conversationRow }: ChatProps): ReactElement {
  const texts = useTexts();
  const [selectedId, setSelectedId] = useState<string>();
  const panes = useRef<HTMLDivElement>(null);
  const lastEntry = useRef<HTMLElement | null>(null);
  // On a narrow screen, each change hides the button that has the focus.
  useEffect(() => {
    if (!selectedId) return lastEntry.current?.focus();
    lastEntry.current = panes.current!.querySelector('.rove-entry[aria-current="true"]');
    const isListHidden = lastEntry.current?.offsetParent === null;
    if (isListHidden) panes.current!.querySelector<HTMLElement>(".rove-header button")?.focus();
  }, [selectedId]);
  return (
    <div ref={panes} className="rove-panes" data-selected={selectedId !== undefined}>
      <ConversationList row={conversationRow} selectedId={selectedId} onSelect={({ id }) => setSelectedId(id)} />
      {selectedId ? (
        <ConversationPane conversationId={selectedId} messageRow={messageRow} onBack={() => setSelectedId(undefined)} />
      ) : (
        <div className="rove-pane rove-placeholder">{texts.chooseConversation}</div>
      )}
    </div>
  );
}

function ConversationPane(props: ChatProps & { onBack?: () => void }): ReactElement {
  const { conversationId, conversationKey, messageRow, onBack } = props;
  const texts = useTexts();
  const { conversation, summary, error, retry } = useConversation({ id: conversationId, key: conversationKey });
  const { attach } = useComposerActions(summary?.can.post ? conversation : undefined);
  const title = summary?.title || texts.untitled;
  return (
    <section className="rove-pane" aria-label={title} {...dropTarget(attach)}>
      <div className="rove-header">
        {onBack && <IconButton icon="back" label={texts.back} onClick={onBack} />}
        {summary && <Avatar id={summary.avatar} name={title} />}
        {summary && <bdi className="rove-title rove-cut">{title}</bdi>}
      </div>
      {conversation ? (
        <>
          <Timeline conversationId={conversation.id} row={messageRow} />
          <Composer conversationId={conversation.id} />
        </>
      ) : (
        <Placeholder error={error} onRetry={retry} />
      )}
    </section>
  );
}

function OfflineNotice(): ReactElement {
  const texts = useTexts();
  const hasClient = useSession().client !== undefined;
  const isOffline = useConnection().status !== "connected" && hasClient;
  const isLasting = useLasting(isOffline, OFFLINE_NOTICE_MS);
  return (
    <div className="rove-offline" role="status">
      {isLasting && texts.offline}
    </div>
  );
}
