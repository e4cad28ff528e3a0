// Examines the projects that `expo prebuild` writes with the plugin. scripts/suites/react-native.sh
// runs it in a copy of the sample app, and compiles the sources afterwards.
import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { existsSync, readFileSync, writeFileSync } from "node:fs";
import { createRequire } from "node:module";
import path from "node:path";
import { test } from "node:test";

const require = createRequire(path.resolve("package.json"));
const { IOSConfig } = require("expo/config-plugins");
const { default: plist } = require("@expo/plist");

const DELEGATE = "ios/Chat/AppDelegate.swift";
const ACTIVITY = "android/app/src/main/java/org/example/chat/MainActivity.kt";
const PROJECT = "ios/Chat.xcodeproj/project.pbxproj";
const APP_GROUPS = "com.apple.security.application-groups";

const read = (file) => readFileSync(file, "utf8");
const readPlist = (file) => plist.parse(read(file));
const count = (text, part) => text.split(part).length - 1;
const sample = read("app.json");

/** Runs Expo with other options for the plugin, or else with those of the sample. */
function expo(command, options) {
  const config = JSON.parse(sample);
  if (options) config.expo.plugins = [["rove-react-native", options]];
  writeFileSync("app.json", JSON.stringify(config));
  const result = spawnSync("node_modules/.bin/expo", command, { encoding: "utf8" });
  writeFileSync("app.json", sample);
  return result;
}

function prebuild(flag, options) {
  const result = expo(["prebuild", "--no-install", "--template", "./node_modules/expo/template.tgz", flag], options);
  assert.equal(result.status, 0, result.stdout + result.stderr);
}

function assertOpensFirst(call) {
  const source = read(DELEGATE);
  const order = ["didFinishLaunchingWithOptions", call, "factory.startReactNative"].map((part) => source.indexOf(part));
  assert.ok(order[0] >= 0 && order[0] < order[1] && order[1] < order[2], source);
  assert.equal(count(source, "openForReactNative"), 1);
}

test("a wrong option is refused with its name", () => {
  const refusal = (options) => expo(["config", "--type", "prebuild"], options).stderr;
  assert.match(refusal({ pushes: true }), /no option "pushes"/);
  assert.match(refusal({ push: "yes" }), /"push" .* must be a boolean/);
  assert.match(refusal({ showsPreviews: true }), /need "push": true/);
  assert.match(refusal({ push: true, appGroup: "chat" }), /"appGroup" .* must look like/);
});

test("without push, the app opens Rove and may send in the background", () => {
  prebuild("--clean", { refreshTask: false });
  assertOpensFirst("RoveApp.openForReactNative()");
  const info = readPlist("ios/Chat/Info.plist");
  assert.deepEqual(info.BGTaskSchedulerPermittedIdentifiers, ["chat.rove.send"]);
  assert.deepEqual(info.UIBackgroundModes, ["processing"]);
  for (const file of [ACTIVITY, PROJECT, "ios/Podfile", "ios/Chat/Chat.entitlements"]) {
    assert.doesNotMatch(read(file), /rove|application-groups/i, file);
  }
});

test("push extends the methods that another plugin has added", () => {
  const append = (file, start, method) => writeFileSync(file, read(file).replace(start, `$&\n${method}`));
  const token = "didRegisterForRemoteNotificationsWithDeviceToken";
  append(DELEGATE, "ExpoAppDelegate {", `func application(_ app: UIApplication, ${token} bytes: Data) {\n}`);
  append(ACTIVITY, "ReactActivity() {", "override fun onNewIntent(newer: Intent) {\n}");
  prebuild("--no-clean", { push: true, appGroup: "group.other", showsPreviews: true });
  assertOpensFirst('RoveApp.openForReactNative(appGroup: "group.other", showsPreviews: true)');
  assert.equal(count(read(DELEGATE), token), 1);
  assert.equal(count(read(DELEGATE), "setPushToken(bytes)"), 1);
  assert.equal(count(read(ACTIVITY), "onNewIntent"), 1);
  assert.equal(count(read(ACTIVITY), "RoveTaps.report(newer)"), 1);
});

test("the sample gets its calls, tasks and entitlements", () => {
  prebuild("--clean");
  assertOpensFirst('RoveApp.openForReactNative(appGroup: "group.org.example.chat", showsPreviews: false)');
  assert.equal(count(read(DELEGATE), "setPushToken(deviceToken)"), 1);
  assert.equal(count(read(ACTIVITY), "RoveTaps.report(intent)"), 1);

  const jobs = read("node_modules/rove-react-native/ios/adapter/RoveIOS/Jobs.swift");
  const tasks = [...jobs.matchAll(/case \w+ = "(chat\.rove\..+)"/g)].map((found) => found[1]);
  const info = readPlist("ios/Chat/Info.plist");
  assert.deepEqual(info.BGTaskSchedulerPermittedIdentifiers, tasks);
  assert.deepEqual(info.UIBackgroundModes, ["processing", "fetch"]);
  const entitlements = readPlist("ios/Chat/Chat.entitlements");
  assert.equal(entitlements["aps-environment"], "development");
  assert.deepEqual(entitlements[APP_GROUPS], ["group.org.example.chat"]);
});

test("the app embeds an extension with its group and its versions", () => {
  const project = IOSConfig.XcodeUtils.getPbxproj(".");
  const { objects } = project.hash.project;
  const { unquote, getBuildConfigurationsForListId } = IOSConfig.XcodeUtils;
  const targets = IOSConfig.Target.getNativeTargets(project);
  assert.equal(targets.length, 2);
  const [, app] = targets.find(([, target]) => unquote(target.name) === "Chat");
  const [extensionId, extension] = targets.find(([, target]) => unquote(target.name) === "RoveNotifications");
  const filesOf = (target, kind) =>
    target.buildPhases
      .flatMap(({ value }) => objects[kind][value]?.files ?? [])
      .map(({ value }) => unquote(objects.PBXFileReference[objects.PBXBuildFile[value].fileRef].path));

  assert.equal(objects.PBXTargetDependency[app.dependencies[0].value].target, extensionId);
  assert.deepEqual(filesOf(app, "PBXCopyFilesBuildPhase"), ["RoveNotifications.appex"]);
  const phases = app.buildPhases.map((phase) => phase.comment);
  assert.equal(phases.indexOf("Copy Files"), phases.indexOf("Resources") + 1);
  assert.deepEqual(filesOf(extension, "PBXSourcesBuildPhase"), ["NotificationService.swift"]);
  assert.deepEqual(filesOf(app, "PBXSourcesBuildPhase"), ["Chat/AppDelegate.swift"]);

  const configurations = getBuildConfigurationsForListId(project, extension.buildConfigurationList);
  assert.equal(configurations.length, 2);
  for (const [, { buildSettings }] of configurations) {
    assert.equal(unquote(buildSettings.PRODUCT_BUNDLE_IDENTIFIER), "org.example.chat.RoveNotifications");
    assert.match(String(buildSettings.IPHONEOS_DEPLOYMENT_TARGET), /^\d+\.\d+$/);
    const entitlements = readPlist(`ios/${unquote(buildSettings.CODE_SIGN_ENTITLEMENTS)}`);
    assert.deepEqual(entitlements[APP_GROUPS], ["group.org.example.chat"]);
    const info = readPlist(`ios/${unquote(buildSettings.INFOPLIST_FILE)}`);
    assert.equal(info.NSExtension.NSExtensionPointIdentifier, "com.apple.usernotifications.service");
    for (const key of ["CFBundleShortVersionString", "CFBundleVersion"]) {
      assert.equal(info[key], readPlist("ios/Chat/Info.plist")[key]);
    }
  }
});

test("CocoaPods and EAS Build learn of the extension", () => {
  const [, frameworks, folder] = /^target 'RoveNotifications' do\n([^]*)  pod .* => '(.+)'/m.exec(read("ios/Podfile"));
  assert.match(frameworks, /use_frameworks!/);
  assert.ok(existsSync(`ios/${folder}/RoveExtension.podspec`), folder);
  const { extra } = JSON.parse(expo(["config", "--type", "public", "--json"]).stdout);
  assert.deepEqual(extra.eas.build.experimental.ios.appExtensions, [
    {
      targetName: "RoveNotifications",
      bundleIdentifier: "org.example.chat.RoveNotifications",
      entitlements: { [APP_GROUPS]: ["group.org.example.chat"] },
    },
  ]);
});

test("a second prebuild changes nothing", () => {
  const files = [DELEGATE, ACTIVITY, PROJECT, "ios/Podfile", "ios/Chat/Info.plist", "ios/Chat/Chat.entitlements"];
  const before = files.map(read);
  prebuild("--no-clean");
  assert.deepEqual(files.map(read), before);
});
