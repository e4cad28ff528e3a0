// Adds Rove's calls to AppDelegate.swift and MainActivity.kt.
const { withAppDelegate, withMainActivity } = require("expo/config-plugins");
const { block, insertAfter, removeBlocks } = require("./blocks.js");

const IMPORT = { anchor: /^(?:\w+ )?import \w+$/m, place: "an import in AppDelegate.swift" };
const DELEGATE = { anchor: /class AppDelegate\b[^{]*\{/, place: "the class in AppDelegate.swift" };
const LAUNCH = {
  anchor: /didFinishLaunchingWithOptions \w+:[^{]*\{/,
  place: "didFinishLaunchingWithOptions in AppDelegate.swift",
};
const TOKEN = { anchor: /didRegisterForRemoteNotificationsWithDeviceToken (\w+): Data[^{]*\{/ };
const ACTIVITY = { anchor: /class MainActivity\s*:[^{]*\{/, place: "the class in MainActivity.kt" };
const NEW_INTENT = { anchor: /fun onNewIntent\((\w+):[^)]*\)\s*\{/ };

const TOKEN_METHOD = [
  "  public override func application(",
  "    _ application: UIApplication,",
  "    didRegisterForRemoteNotificationsWithDeviceToken deviceToken: Data",
  "  ) {",
  "    RoveApp.current?.setPushToken(deviceToken)",
  "    super.application(application, didRegisterForRemoteNotificationsWithDeviceToken: deviceToken)",
  "  }",
];

const NEW_INTENT_METHOD = [
  "  override fun onNewIntent(intent: android.content.Intent) {",
  "    chat.rove.reactnative.RoveTaps.report(intent)",
  "    super.onNewIntent(intent)",
  "  }",
];

function addLaunch(source, { appGroup, showsPreviews }) {
  const options = appGroup === undefined ? "" : `appGroup: "${appGroup}", showsPreviews: ${showsPreviews}`;
  // Only the class, because the module has names such as `Notification`.
  const imported = insertAfter(source, IMPORT, block("//", ["import class RoveReactNative.RoveApp"]));
  return insertAfter(imported, LAUNCH, block("    //", [`    RoveApp.openForReactNative(${options})`]));
}

/** Extends the method for the push token if another plugin has added it, or else adds it. */
function addPushToken(source) {
  const token = TOKEN.anchor.exec(source)?.[1];
  if (token === undefined) return insertAfter(source, DELEGATE, block("  //", TOKEN_METHOD));
  return insertAfter(source, TOKEN, block("    //", [`    RoveApp.current?.setPushToken(${token})`]));
}

/** Extends `onNewIntent` if another plugin has added it, or else adds it. */
function addTaps(source) {
  const intent = NEW_INTENT.anchor.exec(source)?.[1];
  if (intent === undefined) return insertAfter(source, ACTIVITY, block("  //", NEW_INTENT_METHOD));
  return insertAfter(source, NEW_INTENT, block("    //", [`    chat.rove.reactnative.RoveTaps.report(${intent})`]));
}

function withAppSources(config, options) {
  config = withAppDelegate(config, (mod) => {
    if (options.push && options.appGroup === undefined) {
      throw new Error('Set "ios.bundleIdentifier" in the app config: rove-react-native needs it for push.');
    }
    const source = addLaunch(removeBlocks(mod.modResults.contents), options);
    mod.modResults.contents = options.push ? addPushToken(source) : source;
    return mod;
  });
  return withMainActivity(config, (mod) => {
    const source = removeBlocks(mod.modResults.contents);
    mod.modResults.contents = options.push ? addTaps(source) : source;
    return mod;
  });
}

module.exports = { withAppSources };
