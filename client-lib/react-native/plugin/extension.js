// Adds the notification service extension to the iOS app: its files, its target and its pod.
const { mkdirSync, writeFileSync } = require("node:fs");
const path = require("node:path");
const { IOSConfig, withDangerousMod, withPodfile, withXcodeProject } = require("expo/config-plugins");
const { block, removeBlocks } = require("./blocks.js");
const { APP_GROUPS } = require("./capabilities.js");

/** The name of the target and of its folder. */
const NAME = "RoveNotifications";
const SOURCE = "NotificationService.swift";
/** The `xcode` package expects this name. */
const INFO = `${NAME}-Info.plist`;
const ENTITLEMENTS = `${NAME}.entitlements`;

const bundleIdOf = (config) => `${config.ios.bundleIdentifier}.${NAME}`;

function plist(entries) {
  return `<?xml version="1.0" encoding="UTF-8"?>
<!DOCTYPE plist PUBLIC "-//Apple//DTD PLIST 1.0//EN" "http://www.apple.com/DTDs/PropertyList-1.0.dtd">
<plist version="1.0">
<dict>${entries}
</dict>
</plist>
`;
}

/** Returns the contents of the extension's files by their names. */
function files(config, appGroup) {
  return {
    [SOURCE]: `import RoveExtension

final class NotificationService: RoveNotificationService {
  override var appGroup: String? { "${appGroup}" }
}
`,
    // The App Store demands the same versions as in the app.
    [INFO]: plist(`
  <key>CFBundleDisplayName</key><string>${NAME}</string>
  <key>CFBundleExecutable</key><string>$(EXECUTABLE_NAME)</string>
  <key>CFBundleIdentifier</key><string>$(PRODUCT_BUNDLE_IDENTIFIER)</string>
  <key>CFBundleInfoDictionaryVersion</key><string>6.0</string>
  <key>CFBundleName</key><string>$(PRODUCT_NAME)</string>
  <key>CFBundlePackageType</key><string>$(PRODUCT_BUNDLE_PACKAGE_TYPE)</string>
  <key>CFBundleShortVersionString</key><string>${IOSConfig.Version.getVersion(config)}</string>
  <key>CFBundleVersion</key><string>${IOSConfig.Version.getBuildNumber(config)}</string>
  <key>NSExtension</key>
  <dict>
    <key>NSExtensionPointIdentifier</key><string>com.apple.usernotifications.service</string>
    <key>NSExtensionPrincipalClass</key><string>$(PRODUCT_MODULE_NAME).NotificationService</string>
  </dict>`),
    [ENTITLEMENTS]: plist(`
  <key>${APP_GROUPS}</key><array><string>${appGroup}</string></array>`),
  };
}

function withFiles(config, appGroup) {
  const write = (mod) => {
    const folder = path.join(mod.modRequest.platformProjectRoot, NAME);
    mkdirSync(folder, { recursive: true });
    for (const [name, text] of Object.entries(files(mod, appGroup))) writeFileSync(path.join(folder, name), text);
    return mod;
  };
  return withDangerousMod(config, ["ios", write]);
}

function findTarget(project) {
  const targets = IOSConfig.Target.getNativeTargets(project);
  return targets.find(([, target]) => IOSConfig.XcodeUtils.unquote(target.name) === NAME)?.[1];
}

function addTarget(project) {
  // Without these sections, `addTarget` silently omits the app's dependency on the extension.
  project.hash.project.objects.PBXTargetDependency ??= {};
  project.hash.project.objects.PBXContainerItemProxy ??= {};
  const target = project.addTarget(NAME, "app_extension", NAME);
  const group = project.addPbxGroup([SOURCE, INFO, ENTITLEMENTS], NAME, NAME);
  project.addToPbxGroup(group.uuid, project.getFirstProject().firstProject.mainGroup);
  project.addBuildPhase([SOURCE], "PBXSourcesBuildPhase", "Sources", target.uuid);
  project.addBuildPhase([], "PBXFrameworksBuildPhase", "Frameworks", target.uuid);

  // Xcode reports a cycle if the app embeds the extension after a script that reads Info.plist.
  const phases = project.getFirstTarget().firstTarget.buildPhases;
  const embedding = phases.pop();
  phases.splice(phases.findIndex((phase) => phase.comment === "Resources") + 1, 0, embedding);
  return target.pbxNativeTarget;
}

function settingsOf(project, target) {
  const configurations = IOSConfig.XcodeUtils.getBuildConfigurationsForListId(project, target.buildConfigurationList);
  return configurations.map(([, configuration]) => configuration.buildSettings);
}

function withTarget(config) {
  return withXcodeProject(config, (mod) => {
    const project = mod.modResults;
    const [app] = settingsOf(project, project.getFirstTarget().firstTarget);
    for (const settings of settingsOf(project, findTarget(project) ?? addTarget(project))) {
      settings.CODE_SIGN_ENTITLEMENTS = `${NAME}/${ENTITLEMENTS}`;
      settings.IPHONEOS_DEPLOYMENT_TARGET = app.IPHONEOS_DEPLOYMENT_TARGET;
      settings.PRODUCT_BUNDLE_IDENTIFIER = `"${bundleIdOf(mod)}"`;
      settings.SWIFT_VERSION = "5.0";
      settings.TARGETED_DEVICE_FAMILY = '"1,2"';
      if (mod.ios.appleTeamId) settings.DEVELOPMENT_TEAM = mod.ios.appleTeamId;
    }
    return mod;
  });
}

function withPod(config) {
  return withPodfile(config, (mod) => {
    const source = removeBlocks(mod.modResults.contents).trimEnd();
    const folder = path.relative(mod.modRequest.platformProjectRoot, path.join(__dirname, "..", "ios"));
    // CocoaPods demands that an extension uses frameworks if its app does.
    const frameworks = new Set(source.match(/^ +use_frameworks!.*$/gm));
    const target = [`target '${NAME}' do`, ...frameworks, `  pod 'RoveExtension', :path => '${folder}'`, "end"];
    mod.modResults.contents = `${source}\n${block("#", target)}\n`;
    return mod;
  });
}

/** Names the extension to EAS Build, which prepares the credentials before the project exists. */
function withEasCredentials(config, appGroup) {
  let ios = config;
  for (const key of ["extra", "eas", "build", "experimental", "ios"]) ios = ios[key] ??= {};
  const others = (ios.appExtensions ?? []).filter((extension) => extension.targetName !== NAME);
  const own = { targetName: NAME, bundleIdentifier: bundleIdOf(config), entitlements: { [APP_GROUPS]: [appGroup] } };
  ios.appExtensions = [...others, own];
  return config;
}

function withExtension(config, { appGroup }) {
  return withEasCredentials(withPod(withTarget(withFiles(config, appGroup))), appGroup);
}

module.exports = { withExtension };
