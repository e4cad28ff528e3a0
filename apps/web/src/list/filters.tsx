// The filters of the search: author, dates and files.

import type { HistorySearchOptions } from "rove-client";
import { PeopleFinder } from "../actions/people.tsx";
import { type Filters, filters } from "../actions/search.tsx";
import { formatDate } from "../base/format.ts";
import { t } from "../base/language.ts";
import { accountOf } from "../state/accounts.ts";
import { client } from "../state/session.ts";
import { Person } from "../ui/basics.tsx";
import { Dialog, FormDialog, dismiss, show } from "../ui/dialog.tsx";
import { Field } from "../ui/form.tsx";
import { Icon } from "../ui/icon.tsx";

const change = (more: Filters) => (filters.value = { ...filters.value, ...more });

/** Returns the start of a day, or of a later one, in the time zone of the user. */
function startOf(day: string, daysLater = 0): number {
  const date = new Date(`${day}T00:00`);
  return Math.max(0, date.setDate(date.getDate() + daysLater));
}

export function optionsOf({ author, from, until, files }: Filters = {}): HistorySearchOptions {
  return {
    author: author?.id,
    fromMs: from ? startOf(from) : undefined,
    untilMs: until ? startOf(until, 1) : undefined,
    files: files || undefined,
  };
}

function describeDays(from?: string, until?: string): string | undefined {
  const [first, last] = [from, until].map((day) => day && formatDate(startOf(day)));
  if (first && last) return first === last ? first : t("{first} to {last}", { first, last });
  if (first) return t("Since {day}", { day: first });
  return last && t("Until {day}", { day: last });
}

export function FilterChips() {
  const { author, from, until, files } = filters.value ?? {};
  return (
    <div class="chips search-filters" role="group" aria-label={t("Filter")}>
      <Chip
        name={t("Author")}
        value={author?.name}
        choose={() => show(<AuthorDialog />)}
        clear={() => change({ author: undefined })}
      />
      <Chip
        name={t("Date")}
        value={describeDays(from, until)}
        choose={() => show(<DaysDialog />)}
        clear={() => change({ from: undefined, until: undefined })}
      />
      <button class="chip" aria-pressed={!!files} onClick={() => change({ files: !files })}>
        {t("With files")}
      </button>
    </div>
  );
}

function Chip({ name, value, choose, clear }: { name: string; value?: string; choose: () => void; clear: () => void }) {
  return (
    <button class="chip" aria-pressed={!!value} title={value} onClick={value ? clear : choose}>
      <bdi>{value || name}</bdi>
      {value && <Icon name="close" label={t("Remove")} />}
    </button>
  );
}

function AuthorDialog() {
  const me = accountOf(client.account);
  const pick = (author: Filters["author"]) => (dismiss(), change({ author }));
  return (
    <Dialog title={t("Messages from")}>
      <div class="choices">
        <button class="line" onClick={() => pick(me)}>
          <Person account={me} detail={t("You")} />
        </button>
      </div>
      <PeopleFinder onPick={pick} />
    </Dialog>
  );
}

function DaysDialog() {
  async function apply({ from, until }: Record<string, string>) {
    if (from && until && from > until) throw new Error(t("The first day is after the last day."));
    change({ from, until });
  }
  return (
    <FormDialog title={t("Messages of these days")} submit={t("Apply")} action={apply}>
      <Field label={t("First day")} name="from" type="date" max="9999-12-31" />
      <Field label={t("Last day")} name="until" type="date" max="9999-12-31" />
    </FormDialog>
  );
}
