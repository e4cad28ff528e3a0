// An open conversation: header, timeline, composer, and a side panel.

import { useLayoutEffect, useMemo } from "preact/hooks";
import { ConnectionBanner } from "../actions/connection.tsx";
import { plural, t } from "../base/language.ts";
import { Composer } from "../composer/composer.tsx";
import { Chat, ChatContext, Pane, useChat } from "../content/model.ts";
import { Later } from "../later.tsx";
import { titleOf } from "../state/conversations.ts";
import { describe } from "../state/errors.ts";
import { useLoad } from "../state/hooks.ts";
import { HOME, route } from "../state/route.ts";
import { client } from "../state/session.ts";
import { useTitle } from "../state/title.ts";
import { Empty } from "../ui/basics.tsx";
import { Header } from "./header.tsx";
import { Timeline } from "./timeline.tsx";

declare module "../later.tsx" {
  interface Extras {
    Unfinished: typeof import("../composer/edits.tsx").Unfinished;
  }
}

export function ChatPage({ id }: { id: string }) {
  const page = useMemo(() => ({ isGone: false, chat: undefined as Chat | undefined }), []);
  const { value: chat, error } = useLoad(async () => {
    const conversation = await client.conversation(id);
    page.chat = new Chat(conversation, await conversation.summary());
    if (page.isGone) page.chat.close();
    return page.chat;
  }, []);
  useLayoutEffect(
    () => () => {
      page.isGone = true;
      // The components end their calls first.
      setTimeout(() => page.chat?.close());
    },
    [],
  );

  if (chat) {
    return (
      <ChatContext.Provider value={chat}>
        <Conversation />
        {!!(route.value.thread || route.value.panel) && <Later show={({ Panel }) => <Panel />} />}
      </ChatContext.Provider>
    );
  }
  return (
    <main class="chat">
      {!!error && (
        <Empty icon="alert" title={t("This conversation cannot be opened")} text={describe(error)}>
          <a class="button" href={HOME}>
            {t("Back to chats")}
          </a>
        </Empty>
      )}
    </main>
  );
}

function Conversation() {
  const chat = useChat();
  const pane = useMemo(() => new Pane(chat), []);
  const summary = chat.summary.value;
  const { standing, asking } = summary;
  useTitle("page", titleOf(summary));
  // A former member who is invited again can still delete own messages.
  const hasMessages = !chat.isGroup || standing === "normal" || !!summary.last;
  return (
    <main class="chat" aria-label={titleOf(summary)}>
      <Header />
      <ConnectionBanner />
      {summary.isEncrypted && <Later isOptional show={({ ChangedIdentities }) => <ChangedIdentities />} />}
      {!!summary.lost && <Later isOptional show={({ LostBanner }) => <LostBanner />} />}
      {asking.length > 0 && route.value.panel !== "details" && (
        <p class="banner">
          <span class="grow">
            {plural(asking.length, "{count} person asks to join.", "{count} people ask to join.")}
          </span>
          <button class="link" onClick={() => chat.go({ panel: "details" })}>
            {t("Review")}
          </button>
        </p>
      )}
      {hasMessages ? <Timeline pane={pane} /> : <Empty icon="group" title={titleOf(summary)} />}
      <Later isOptional show={({ Standing }) => <Standing />} />
      {summary.isEncrypted && <Later isOptional show={({ Readers }) => <Readers />} />}
      {chat.canPost.value ? (
        <Composer pane={pane} />
      ) : (
        <Later isOptional show={({ Unfinished }) => <Unfinished pane={pane} />} />
      )}
    </main>
  );
}
