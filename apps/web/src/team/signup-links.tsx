// The dialogs that create a signup link, and show it once.

import { formatDuration } from "../base/format.ts";
import { t } from "../base/language.ts";
import { ignore } from "../state/errors.ts";
import { client } from "../state/session.ts";
import { loadTeam } from "../state/team.ts";
import { Dialog, FormDialog, dismiss, show } from "../ui/dialog.tsx";
import { copy } from "../ui/files.ts";
import { type Choices, Field, Select, endAfter } from "../ui/form.tsx";

const DAY_MS = 86_400_000;
/** 7 days: enough for a team to arrive, and a forgotten link stops working. */
const USUAL_MS = 7 * DAY_MS;
const NO_END = 0;
/** The server counts uses in 32 bits. */
const MOST_USES = 2 ** 32 - 1;

export const askForSignupLink = () => show(<CreateDialog />);

function CreateDialog() {
  async function create({ duration = "", uses = "" }) {
    const untilMs = endAfter(duration) ?? NO_END;
    const url = await client.createSignUpLink({ untilMs, maxUses: Number(uses) || undefined });
    show(<LinkDialog url={url} />);
    await loadTeam().catch(ignore);
  }
  const durations: Choices<number> = [
    ...[DAY_MS, USUAL_MS, 30 * DAY_MS].map((ms) => [ms, formatDuration(ms / 1000)] as const),
    [0, t("No time limit")],
  ];
  return (
    <FormDialog title={t("Create a signup link")} submit={t("Create link")} action={create}>
      <p>{t("Everybody who has the link can create an account, see all people, and join the open groups.")}</p>
      <Select label={t("Valid for")} name="duration" choices={durations} value={USUAL_MS} />
      <Field
        label={t("Number of uses")}
        name="uses"
        type="number"
        min={1}
        max={MOST_USES}
        placeholder={t("No limit")}
      />
    </FormDialog>
  );
}

function LinkDialog({ url }: { url: string }) {
  return (
    <Dialog title={t("Send this link to your colleagues")}>
      <Field
        label={t("Signup link")}
        hint={t("Copy it now, because it cannot be shown again. You can revoke it in the settings.")}
        readOnly
        dir="ltr"
        value={url}
        onFocus={({ currentTarget }) => currentTarget.select()}
      />
      <div class="buttons">
        <button class="button primary" onClick={() => void copy(url)}>
          {t("Copy link")}
        </button>
        <button class="button" onClick={dismiss}>
          {t("Done")}
        </button>
      </div>
    </Dialog>
  );
}
