// The results of the search field: conversations by their titles, and messages.

import { useEffect, useState } from "preact/hooks";
import type { FoundMessage } from "rove-client";
import { titleOf } from "../state/conversations.ts";
import { useFeed, useLoad } from "../state/hooks.ts";
import { addressOf, go } from "../state/route.ts";
import { client } from "../state/session.ts";
import { Empty, LineButton, Section } from "../ui/basics.tsx";
import { formatMoment } from "../ui/format.ts";
import { t } from "../ui/language.ts";
import { moveFocus } from "../ui/menu.tsx";
import { containing } from "../ui/spelling.ts";
import { Row } from "./row.tsx";
import { query, scope } from "./search.tsx";

const PAGE = 50;

export function Results() {
  const text = query.value.trim();
  const conversation = scope.value?.id;
  const [limit, setLimit] = useState(PAGE);
  useEffect(() => setLimit(PAGE), [text]);
  const { items: all = [] } = useFeed(() => client.conversations("anyStanding"), []);
  const { value: found } = useLoad(() => client.search(text, { conversation, limit }), [text, conversation, limit]);

  const matches = containing(text);
  const chats = conversation ? [] : all.filter((it) => matches(`${titleOf(it)} @${it.peer?.handle ?? ""}`));
  const titles = new Map(all.map((summary) => [summary.id, titleOf(summary)]));
  return (
    <div class="list" onKeyDown={(event) => moveFocus(event, "a, .line")}>
      <h2 class="unseen">{t("Results")}</h2>
      {chats.length > 0 && (
        <Section title={t("Chats")}>
          <ul>
            {chats.map((summary) => (
              <Row key={summary.id} summary={summary} />
            ))}
          </ul>
        </Section>
      )}
      {!!found?.length && (
        <Section title={t("Messages")}>
          {found.map((message) => (
            <Found key={message.cursor} message={message} title={titles.get(message.conversation)} />
          ))}
          {found.length === limit && (
            <LineButton icon="down" label={t("Show more")} onClick={() => setLimit(limit + PAGE)} />
          )}
        </Section>
      )}
      {found?.length === 0 && chats.length === 0 && (
        <Empty icon="search" title={t("Nothing found")} text={t("The search covers the messages on this device.")} />
      )}
    </div>
  );
}

function Found({ message: { conversation, item, excerpt }, title }: { message: FoundMessage; title?: string }) {
  return (
    <button class="line found" onClick={() => go(addressOf(conversation, { at: item.position, thread: item.thread }))}>
      <span class="row-line">
        <bdi class="row-title">{title ?? item.authorName}</bdi>
        <time>{formatMoment(item.timeMs)}</time>
      </span>
      <span class="excerpt">
        <bdi>{item.isMine ? t("You") : item.authorName}</bdi>:{" "}
        {excerpt.map(({ text, isMatch }) => (isMatch ? <mark>{text}</mark> : text))}
      </span>
    </button>
  );
}
