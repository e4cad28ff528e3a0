// The side panel of a conversation: a thread, the pins, or the details.

import type { ComponentChild } from "preact";
import { useLayoutEffect, useMemo } from "preact/hooks";
import type { TimelineItem } from "rove-client";
import { t } from "../base/language.ts";
import { Timeline } from "../chat/timeline.tsx";
import { Composer } from "../composer/composer.tsx";
import { Pane, useChat } from "../content/model.ts";
import { LostMessages } from "../encryption/lost.tsx";
import { Readers } from "../encryption/readers.tsx";
import { Gallery } from "../files/gallery.tsx";
import { attempt } from "../state/errors.ts";
import { useFeed, useLoad } from "../state/hooks.ts";
import { addressOf, goUp, route } from "../state/route.ts";
import { useTitle } from "../state/title.ts";
import { Empty, IconButton, PageTitle, type Parent } from "../ui/basics.tsx";
import { Details } from "./details.tsx";
import { Pins } from "./pins.tsx";

export function Panel() {
  const { thread, panel } = route.value;
  if (thread) return <Thread key={thread} root={thread} />;
  if (panel === "pins") {
    return (
      <Frame key={panel} title={t("Pinned messages")}>
        <Pins />
      </Frame>
    );
  }
  if (panel === "files") {
    return (
      <Frame key={panel} title={t("Pictures and files")}>
        <Gallery />
      </Frame>
    );
  }
  if (panel === "lost") {
    return (
      <Frame key={panel} title={t("Lost by the server")}>
        <LostMessages />
      </Frame>
    );
  }
  if (panel !== "details") return null;
  return (
    <Frame title={t("Details")}>
      <Details />
    </Frame>
  );
}

function Frame({ title, extra, children }: Parent & { title: string; extra?: ComponentChild }) {
  const { conversation } = useChat();
  const close = () => goUp(addressOf(conversation.id));
  useTitle("panel", title);
  return (
    <aside
      class="panel"
      aria-label={title}
      onKeyDown={(event) => event.key === "Escape" && !event.defaultPrevented && close()}
    >
      <div class="bar">
        <IconButton icon="back" label={t("Back to the conversation")} class="narrow" onClick={close} />
        <PageTitle>{title}</PageTitle>
        {extra}
        <IconButton icon="close" label={t("Close panel")} class="wide" onClick={close} />
      </div>
      {children}
    </aside>
  );
}

function Thread({ root }: { root: number }) {
  const chat = useChat();
  const { conversation, canPost, isEncrypted } = chat;
  const pane = useMemo(() => new Pane(chat, root), []);
  // A reply makes its author a follower, so the state is loaded again after the server has it.
  const isSent = chat.summary.value.queued === 0;
  const { value: follows, reload } = useLoad(() => conversation.followsThread(root), [isSent]);
  const toggle = () => attempt(conversation.followThread(root, !follows).then(reload));
  const button = follows !== undefined && (
    <button class="chip" aria-pressed={follows} title={t("Followers are notified of replies")} onClick={toggle}>
      {follows ? t("Following") : t("Follow")}
    </button>
  );
  const { value: first } = useLoad(async () => ({ item: await conversation.message(root) }), []);
  const outer = first?.item?.thread;
  // The address names a reply in place of its root.
  useLayoutEffect(() => void (outer && goUp(addressOf(conversation.id, { at: root, thread: outer }))), [outer]);
  const isRootless = !!first && !mayBeRoot(first.item);
  const content = (
    <>
      <Timeline pane={pane} />
      {isEncrypted.value && <Readers />}
      {canPost.value && <Composer pane={pane} />}
    </>
  );
  return (
    <Frame title={t("Thread")} extra={!isRootless && button}>
      {isRootless ? <Rootless root={root}>{content}</Rootless> : content}
    </Frame>
  );
}

function mayBeRoot(item?: TimelineItem): boolean {
  return !!item && (["message", "deleted", "blocked"].includes(item.kind) || item.notice?.kind === "notOpened");
}

/** Shows a thread only if it has replies. Those can outlast a root that has disappeared. */
function Rootless({ root, children }: Parent & { root: number }) {
  const { conversation } = useChat();
  const { items } = useFeed(() => conversation.thread(root), []);
  if (items?.some(({ thread }) => thread === root)) return <>{children}</>;
  return (
    <Empty
      icon="thread"
      title={t("This thread cannot be found")}
      text={t("The link is wrong, or the message has disappeared, or it is from before you joined.")}
    />
  );
}
