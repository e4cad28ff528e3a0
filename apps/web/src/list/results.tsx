// The results of the search field: conversations by their titles, people, and messages.

import { useEffect, useRef, useState } from "preact/hooks";
import type { ConversationSummary, FoundMessage } from "rove-client";
import { Caution } from "../chat/caution.tsx";
import { titleOf } from "../state/conversations.ts";
import { useNewest } from "../chat/newest.ts";
import { describe, ignore } from "../state/errors.ts";
import { useFeed, useLoad } from "../state/hooks.ts";
import { addressOf, go } from "../state/route.ts";
import { client, may } from "../state/session.ts";
import { Empty, LineButton, Section } from "../ui/basics.tsx";
import { formatMoment, formatPercent } from "../ui/format.ts";
import { t } from "../ui/language.ts";
import { moveFocus } from "../ui/menu.tsx";
import { containing } from "../ui/spelling.ts";
import { FilterChips, optionsOf } from "./filters.tsx";
import { useMatches } from "./matches.ts";
import { PeopleResults } from "./people.tsx";
import { Row } from "./row.tsx";
import { endSearch, filters, opensFirst, query, scope } from "./search.tsx";

/** The characters before the first match. With the author, even wide ones fill only two lines. */
const LEAD = 20;

export function Results() {
  const text = query.value.trim();
  const options = { ...optionsOf(filters.value), conversation: scope.value?.id };
  const isFiltered = Object.values(options).some((value) => value !== undefined);
  const isWanted = !!text || isFiltered;
  const { items: all, feed } = useFeed(() => client.conversations("anyStanding"), []);
  // With encrypted chats, the server gets only the very words for which the user has asked it.
  const [askedFor, setAskedFor] = useState<string>();
  useEffect(() => setAskedFor(undefined), [text]);
  const { value: discloses } = useLoad(() => client.searchDiscloses(), [all]);
  const isLocal = !!text && !options.conversation && discloses !== false && askedFor !== text;
  const search = useMatches(text, { ...options, local: isLocal }, isWanted && discloses !== undefined);
  const [peopleCount, setPeopleCount] = useState(0);

  const showsNames = !!text && !isFiltered;
  const matches = containing(text);
  const chats = (showsNames && all?.filter((it) => matches(`${titleOf(it)} @${it.peer?.handle ?? ""}`))) || [];
  const summaries = new Map(all?.map((summary) => [summary.id, summary]));
  // The feed begins with the newest conversations, and a match may be in an older one.
  const lacksOne = !!all && search.messages.some(({ conversation }) => !summaries.has(conversation));
  useEffect(() => void (lacksOne && feed?.older(all.length).catch(ignore)), [lacksOne, all?.length]);
  const isEmpty = search.messages.length + chats.length + (showsNames ? peopleCount : 0) === 0;

  const list = useRef<HTMLDivElement>(null);
  const isDue =
    opensFirst.value &&
    !!all &&
    discloses !== undefined &&
    (chats.length > 0 || (search.isCurrent && (!isEmpty || !search.isRunning)));
  useEffect(() => {
    if (!isDue) return;
    opensFirst.value = false;
    const first = list.current!.querySelector<HTMLElement>("section :is(a, .line)");
    if (first) {
      first.click();
      endSearch();
    }
  }, [isDue]);

  return (
    <>
      <FilterChips />
      <div ref={list} class="list" onKeyDown={(event) => moveFocus(event, "a, .line")}>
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
        {showsNames && !isLocal && may("createConversations") && (
          <PeopleResults text={text} without={chats.flatMap(({ peer }) => peer?.id ?? [])} onCount={setPeopleCount} />
        )}
        {search.messages.length > 0 && (
          <Section title={t("Messages")}>
            {search.partial && <Status search={search} />}
            {search.messages.map((message) => (
              <Found key={message.cursor} message={message} summary={summaries.get(message.conversation)} />
            ))}
          </Section>
        )}
        {!(search.partial && search.messages.length) && <Status search={search} />}
        {search.more && <LineButton icon="down" label={t("Show more")} onClick={search.more} />}
        {isLocal && discloses && (
          <>
            <p class="search-status">{t("Only this device was searched. The server has not seen these words.")}</p>
            <LineButton
              icon="search"
              label={t("Search the server for people and messages")}
              onClick={() => setAskedFor(text)}
            />
          </>
        )}
        {!!search.error && <LineButton icon="search" label={t("Try again")} onClick={search.retry} />}
        {!isWanted && <Empty icon="search" title={t("Type a word, or choose a filter")} />}
        {isWanted && isEmpty && discloses !== undefined && !search.isRunning && !search.error && (
          <Empty icon="search" title={t("Nothing found")} />
        )}
      </div>
    </>
  );
}

function Status({ search: { isRunning, percent, partial, error } }: { search: ReturnType<typeof useMatches> }) {
  const limited =
    partial === "oldServer"
      ? t("Only the messages on this device were searched, because the server is too old.")
      : t("Only the messages on this device were searched, because there is no connection.");
  return (
    <div class="search-status" role="status">
      {error ? describe(error) : partial ? limited : isRunning && t("Searching all messages…")}
      {isRunning && !partial && <progress max={100} value={percent} aria-label={formatPercent(percent / 100)} />}
    </div>
  );
}

/** Shortens the text before the first match, so that the match is within the visible lines. */
function shortened(text: string): string {
  const letters = [...new Intl.Segmenter().segment(text)].map(({ segment }) => segment);
  if (letters.length <= LEAD) return text;
  return `…${letters
    .slice(-LEAD)
    .join("")
    .replace(/^\S{0,10}\s+/, "")}`;
}

function Found({ message, summary }: { message: FoundMessage; summary?: ConversationSummary }) {
  const { conversation, item, excerpt, isLost } = message;
  // An edited message may no longer match.
  const newest = useNewest(conversation, item);
  if (newest?.kind !== item.kind || newest.text !== item.text) return null;
  const focus = isLost ? { panel: "lost" } : { at: item.position, thread: item.thread };
  return (
    <button class="line found" onClick={() => go(addressOf(conversation, focus))}>
      <span class="row-line">
        <bdi class="row-title">{summary ? titleOf(summary) : item.authorName}</bdi>
        <Caution item={item} inEncrypted={summary?.isEncrypted} />
        {isLost && <span class="tag">{t("Lost by the server")}</span>}
        <time>{formatMoment(item.timeMs)}</time>
      </span>
      <span class="excerpt">
        <bdi>{item.isMine ? t("You") : item.authorName}</bdi>:{" "}
        {excerpt.map(({ text, isMatch }, index) =>
          isMatch ? <mark>{text}</mark> : index === 0 && excerpt.length > 1 ? shortened(text) : text,
        )}
      </span>
    </button>
  );
}
