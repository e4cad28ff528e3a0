import { useLayoutEffect } from "preact/hooks";
import { addressOf, go, pendingLink } from "../state/route.ts";
import { client } from "../state/session.ts";
import { FormDialog, show } from "../ui/dialog.tsx";
import { Field } from "../ui/form.tsx";
import { t } from "../ui/language.ts";

const ERRORS = {
  notFound: t("This link is wrong, was revoked, or is for another server."),
  forbidden: t("This link has expired or is used up. Ask for a new one."),
};

export const showJoin = (link: string) => show(<JoinDialog link={link} />);

/** Asks before it joins: otherwise any web site could put a visitor into a group. */
export function JoinDialog({ link: given }: { link?: string }) {
  useLayoutEffect(() => () => void (pendingLink.value = ""), []);
  const join = async ({ link = given ?? "" }) => go(addressOf((await client.join(link)).conversation));
  return (
    <FormDialog title={t("Join a group")} submit={t("Join")} action={join} errors={ERRORS}>
      {given ? (
        <p>{t("You have opened an invitation link. If you join, the members see your name and username.")}</p>
      ) : (
        <Field label={t("Invitation link")} name="link" dir="ltr" placeholder={`${location.origin}/j#…`} required />
      )}
    </FormDialog>
  );
}
