import { searchIn } from "../actions/search.tsx";
import { formatDuration } from "../base/format.ts";
import { plural, t } from "../base/language.ts";
import { useChat } from "../content/model.ts";
import { withMenu } from "../later.tsx";
import { describePresence, usePresence, usernameOf } from "../state/accounts.ts";
import { titleOf } from "../state/conversations.ts";
import { HOME, goUp } from "../state/route.ts";
import { ConversationAvatar, IconButton, PageTitle } from "../ui/basics.tsx";
import { Icon } from "../ui/icon.tsx";

declare module "../later.tsx" {
  interface Extras {
    showHeaderMenu: typeof import("./header-menu.tsx").showHeaderMenu;
  }
}

export function Header() {
  const chat = useChat();
  const summary = chat.summary.value;
  const { id, peer, settings, isNotes } = summary;
  const title = titleOf(summary);
  const presence = usePresence(peer ? [peer.id] : []).get(peer?.id ?? "");
  const members = chat.memberCount.value;
  const facts = peer
    ? [`@${usernameOf(peer)}`, describePresence(presence)]
    : [
        isNotes ? t("Only you see them") : members > 0 && plural(members, "{count} member", "{count} members"),
        settings.topic,
      ];

  const showDetails = () => chat.go({ panel: "details" });
  const search = () => searchIn(id, title);
  const openMenu = (event: Event) => withMenu(event, (it) => it.showHeaderMenu(event, chat));

  return (
    <header class="bar">
      <IconButton icon="back" label={t("Back to chats")} class="narrow" onClick={() => goUp(HOME)} />
      <PageTitle>
        <button class="identity" onClick={showDetails}>
          <ConversationAvatar summary={summary} isOnline={presence?.isOnline} />
          <span class="stack">
            <bdi>{title}</bdi>
            <small>{facts.filter(Boolean).map((fact, index) => [index > 0 && " · ", <bdi>{fact}</bdi>])}</small>
          </span>
          {summary.isEncrypted && <Icon name="lock" label={t("End-to-end encrypted")} />}
          {!!settings.keepSeconds && (
            <Icon
              name="clock"
              label={t("Messages disappear after {duration}", { duration: formatDuration(settings.keepSeconds) })}
            />
          )}
        </button>
      </PageTitle>
      <IconButton icon="search" label={t("Search in this chat")} class="wide" onClick={search} />
      <IconButton
        icon="pin"
        label={t("Pinned messages")}
        count={settings.pins.length}
        onClick={() => chat.go({ panel: "pins" })}
      />
      <IconButton icon={peer || isNotes ? "info" : "group"} label={t("Details")} class="wide" onClick={showDetails} />
      <IconButton icon="more" label={t("Conversation options")} onClick={openMenu} />
    </header>
  );
}
