import type { Conversation } from "rove-client";
import { DURATIONS } from "../actions/menus.tsx";
import { t } from "../base/language.ts";
import { useChat } from "../content/model.ts";
import { describeLink } from "../team/link-limits.ts";
import { IconButton, LineButton, Section } from "../ui/basics.tsx";
import { FormDialog, confirm, show } from "../ui/dialog.tsx";
import { copy } from "../ui/files.ts";
import { Field, Select, Switch, endAfter } from "../ui/form.tsx";

/** The join link of a group. */
export function JoinLink() {
  const { conversation, summary, isAdmin } = useChat();
  const { link } = summary.value.settings;
  if (!link && !isAdmin.value) return null;
  const revoke = () =>
    confirm({
      title: t("Revoke the join link?"),
      text: t("Nobody can join with it any more. People who have joined stay."),
      submit: t("Revoke"),
      action: () => conversation.revokeLink(),
    });
  return (
    <Section title={t("Join link")}>
      {link ? (
        <>
          <div class="setting">
            <input
              class="grow"
              readOnly
              dir="ltr"
              aria-label={t("Join link")}
              value={link.url}
              onFocus={(it) => it.currentTarget.select()}
            />
            <IconButton icon="copy" label={t("Copy the link")} onClick={() => copy(link.url)} />
          </div>
          <small class="hint">{describeLink(link)}</small>
          {isAdmin.value && <LineButton icon="close" label={t("Revoke link")} class="danger" onClick={revoke} />}
        </>
      ) : (
        <LineButton
          icon="link"
          label={t("Create a join link")}
          onClick={() => show(<LinkDialog conversation={conversation} />)}
        />
      )}
    </Section>
  );
}

const USUAL_MS = 7 * 86_400_000;
const NO_END = 0;

function LinkDialog({ conversation }: { conversation: Conversation }) {
  const create = ({ duration = "", uses = "", approval = "" }) =>
    conversation.createLink({
      untilMs: endAfter(duration) ?? NO_END,
      maxUses: Number(uses) || undefined,
      approval: !!approval,
    });
  return (
    <FormDialog title={t("Create a join link")} submit={t("Create link")} action={create}>
      <p>{t("Everybody who has the link can join, so treat it like a password.")}</p>
      <Select
        label={t("Valid for")}
        name="duration"
        choices={[...DURATIONS, [0, t("No time limit")]]}
        value={USUAL_MS}
      />
      <Field label={t("Number of uses")} name="uses" type="number" min={1} placeholder={t("No limit")} />
      <Switch label={t("An admin approves each person")} name="approval" />
    </FormDialog>
  );
}
