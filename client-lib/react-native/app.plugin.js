// The config plugin for Expo. It makes the changes that the guide lists for an app without Expo.
const { withAppSources } = require("./plugin/sources.js");
const { withBackgroundTasks, withPushEntitlements } = require("./plugin/capabilities.js");
const { withExtension } = require("./plugin/extension.js");

const OPTION_TYPES = { push: "boolean", appGroup: "string", showsPreviews: "boolean", refreshTask: "boolean" };

function checkOptions(options) {
  for (const [name, value] of Object.entries(options)) {
    if (!Object.hasOwn(OPTION_TYPES, name)) {
      throw new Error(`rove-react-native has no option "${name}". Use ${Object.keys(OPTION_TYPES).join(", ")}.`);
    }
    if (value !== undefined && typeof value !== OPTION_TYPES[name]) {
      throw new Error(`The option "${name}" of rove-react-native must be a ${OPTION_TYPES[name]}.`);
    }
  }
  if (!options.push && (options.appGroup !== undefined || options.showsPreviews)) {
    throw new Error('The options "appGroup" and "showsPreviews" of rove-react-native need "push": true.');
  }
  if (options.appGroup !== undefined && !/^group\.[\w.-]+$/.test(options.appGroup)) {
    throw new Error('The option "appGroup" of rove-react-native must look like "group.org.example.chat".');
  }
}

module.exports = function withRove(config, options = {}) {
  checkOptions(options);
  const { push = false, showsPreviews = false, refreshTask = true } = options;
  const bundleId = config.ios?.bundleIdentifier;
  // An app only for Android has no bundle identifier.
  const appGroup = push && bundleId ? (options.appGroup ?? `group.${bundleId}`) : undefined;

  config = withBackgroundTasks(config, { refreshTask });
  config = withAppSources(config, { push, appGroup, showsPreviews });
  if (appGroup === undefined) return config;
  return withExtension(withPushEntitlements(config, { appGroup }), { appGroup });
};
