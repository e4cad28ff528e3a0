// Finding and choosing accounts: members of the user's conversations by name, and strangers by
// their whole handles, because the server has no public directory.

import { useEffect, useState } from "preact/hooks";
import type { Account } from "rove-client";
import { t } from "../base/language.ts";
import { containing } from "../base/spelling.ts";
import { usernameOf } from "../state/accounts.ts";
import { isVerified } from "../state/encryption.ts";
import { attempt, describe } from "../state/errors.ts";
import { usePeople } from "../state/people.ts";
import { client, may } from "../state/session.ts";
import { LineButton, Person, Section } from "../ui/basics.tsx";
import { Field } from "../ui/form.tsx";
import { Icon } from "../ui/icon.tsx";
import { enter } from "./actions.tsx";
import { useChats } from "./chats.ts";

/** Returns a name or a handle without the spaces and the `@` around it. */
export const bare = (typed: string) => typed.trim().replace(/^[@＠]/, "");

/** Returns the accounts for a text: an exact handle, verified ones, direct chats, other members. */
function useAccounts(text: string, without: readonly string[], limit: number) {
  const { people, exact, ...search } = usePeople(text, { limit });
  const isMatch = (account: Account) => containing(text)(`${account.name} ${usernameOf(account)}`);
  const direct = useChats(text, { filter: "direct" });
  const peers = direct.chats.flatMap(({ peer }) => (peer && !peer.isDeleted ? peer : []));
  const contacts = peers.filter((account) => direct.isCurrent || isMatch(account));
  const members = people.map(({ account }) => account).filter((account) => search.isAnswered || isMatch(account));
  const known = [...contacts, ...members];
  const verified = known.filter(({ id }) => isVerified(id));
  const unique = new Map([...(exact ? [exact] : []), ...verified, ...known].map((it) => [it.id, it]));
  const accounts = [...unique.values()].filter(({ id }) => id !== client.account && !without.includes(id));
  return { accounts, ...search, more: direct.more ?? search.more };
}

interface FinderProps {
  /** The ids of accounts to leave out. */
  without?: readonly string[];
  onPick(account: Account): void;
}

function Lines({ accounts, more, onPick }: { accounts: Account[]; more?(): void } & FinderProps) {
  return (
    <>
      {accounts.map((account) => (
        <button key={account.id} type="button" class="line" onClick={() => onPick(account)}>
          <Person account={account} />
        </button>
      ))}
      {more && <LineButton icon="down" label={t("Show more")} onClick={more} />}
    </>
  );
}

export function PeopleFinder({ without = [], onPick }: FinderProps) {
  const [typed, setTyped] = useState("");
  const text = bare(typed);
  const { accounts, isAnswered, isConnected, error, more } = useAccounts(text, without, 50);
  const pick = (account: Account) => (setTyped(""), onPick(account));

  function onKeyDown(event: KeyboardEvent) {
    if (event.key !== "Enter" || !text) return;
    event.preventDefault();
    if (accounts[0]) pick(accounts[0]);
  }
  function hint() {
    if (!text && !may("findAccounts")) return t("Type a name from your chats and groups.");
    if (!text) return t("Type a name from your chats and groups, or the whole username of somebody new.");
    if (!isConnected) return t("There is no connection. Try again when you are online.");
    if (error) return describe(error);
    if (!may("findAccounts")) return isAnswered && t("Nobody else in your chats and groups has this name.");
    return (
      isAnswered && t("Nobody else in your chats and groups has this name. Somebody new needs the whole username.")
    );
  }
  return (
    <>
      <Field
        label={t("Find people")}
        placeholder={t("Name or @username")}
        autocapitalize="none"
        value={typed}
        onInput={({ currentTarget }) => setTyped(currentTarget.value)}
        onKeyDown={onKeyDown}
      />
      <div class="choices">
        <Lines accounts={accounts} more={more} onPick={pick} />
        <small role="status">{accounts.length === 0 && !more && hint()}</small>
      </div>
    </>
  );
}

interface ResultsProps {
  text: string;
  without?: readonly string[];
  onCount?(count: number): void;
}

/** The people among the results of the search field. A click opens the direct chat. */
export function PeopleResults({ text, without = [], onCount }: ResultsProps) {
  const { accounts, more } = useAccounts(bare(text), without, 5);
  const count = bare(text) ? accounts.length : 0;
  useEffect(() => (onCount?.(count), () => onCount?.(0)), [count]);
  if (count === 0 && !more) return null;
  return (
    <Section title={t("People")}>
      <Lines accounts={accounts} more={more} onPick={({ handle }) => attempt(enter(client.createDirect(handle)))} />
    </Section>
  );
}

/** Chooses several accounts. Their ids are in the field `accounts`, separated by spaces. */
export function PeoplePicker({ without = [] }: { without?: readonly string[] }) {
  const [chosen, setChosen] = useState<Account[]>([]);
  const ids = chosen.map(({ id }) => id);
  return (
    <>
      <input type="hidden" name="accounts" value={ids.join(" ")} />
      <PeopleFinder without={[...without, ...ids]} onPick={(account) => setChosen([...chosen, account])} />
      {chosen.length > 0 && (
        <div class="chips">
          {chosen.map((account) => (
            <button
              type="button"
              class="chip"
              aria-pressed="true"
              onClick={() => setChosen(chosen.filter((it) => it !== account))}
            >
              <bdi>{account.name}</bdi>
              <Icon name="close" label={t("Remove")} />
            </button>
          ))}
        </div>
      )}
    </>
  );
}

export function idsOf(accounts: string): string[] {
  return accounts.split(" ").filter(Boolean);
}
