// The switches for notifications, and the offer to turn them on.

import { alerts, hasNotifications, mayNotify, setAlerts } from "../background/alert-settings.ts";
import { disablePush, enablePush, renewPush } from "../background/subscription.ts";
import { t } from "../base/language.ts";
import { isPushOn } from "../platform/push.ts";
import { attempt, ignore } from "../state/errors.ts";
import { useFeed } from "../state/hooks.ts";
import { client } from "../state/session.ts";
import { Section } from "../ui/basics.tsx";
import { Switch } from "../ui/form.tsx";

/** Open tabs notify at once. Web Push takes over if the server and the browser have it. */
async function turnOn(): Promise<void> {
  const isGranted = (await Notification.requestPermission()) === "granted";
  await setAlerts({ notifies: isGranted });
  if (!isGranted) throw new Error(t("The browser blocks notifications. Allow them in its settings for this site."));
  enablePush().catch(ignore);
}

async function turnOff(): Promise<void> {
  if (isPushOn.value) await disablePush();
  await setAlerts({ notifies: false });
}

export function NotificationSection() {
  const { hasSound, hasPreview } = alerts.value;
  const isOn = mayNotify() || isPushOn.value;
  const reach = isPushOn.value ? t("Also while Rove is closed.") : t("While Rove is open in a tab.");
  const hint = hasNotifications
    ? isOn && reach
    : t("This browser has no notifications here. On an iPhone, add Rove to the Home Screen first.");
  return (
    <Section title={t("Notifications")}>
      <Switch
        label={t("Notify me of new messages")}
        checked={isOn}
        disabled={!hasNotifications}
        save={(wants) => (wants ? turnOn() : turnOff())}
      />
      {hint && <small class="hint">{hint}</small>}
      <Switch
        label={t("Show the sender and the text")}
        checked={hasPreview}
        disabled={!isOn}
        save={(wants) => setAlerts({ hasPreview: wants }).then(() => void renewPush())}
      />
      <Switch label={t("Play a sound")} checked={hasSound} save={(wants) => setAlerts({ hasSound: wants })} />
    </Section>
  );
}

/** Asks once, after the first message. Before that, a user has no reason to agree. */
export function NotificationOffer() {
  const isOpen = alerts.value.notifies === undefined && !isPushOn.value;
  if (!isOpen || !hasNotifications || Notification.permission === "denied") return null;
  return <Offer />;
}

function Offer() {
  const { items: all = [] } = useFeed(() => client.conversations("anyStanding"), []);
  if (!all.some(({ last, isNotes }) => last?.kind === "message" && !isNotes)) return null;
  return (
    <div class="offer note">
      <p>{t("Get a notification when somebody writes?")}</p>
      <div class="buttons">
        <button class="button" onClick={() => void setAlerts({ notifies: false })}>
          {t("No, thanks")}
        </button>
        <button class="button primary" onClick={() => void attempt(turnOn())}>
          {t("Turn on")}
        </button>
      </div>
    </div>
  );
}
