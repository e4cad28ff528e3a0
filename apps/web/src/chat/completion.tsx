// Completes `@handle` in the composer.

import type { Account } from "rove-client";
import { accountOf } from "../state/accounts.ts";
import { client } from "../state/session.ts";
import { Person } from "../ui/basics.tsx";
import { t } from "../ui/language.ts";
import { fold, typedMention } from "../ui/spelling.ts";
import type { Chat } from "./model.ts";

const SHOWN = 6;

/** 200: each member may cost a request for its names. In larger groups, type the whole handle. */
const SEARCHED = 200;

const EVERYONE: Account = { id: "everyone", handle: "everyone", name: t("Everyone here"), isDeleted: false };

/** Returns the members that match the mention at the end of `text`, and where it starts. */
export function complete(chat: Chat, text: string): { start: number; accounts: Account[] } {
  const mention = typedMention(text);
  if (!mention) return { start: 0, accounts: [] };
  const { peer, can } = chat.summary.peek();
  const others = chat.members.value.slice(0, SEARCHED).filter(({ account }) => account !== client.account);
  const candidates = peer
    ? [peer]
    : [...others.map(({ account }) => accountOf(account)), ...(can.mentionAll ? [EVERYONE] : [])];
  const matches = ({ handle, name }: Account) =>
    handle &&
    fold(`${handle} ${name}`)
      .split(" ")
      .some((word) => word.startsWith(mention.typed));
  return { start: mention.start, accounts: candidates.filter(matches).slice(0, SHOWN) };
}

interface CompletionsProps {
  id: string;
  accounts: Account[];
  selected: number;
  onPick(account: Account): void;
}

export function Completions({ id, accounts, selected, onPick }: CompletionsProps) {
  return (
    <div class="completions" id={id} role="listbox" aria-label={t("People to mention")}>
      {accounts.map((account, index) => (
        <div
          key={account.id}
          id={`${id}-${index}`}
          class="line"
          role="option"
          aria-selected={index === selected}
          onMouseDown={(event) => event.preventDefault()}
          onClick={() => onPick(account)}
        >
          <Person account={account} />
        </div>
      ))}
    </div>
  );
}
