// The parts of the page that the next click may need. They load right after the first screen.
// The first screen must not import a file that is named here, or that file loads with it.

import "../chat/tab-stop.ts";
import "../platform/clock.ts";
import "../platform/keyboard.ts";
import "../background/taps.ts";

export { describeSettings } from "../content/changes.ts";
export { Completions, offerMentions } from "../content/completion.tsx";
export { showHeaderMenu } from "../chat/header-menu.tsx";
export { toggleMark } from "../composer/marks.ts";
export { showMessageMenu } from "../chat/message-menu.tsx";
export { Shortcuts } from "../chat/shortcuts.tsx";
export { Standing } from "../chat/standing.tsx";
export { confirmLogIn, confirmReset } from "../encryption/keys.tsx";
export { LostBanner } from "../encryption/lost.tsx";
export { describeNotice } from "../encryption/notice.ts";
export { Readers } from "../encryption/readers.tsx";
export { ChangedIdentities } from "../encryption/safety.tsx";
export { NoticeLine } from "../encryption/unreadable.tsx";
export { showCamera } from "../files/camera.tsx";
export { Recorder } from "../files/recorder.tsx";
export { TrayView } from "../files/tray-view.tsx";
export { PlayerBar, Sound } from "../files/sound.tsx";
export { UploadOutage } from "../files/upload-outage.tsx";
export { showViewer } from "../files/viewer.tsx";
export { showJoin } from "../list/join.tsx";
export { showRowMenu } from "../actions/menus.tsx";
export { showNewChat } from "../list/new-chat.tsx";
export { followNews } from "../list/news.ts";
export { showProfile } from "../list/profile.tsx";
export { Results } from "../list/results.tsx";
export { Threads } from "../list/threads.tsx";
export { Panel } from "../panel/panel.tsx";
export { followAlerts } from "../background/alerts.ts";
export { renewPush } from "../background/subscription.ts";
export { applyUpdate, installServiceWorker } from "../background/updates.ts";
export { askToDelete, showRecovery } from "../settings/account.tsx";
export { NotificationOffer } from "../settings/notifications.tsx";
export { loadMethods } from "../entry/proof.tsx";
export { Settings } from "../settings/settings.tsx";
export { UndoneBlock } from "../actions/blocking.tsx";
export { KeyWarningBanner } from "../encryption/warning.tsx";
export { askToDeleteKept } from "../encryption/loss.tsx";
export { sendPrepared } from "../files/preparing.ts";
export { watch } from "../state/copies.ts";
export { keepDrafts } from "../composer/draft-store.ts";
export { Subjects, Unfinished, editLast, sendEdit } from "../composer/subject.tsx";
