// The results of the search field: conversations by their titles, people, and messages.

import { useEffect, useRef, useState } from "preact/hooks";
import type { ConversationSummary, FoundMessage } from "rove-client";
import { useChats, useSummaries } from "../actions/chats.ts";
import { bare, hasUsername } from "../actions/finding.ts";
import { PeopleResults } from "../actions/people.tsx";
import { endSearch, filters, opensFirst, query, scope, searchField } from "../actions/search.tsx";
import { formatMoment, formatPercent } from "../base/format.ts";
import { plural, t } from "../base/language.ts";
import { announce } from "../base/notices.tsx";
import { Caution } from "../content/caution.tsx";
import { useNewest } from "../content/newest.ts";
import { titleOf } from "../state/conversations.ts";
import { describe } from "../state/errors.ts";
import { useFeed, useLoad } from "../state/hooks.ts";
import { useKnownPeople } from "../state/known-people.ts";
import { addressOf, go } from "../state/route.ts";
import { client, connection, may } from "../state/session.ts";
import { Empty, LineButton, Section } from "../ui/basics.tsx";
import { moveFocus } from "../ui/menu.tsx";
import { FilterChips, optionsOf } from "./filters.tsx";
import { Joinable, useJoinable } from "./joinable.tsx";
import { KnownPeople } from "./known.tsx";
import { useMatches } from "./matches.ts";
import { Row } from "./row.tsx";
import { useAuthor, useTyped } from "./syntax.ts";

/** The characters before the first match. With the author, even wide ones fill only two lines. */
const LEAD = 20;

/** Searches the messages for a line with its typed filters. `isListed`: all chats have arrived. */
function useMessages(line: string, isListed: boolean) {
  const typed = useTyped(line, scope.value?.id);
  const text = typed?.text ?? line;
  const options = { ...optionsOf(filters.value), conversation: scope.value?.id, ...typed?.options };
  const isFiltered = !!typed?.author || Object.values(options).some((value) => value !== undefined);
  // With encrypted chats, the server gets only the very words for which the user has asked it.
  const [askedFor, setAskedFor] = useState<string>();
  useEffect(() => setAskedFor(undefined), [line]);
  const { items: newest } = useFeed(() => client.conversations("anyStanding"), []);
  const { value: discloses } = useLoad(() => client.searchDiscloses(), [newest, isListed, line]);
  const isLocal = !!text && !options.conversation && discloses !== false && askedFor !== line;

  const author = useAuthor(typed?.author, isLocal);
  const problem = typed?.problem ?? author?.problem;
  const isReady = !!typed && !!author && discloses !== undefined;
  const isDue = isReady && !problem && (!!text || isFiltered);
  const accept = askedFor === line ? "disclosure" : undefined;
  const search = useMatches(text, { ...options, author: author?.id ?? options.author, local: isLocal, accept }, isDue);
  const askServer = isLocal && discloses ? () => setAskedFor(line) : undefined;
  return { search, isFiltered, isLocal, isReady, problem, askServer };
}

/** 700 ms: a pause in typing, so that a screen reader does not speak after each letter. */
const ANNOUNCE_MS = 700;

/** Tells screen readers the number of results, because the focus stays in the field. */
function useAnnouncedCount(count: number | undefined, text: string): void {
  useEffect(() => {
    if (count === undefined) return;
    const line = count ? plural(count, "{count} result", "{count} results") : t("Nothing found");
    const timer = setTimeout(() => announce(line), ANNOUNCE_MS);
    return () => clearTimeout(timer);
  }, [count, text]);
}

export function Results() {
  const text = query.value.trim();
  const isConnected = connection.value.status === "connected";
  const synced = useLoad(() => (isConnected ? client.synced().then(() => true) : undefined), [isConnected]);
  const isListed = !isConnected || !!synced.value;
  const { search, isFiltered, isLocal, isReady, problem, askServer } = useMessages(text, isListed);
  const isWanted = !!text || isFiltered;
  const [peopleCount, setPeopleCount] = useState(0);

  const showsNames = !!text && !isFiltered;
  const named = useChats(text, { filter: "anyStanding", ids: showsNames ? undefined : [] });
  const chats = showsNames ? named.chats : [];
  const summaries = useSummaries(search.messages.map(({ conversation }) => conversation));
  const peers = chats.flatMap(({ peer }) => peer?.id ?? []);
  const showsPeople = showsNames && isReady && !problem && may("createConversations");
  const known = useKnownPeople(bare(text), showsPeople && isLocal && !!bare(text));
  const knownPeople = known.accounts.filter(({ id }) => !peers.includes(id));
  const joinable = useJoinable(text, showsPeople, isLocal);
  const groups = joinable.groups.filter(({ id }) => !chats.some((chat) => chat.id === id));
  const nameCount = chats.length + knownPeople.length + groups.length + (showsNames ? peopleCount : 0);
  const count = search.messages.length + nameCount;
  const isEmpty = count === 0;
  const isAnswered = isReady && named.isCurrent;
  const isOver = isAnswered && isListed && known.isAnswered && joinable.isAnswered && !search.isRunning;

  useAnnouncedCount(isWanted && isOver && !search.error ? count : undefined, text);

  const list = useRef<HTMLDivElement>(null);
  const [settledFor, setSettledFor] = useState<string>();
  const meantChat = chats.findIndex(({ peer }) => hasUsername(peer, text));
  // The text may be the username of a stranger, so Enter opens no other person before the answer.
  const isGroupFirst = chats.length > 0 && !chats[0]!.peer;
  const isSettled = joinable.isAnswered && (isLocal ? known.isAnswered : settledFor === text);
  const isCertain = !showsPeople || meantChat >= 0 || isGroupFirst || isSettled;
  const hasFirst = nameCount > 0 || (search.isCurrent && (!isEmpty || isOver));
  const isDue = opensFirst.value && isAnswered && isCertain && hasFirst;
  useEffect(() => {
    if (!isDue) return;
    opensFirst.value = false;
    const first =
      list.current!.querySelectorAll<HTMLElement>(".row > a")[meantChat] ??
      list.current!.querySelector<HTMLElement>(isGroupFirst ? ".row > a" : "[data-meant]") ??
      list.current!.querySelector<HTMLElement>("section :is(a, .line)");
    if (first) {
      first.click();
      // The next keys are for the chat, also if it was open before.
      if (chats.length > 0) searchField.current?.blur();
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
            {named.more && <LineButton icon="down" label={t("Show more")} onClick={named.more} />}
          </Section>
        )}
        {showsPeople && !isLocal && (
          <PeopleResults text={text} without={peers} onCount={setPeopleCount} onSettled={setSettledFor} />
        )}
        {knownPeople.length > 0 && <KnownPeople accounts={knownPeople} text={text} />}
        {groups.length > 0 && <Joinable groups={groups} />}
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
        {askServer && (
          <>
            <p class="search-status">{t("Only this device was searched. The server has not seen these words.")}</p>
            <LineButton icon="search" label={t("Search the server for people and messages")} onClick={askServer} />
          </>
        )}
        {!!search.error && <LineButton icon="search" label={t("Try again")} onClick={search.retry} />}
        {!isWanted && <Empty icon="search" title={t("Type a word, or choose a filter")} />}
        {isWanted && isEmpty && isOver && !search.error && (
          <Empty icon="search" title={t("Nothing found")} text={problem} />
        )}
      </div>
    </>
  );
}

function Status({ search: { isRunning, percent, partial, error } }: { search: ReturnType<typeof useMatches> }) {
  const limited = t("Only the messages on this device were searched, because there is no connection.");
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
