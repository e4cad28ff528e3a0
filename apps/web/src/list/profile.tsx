// The card of an account, which a click on its name opens.

import { enter } from "../actions/actions.tsx";
import { t } from "../base/language.ts";
import { Description } from "../content/description.tsx";
import { accountOf, describePresence, statusOf, usePresence, usernameOf } from "../state/accounts.ts";
import { attempt } from "../state/errors.ts";
import { useLoad } from "../state/hooks.ts";
import { client, may } from "../state/session.ts";
import { Avatar } from "../ui/basics.tsx";
import { Dialog, dismiss, show } from "../ui/dialog.tsx";

export const showProfile = (id: string) => show(<Profile id={id} />);

function Profile({ id }: { id: string }) {
  const { value: profile } = useLoad(() => client.profile(id), []);
  const account = profile?.account ?? accountOf(id);
  const { name, handle, avatar, isDeleted } = account;
  const presence = usePresence([id]).get(id);
  const isMe = id === client.account;
  const about = describePresence(presence && { ...presence, status: undefined });
  const status = statusOf(profile)?.text;
  return (
    <Dialog title={t("Profile")}>
      <div class="profile">
        <Avatar id={id} name={name} avatar={avatar} />
        <h3 dir="auto">{name || "…"}</h3>
        {handle && (
          <p>
            <bdi>@{usernameOf(account)}</bdi> {profile?.isBot && <span class="tag">{t("Bot")}</span>}
          </p>
        )}
        <Description text={status} />
        {about && !isMe && <p>{about}</p>}
        {handle && !isDeleted && !isMe && may("createConversations") && (
          <button class="button primary" onClick={() => (dismiss(), void attempt(enter(client.createDirect(handle))))}>
            {t("verb|Message")}
          </button>
        )}
      </div>
    </Dialog>
  );
}
