// The app of the browser tests. It runs in StrictMode, and the tests control it through `app`.

import { type ReactElement, StrictMode, useLayoutEffect } from "react";
import { flushSync } from "react-dom";
import { createRoot } from "react-dom/client";
import { Client, Conversation, Feed } from "rove-client";
import * as rove from "rove-react";

export interface AppProps {
  readonly userId?: string;
  /** Gives the provider `app.ownClient` in place of the login. */
  readonly usesOwnClient?: boolean;
  /** `hooks` shows no component. `custom` replaces the rows and some texts. */
  readonly view: "nothing" | "hooks" | "chat" | "custom";
  readonly conversationKey?: string;
  readonly thread?: number;
  readonly search?: string;
}

/** The data that one commit of the hooks has shown. */
export interface Frame {
  readonly userId: string | undefined;
  readonly conversationKey: string | undefined;
  readonly shown: string;
}

function useAllHooks({ conversationKey, thread, search }: AppProps) {
  const opened = rove.useConversation({ key: conversationKey });
  const timeline = rove.useTimeline(opened.conversation, { thread });
  return {
    opened,
    timeline,
    session: rove.useSession(),
    connection: rove.useConnection(),
    list: rove.useConversations({ search }),
    total: rove.useTotalUnread(),
    composer: rove.useComposer(opened.conversation, { thread }),
    typing: rove.useTyping(opened.conversation),
    readBy: rove.useReadBy(opened.conversation, timeline.items.at(-1)),
  };
}

function Hooks(props: AppProps): null {
  const hooks = useAllHooks(props);
  useLayoutEffect(() => {
    const { session, list, timeline, composer } = hooks;
    const texts = [...list.items.map(({ title }) => title), ...timeline.items.map(({ text }) => text), composer.text];
    const shown = [session.client?.userId, ...texts].join("|");
    app.hooks = hooks;
    app.frames.push({ userId: props.userId, conversationKey: props.conversationKey, shown });
  });
  return null;
}

function ClientProbe(): null {
  app.client = rove.useClient()!;
  return null;
}

function CountedMessage(props: rove.MessageRowProps): ReactElement {
  app.renderedMessages.add(props.item.text);
  if (props.item.dataType === "car") return <p className="car">{JSON.stringify(props.item.data)}</p>;
  return <rove.MessageRow {...props} />;
}

function CountedConversation(props: rove.ConversationRowProps): ReactElement {
  app.renderedConversations.add(props.summary.title);
  return <rove.ConversationRow {...props} />;
}

const GERMAN: Partial<rove.Texts> = { message: "Nachricht", typing: (names) => `${names.join()} schreibt` };

async function fetchToken(userId: string | undefined): Promise<string> {
  const response = await fetch(`/token?user=${userId}`, { method: "POST" });
  if (!response.ok) throw new Error(await response.text());
  return response.text();
}

function App(props: AppProps): ReactElement {
  const { userId, view, conversationKey } = props;
  const login = { server, userId, fetchToken: () => fetchToken(userId), options: { app: "tests" } };
  return (
    <rove.RoveProvider {...(props.usesOwnClient ? { client: app.ownClient } : login)}>
      <ClientProbe />
      {view === "hooks" && <Hooks {...props} />}
      {view === "chat" && <rove.Chat conversationKey={conversationKey} />}
      {view === "custom" && (
        <rove.RoveTexts texts={GERMAN}>
          <rove.Chat messageRow={CountedMessage} conversationRow={CountedConversation} />
        </rove.RoveTexts>
      )}
    </rove.RoveProvider>
  );
}

/** From now on, keeps the feeds that are read and the open conversations in `openHandles`. */
function trackHandles(): void {
  const watch = (prototype: object, name: PropertyKey, onCall: (self: object, result: unknown) => void): void => {
    const original = Reflect.get(prototype, name) as (...args: unknown[]) => unknown;
    Reflect.set(prototype, name, function (this: object, ...args: unknown[]) {
      const result = original.apply(this, args);
      onCall(this, result);
      return result;
    });
  };
  watch(Feed.prototype, Symbol.asyncIterator, (feed) => app.openHandles.add(feed));
  for (const name of ["conversation", "conversationByKey"]) {
    watch(
      Client.prototype,
      name,
      (_, opening) => void (opening as Promise<object>).then((it) => app.openHandles.add(it)),
    );
  }
  for (const { prototype } of [Feed, Conversation]) watch(prototype, "close", (self) => app.openHandles.delete(self));
}

export interface TestApp {
  /** Renders the app with these props before it returns. */
  show(props: AppProps): void;
  openOwnClient(userId: string): Promise<void>;
  trackHandles(): void;
  openHandles: Set<object>;
  hooks: ReturnType<typeof useAllHooks>;
  client: Client;
  /** A client that the provider does not own, or one that a test remembers. */
  ownClient?: Client;
  frames: Frame[];
  renderedMessages: Set<string>;
  renderedConversations: Set<string>;
}

declare global {
  var app: TestApp;
}

const server = document.body.dataset.server!;
const root = createRoot(document.querySelector("main > div")!);

globalThis.app = {
  show: (props) =>
    flushSync(() =>
      root.render(
        <StrictMode>
          <App {...props} />
        </StrictMode>,
      ),
    ),
  async openOwnClient(userId) {
    app.ownClient = await Client.logInAsUser(server, userId, () => fetchToken(userId));
  },
  trackHandles,
  openHandles: new Set(),
  hooks: undefined!,
  client: undefined!,
  frames: [],
  renderedMessages: new Set(),
  renderedConversations: new Set(),
};
