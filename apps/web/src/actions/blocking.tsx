// Blocking, declining and reporting. The first two offer a report, because the other account can
// change its messages unseen afterwards.

import { type Signal, signal } from "@preact/signals";
import type { Account, Conversation, Report, Risk } from "rove-client";
import { t } from "../base/language.ts";
import { toast } from "../base/notices.tsx";
import { goesByName, usernameOf } from "../state/accounts.ts";
import { attempt, describe } from "../state/errors.ts";
import { useLoad } from "../state/hooks.ts";
import { HOME, goUp } from "../state/route.ts";
import { client, may } from "../state/session.ts";
import { FormDialog, show } from "../ui/dialog.tsx";
import { type Choices, Field, Select, Switch } from "../ui/form.tsx";

const areBots = new Map<string, Signal<boolean>>();

/** Returns false for a bot that the policy protects, as soon as its profile is loaded. */
export function mayBlock(id: string): boolean {
  if (may("blockBots")) return true;
  const isBot = areBots.get(id) ?? signal(false);
  if (!areBots.has(id)) {
    areBots.set(id, isBot);
    client.profile(id).then(
      (profile) => (isBot.value = profile.isBot),
      () => areBots.delete(id),
    );
  }
  return !isBot.value;
}

/** Increases when this page has blocked or unblocked an account. */
const blockChanges = signal(0);

/** Returns the ids of the blocked accounts. */
export function useBlocked(): string[] {
  return useLoad(() => client.blocked(), [blockChanges.value]).value?.map(({ id }) => id) ?? [];
}

export async function unblock(id: string): Promise<void> {
  await client.unblock(id);
  blockChanges.value++;
}

/** Sends the report, if there is one, and blocks the account. Its invitation is gone afterwards. */
async function reportAndBlock(subject: Subject, fields: Record<string, string>): Promise<void> {
  const { askedBy, peer } = await subject.conversation.summary();
  await sendFirst(subject, fields);
  await client.block(subject.account.id);
  blockChanges.value++;
  if (!peer && askedBy?.id === subject.account.id) goUp(HOME);
}

function AlsoBlock({ account }: { account: Account }) {
  return mayBlock(account.id) ? <Switch name="blocks" label={t("Also block this account")} /> : null;
}

const REASONS: Choices<Report["reason"]> = [
  ["spam", t("Spam")],
  ["harassment", t("Harassment or threats")],
  ["illegal", t("Illegal content")],
  ["impersonation", t("Pretends to be somebody else")],
  ["other", t("Something else")],
];

/** The server accepts 20 messages in a report. */
const EVIDENCE = 20;

/** One message, or without a position the account's newest messages. */
interface Subject {
  conversation: Conversation;
  account: Account;
  position?: number;
}

/** Returns the report, and whether the operators would miss one of its texts. */
async function prepare({ conversation, account, position }: Subject, reason = "other", comment = "") {
  const items = position ? [] : await conversation.items(100);
  const theirs = items.filter(({ author, kind }) => author === account.id && kind === "message");
  const positions = position ? [position] : theirs.slice(-EVIDENCE).map((item) => item.position!);
  const about = { conversation: conversation.id, account: account.id, positions };
  const draft = { ...about, reason: reason as Report["reason"], comment };
  return { draft, lacksText: (await client.missingEvidence(draft)).length > 0 };
}

async function send(subject: Subject, { reason, comment, accept }: Record<string, string>): Promise<void> {
  const { draft, lacksText } = await prepare(subject, reason, comment);
  await client.report(draft, { accept: accept as Risk | undefined });
  if (lacksText) toast(t("The report was sent without the texts that were deleted or changed"));
  else toast(draft.positions.length > 0 ? t("The report was sent") : t("The report was sent without messages"));
}

/** Sends the report if the user has chosen a reason. Its failure must not prevent the next step. */
async function sendFirst(subject: Subject, fields: Record<string, string>): Promise<void> {
  if (!fields.reason) return;
  await send(subject, fields).catch((error) => toast(t("The report was not sent. {why}", { why: describe(error) })));
}

/** Says that a report discloses encrypted texts, and which evidence it lacks. */
function Cautions(subject: Subject) {
  const { value: summary } = useLoad(() => subject.conversation.summary(), []);
  const { value: prepared } = useLoad(() => prepare(subject), []);
  return (
    <>
      {summary?.isEncrypted && (
        <p>
          {t("This conversation is encrypted. Your device sends the reported texts to them in readable form.")}
          {/* The form has the consent only while it shows this sentence. */}
          <input type="hidden" name="accept" value="disclosure" />
        </p>
      )}
      {prepared?.draft.positions.length === 0 && <p>{t("This device has no message of theirs to include.")}</p>}
      {prepared?.lacksText && (
        <p class="error">{t("Some texts were deleted or changed. The operators do not get what you have read.")}</p>
      )}
    </>
  );
}

function ReportOffer(subject: Subject) {
  return (
    <>
      <Select label={t("Report first")} name="reason" choices={[["", t("No report")], ...REASONS]} />
      <p>
        {t("A report gives the operators a copy of their latest messages here. Later, these may be changed or gone.")}
      </p>
      <Cautions {...subject} />
    </>
  );
}

export function block(conversation: Conversation, account: Account): void {
  const subject = { conversation, account };
  const title = goesByName(account)
    ? t("Block {name}?", { name: account.name })
    : t("Block @{username}?", { username: usernameOf(account) });
  const action = (fields: Record<string, string>) => reportAndBlock(subject, fields);
  show(
    <FormDialog title={title} submit={t("Block")} action={action} isDangerous>
      <p>
        {t(
          "Their direct messages and invitations no longer reach you, and their messages in groups are hidden. They are not told.",
        )}
      </p>
      <ReportOffer {...subject} />
    </FormDialog>,
  );
}

/** Declines the request or the invitation of an account. */
export function decline(conversation: Conversation, account?: Account): void {
  async function action(fields: Record<string, string>) {
    if (account) await sendFirst({ conversation, account }, fields);
    await client.decline(conversation.id);
    goUp(HOME);
  }
  if (!account) return void attempt(action({}));
  show(
    <FormDialog title={t("Decline this request?")} submit={t("Decline")} action={action}>
      <ReportOffer conversation={conversation} account={account} />
    </FormDialog>,
  );
}

export function report(conversation: Conversation, account: Account, position?: number): void {
  const subject = { conversation, account, position };
  const title = goesByName(account)
    ? t("Report {name}", { name: account.name })
    : t("Report @{username}", { username: usernameOf(account) });
  const action = (fields: Record<string, string>) =>
    fields.blocks ? reportAndBlock(subject, fields) : send(subject, fields);
  show(
    <FormDialog title={title} submit={t("Report")} action={action} isDangerous>
      <p>
        {position
          ? t("The operators of this server get a copy of this message.")
          : t("The operators of this server get a copy of their latest messages here.")}
      </p>
      <Cautions {...subject} />
      <Select label={t("Reason")} name="reason" choices={REASONS} />
      <Field label={t("Comment (optional)")} name="comment" maxLength={500} />
      <AlsoBlock account={account} />
    </FormDialog>,
  );
}

/** Asks about a block that a restore of the server has undone. */
export function UndoneBlock({ id, reload }: { id: string; reload: () => void }) {
  // If the restore has lost the account, this call takes it off the list.
  const { value: account } = useLoad(() => client.accountInfo(id).finally(reload), [id]);
  if (account?.id !== id) return null;
  const who = goesByName(account)
    ? account.name
    : t("{name} (@{username})", { name: account.name, username: usernameOf(account) });
  return (
    <div class="offer note" role="alert">
      <strong class="error">
        {t("The server was restored from a backup, and {who} is no longer blocked.", { who })}
      </strong>
      <button class="button" onClick={() => void attempt(client.block(id).then(reload))}>
        {t("Block again")}
      </button>
      <button class="button" onClick={() => void attempt(client.unblock(id).then(reload))}>
        {t("End this warning")}
      </button>
    </div>
  );
}
