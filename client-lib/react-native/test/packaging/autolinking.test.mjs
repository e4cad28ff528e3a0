// Examines how both kinds of autolinking see the installed package. scripts/suites/react-native.sh
// runs it in a copy of the sample app, after `expo prebuild`.
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import path from "node:path";
import { test } from "node:test";

const inPackage = (file) => path.resolve("node_modules/rove-react-native", file);

function platformsOf(program, ...command) {
  const config = JSON.parse(execFileSync(`node_modules/.bin/${program}`, command, { encoding: "utf8" }));
  return config.dependencies["rove-react-native"].platforms;
}

function assertAndroid(android) {
  const expected = {
    sourceDir: inPackage("android"),
    packageImportPath: "import chat.rove.reactnative.RovePackage;",
    packageInstance: "new RovePackage()",
    // Without this name, Gradle's plugin would also skip the C++ module.
    libraryName: "RoveSpec",
    cxxModuleCMakeListsPath: inPackage("android/CMakeLists.txt"),
    cxxModuleCMakeListsModuleName: "rove_react_native",
    cxxModuleHeaderName: "RoveModule",
    isPureCxxDependency: false,
  };
  for (const [key, value] of Object.entries(expected)) assert.equal(android[key], value, key);
}

test("the community CLI links both platforms", () => {
  const { android, ios } = platformsOf("rnc-cli", "config");
  assertAndroid(android);
  assert.equal(ios.podspecPath, inPackage("RoveReactNative.podspec"));
});

test("Expo links both platforms", () => {
  const command = ["expo-modules-autolinking", "react-native-config", "--json", "--platform"];
  assertAndroid(platformsOf(...command, "android").android);
  assert.equal(platformsOf(...command, "ios").ios.podspecPath, inPackage("RoveReactNative.podspec"));
});
