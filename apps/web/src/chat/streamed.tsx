// The messages that the app's backend is still writing. They follow the items of a timeline.

import { useLayoutEffect } from "preact/hooks";
import type { StreamedMessage } from "rove-client";
import { t } from "../base/language.ts";
import { announce } from "../base/notices.tsx";
import { type Pane, useChat } from "../content/model.ts";
import { RichText } from "../content/text.tsx";
import { Avatar, hueOf } from "../ui/basics.tsx";

export function Streamed({ pane }: { pane: Pane }) {
  return (
    <>
      {pane.streamed.value.map((message) => (
        <Unfinished key={message.id} message={message} onStop={() => pane.timeline.actions.stop(message)} />
      ))}
    </>
  );
}

/** A screen reader tells of the beginning, and reads the text when the timeline has all of it. */
function Unfinished({ message, onStop }: { message: StreamedMessage; onStop: () => void }) {
  const { isGroup } = useChat();
  const { author, authorName, isStopping } = message;
  useLayoutEffect(() => {
    if (authorName) announce(t("{name} is writing…", { name: authorName }));
  }, [!authorName]);
  return (
    <article class="message streamed">
      {isGroup && (
        <div class="gutter">
          <Avatar id={author} name={authorName} avatar={message.authorAvatar} />
        </div>
      )}
      <div class="content">
        <div class="bubble" aria-busy="true">
          <bdi class={isGroup ? "author" : "unseen"} data-hue={hueOf(author)}>
            {authorName}
          </bdi>
          <div class="body">
            <div class="text" dir="auto">
              {message.text ? <RichText spans={message.spans} /> : "…"}
            </div>
          </div>
        </div>
        <button class="link" aria-disabled={isStopping} onClick={onStop}>
          {isStopping ? t("Stopping…") : t("Stop the answer")}
        </button>
      </div>
    </article>
  );
}
