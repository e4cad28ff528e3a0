// Choosing accounts. The server has no directory, so strangers are found by their exact handles.

import { useEffect, useState } from "preact/hooks";
import type { Account } from "rove-client";
import { conversations } from "../state/conversations.ts";
import { describe } from "../state/errors.ts";
import { useLoad } from "../state/hooks.ts";
import { client } from "../state/session.ts";
import { Person } from "../ui/basics.tsx";
import { Field } from "../ui/form.tsx";
import { Icon } from "../ui/icon.tsx";
import { t } from "../ui/language.ts";
import { containing } from "../ui/spelling.ts";

/** 250 ms: a pause in typing, so that not every letter asks the server. */
const PAUSE_MS = 250;

interface FinderProps {
  /** The ids of accounts to leave out. */
  without?: readonly string[];
  onPick(account: Account): void;
}

export function PeopleFinder({ without = [], onPick }: FinderProps) {
  const [typed, setTyped] = useState("");
  const [asked, setAsked] = useState("");
  const text = typed
    .trim()
    .replace(/^[@＠]/, "")
    .toLowerCase();
  useEffect(() => {
    const timer = setTimeout(() => setAsked(/\s/.test(text) ? "" : text), PAUSE_MS);
    return () => clearTimeout(timer);
  }, [text]);
  const { value: answer, error } = useLoad(
    async () => ({ text: asked, accounts: asked ? await client.findAccounts([asked]) : [] }),
    [asked],
  );

  const isAnswered = answer?.text === text;
  const contacts = conversations.value.flatMap(({ peer }) => (peer && !peer.isDeleted ? peer : []));
  const matches = containing(text);
  const matching = contacts.filter(({ name, handle }) => matches(`${name} ${handle}`));
  const unique = new Map([...(isAnswered ? answer.accounts : []), ...matching].map((it) => [it.id, it]));
  const shown = [...unique.values()].filter(({ id }) => id !== client.account && !without.includes(id));
  const pick = (account: Account) => (setTyped(""), onPick(account));

  function onKeyDown(event: KeyboardEvent) {
    if (event.key !== "Enter" || !text) return;
    event.preventDefault();
    if (shown[0]) pick(shown[0]);
  }
  const hint = text
    ? isAnswered && t("Nobody else has this username.")
    : t("Type the whole username to find somebody new.");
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
        {shown.map((account) => (
          <button key={account.id} type="button" class="line" onClick={() => pick(account)}>
            <Person account={account} />
          </button>
        ))}
        <small role="status">{shown.length === 0 && (error ? describe(error) : hint)}</small>
      </div>
    </>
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
