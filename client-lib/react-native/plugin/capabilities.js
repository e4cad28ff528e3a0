// Adds the entries for background tasks and push to the iOS app's Info.plist and entitlements.
const { withEntitlementsPlist, withInfoPlist } = require("expo/config-plugins");

const APP_GROUPS = "com.apple.security.application-groups";

function addToList(plist, key, value) {
  plist[key] = [...new Set([...(plist[key] ?? []), value])];
}

function withBackgroundTasks(config, { refreshTask }) {
  return withInfoPlist(config, (mod) => {
    addToList(mod.modResults, "BGTaskSchedulerPermittedIdentifiers", "chat.rove.send");
    addToList(mod.modResults, "UIBackgroundModes", "processing");
    if (refreshTask) {
      addToList(mod.modResults, "BGTaskSchedulerPermittedIdentifiers", "chat.rove.send-soon");
      addToList(mod.modResults, "UIBackgroundModes", "fetch");
    }
    return mod;
  });
}

function withPushEntitlements(config, { appGroup }) {
  return withEntitlementsPlist(config, (mod) => {
    // Xcode changes it to `production` when it exports the app for distribution.
    mod.modResults["aps-environment"] ??= "development";
    addToList(mod.modResults, APP_GROUPS, appGroup);
    return mod;
  });
}

module.exports = { APP_GROUPS, withBackgroundTasks, withPushEntitlements };
