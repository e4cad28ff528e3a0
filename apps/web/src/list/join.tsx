// Shows the group of a join link, and joins it.

import { useLayoutEffect, useRef } from "preact/hooks";
import type { GroupPreview } from "rove-client";
import { plural, t } from "../base/language.ts";
import { describe } from "../state/errors.ts";
import { useBlobUrl, useLoad } from "../state/hooks.ts";
import { addressOf, go, pendingLink } from "../state/route.ts";
import { client, may } from "../state/session.ts";
import { Avatar, hueOf } from "../ui/basics.tsx";
import { Dialog, FormDialog, dismiss, show } from "../ui/dialog.tsx";
import { Field, Form } from "../ui/form.tsx";

const ERRORS = {
  notFound: t("This join link is wrong, was revoked, or is for another server."),
  forbidden: t("This join link has expired or is used up. Ask for a new one."),
};

export const showJoin = (link: string) => show(<JoinDialog link={link} />);

/** Asks for a link. The dialog stays after an error, so that the user can correct it. */
export function EnterLinkDialog() {
  const next = async ({ link = "" }) => show(<JoinDialog link={link} known={await client.previewLink(link)} />);
  return (
    <FormDialog title={t("Join a group")} submit={t("Continue")} action={next} errors={ERRORS}>
      <Field label={t("Join link")} name="link" dir="ltr" placeholder={`${location.origin}/j#…`} required />
    </FormDialog>
  );
}

/** Asks before it joins: otherwise any web site could put a visitor into a group. */
function JoinDialog({ link, known }: { link: string; known?: GroupPreview }) {
  const isClosed = useRef(false);
  useLayoutEffect(() => () => void ((pendingLink.value = ""), (isClosed.current = true)), []);
  const { value: group = known, error } = useLoad(() => (known ? undefined : client.previewLink(link)), []);
  async function join() {
    const { conversation } = await client.join(link);
    // The user may be writing in another chat by now.
    if (isClosed.current) return;
    dismiss();
    go(addressOf(conversation));
  }
  const submit = group?.isMember ? t("Open group") : group?.approval ? t("Ask to join") : t("Join");
  return (
    <Dialog title={t("Join a group")}>
      {!may("createConversations") ? (
        <p>{t("On this server, you cannot join a group with a link.")}</p>
      ) : group ? (
        <Form submit={submit} action={join} errors={ERRORS} onCancel={dismiss}>
          <Group group={group} />
          <p>{group.isMember ? t("You are a member.") : t("If you join, the members see your name and username.")}</p>
        </Form>
      ) : error ? (
        <p class="error" role="alert">
          {describe(error, ERRORS)}
        </p>
      ) : (
        <p role="status">{t("Loading the group…")}</p>
      )}
    </Dialog>
  );
}

function Group({ group }: { group: GroupPreview }) {
  const { conversation, title, memberCount, picture, isMember, approval, history } = group;
  const url = useBlobUrl(async () => picture && new Blob([picture.slice()], { type: "image/jpeg" }), [picture]);
  return (
    <div class="profile invitation">
      {url ? (
        <span class="avatar" data-hue={hueOf(conversation)} data-group="true">
          <img src={url} alt="" />
        </span>
      ) : (
        <Avatar id={conversation} name={title} isGroup />
      )}
      <h3 dir="auto">{title || t("Unnamed group")}</h3>
      {memberCount > 0 && <p>{plural(memberCount, "{count} member", "{count} members")}</p>}
      {memberCount > 0 && !isMember && (
        <p>{history === "all" ? t("New members see earlier messages.") : t("New members see no earlier messages.")}</p>
      )}
      {approval && <p>{t("An admin approves each new member.")}</p>}
    </div>
  );
}
