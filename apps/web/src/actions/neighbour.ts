// Opens the previous or the next chat of the list, also beyond the rows that are loaded.

import type { ConversationSummary, Filter } from "rove-client";
import { EVERY } from "../state/conversations.ts";
import { attempt } from "../state/errors.ts";
import { addressOf, go } from "../state/route.ts";
import { client } from "../state/session.ts";

interface Entry {
  address: string;
  isUnread: boolean;
}

const rows = () => [...document.querySelectorAll<HTMLAnchorElement>(".sidebar .row > a")];

/** The drawing of the list can lag behind a key that is held down, so the address decides. */
const isOpen = ({ address }: Entry) => address.split("?")[0] === location.hash.split("?")[0];

/** Returns the wanted entry after the open one, and whether the search has begun at an end. */
function neighbour(list: Entry[], isDown: boolean, isUnread: boolean): { next?: Entry; wraps: boolean } {
  const entries = isDown ? list : list.toReversed();
  const at = entries.findIndex(isOpen);
  const others = [...entries.slice(at + 1), ...entries.slice(0, Math.max(at, 0))];
  const next = others.find((entry) => !isUnread || entry.isUnread);
  return { next, wraps: !next || at < 0 || entries.indexOf(next) < at };
}

function open(entry?: Entry): void {
  const row = rows().find(({ hash }) => hash === entry?.address);
  row?.scrollIntoView({ block: "nearest" });
  if (row) row.click();
  else if (entry) go(entry.address);
}

async function wholeList(view: string): Promise<Entry[]> {
  const mentions = view === "mentions";
  const entry = ({ id, unread, isMarkedUnread, unreadMentions: [first] }: ConversationSummary) => ({
    address: addressOf(id, mentions ? { at: first?.position, thread: first?.thread } : {}),
    isUnread: unread > 0 || isMarkedUnread,
  });
  const filter = mentions ? "all" : (view as Filter);
  for await (const list of client.findConversations("", { filter, mentions, limit: EVERY })) return list.map(entry);
  return [];
}

/** Opens the neighbour of the open chat in the list as it is shown, with its filter. */
export function changeChat(isDown: boolean, isUnread: boolean): void {
  const shown = rows().map((row) => ({ address: row.hash, isUnread: row.parentElement!.dataset.unread === "true" }));
  const { next, wraps } = neighbour(shown, isDown, isUnread);
  const view = document.querySelector<HTMLElement>(".sidebar [data-paged]")?.dataset.paged;
  if (view && wraps) void attempt(wholeList(view).then((list) => open(neighbour(list, isDown, isUnread).next)));
  else open(next);
}
