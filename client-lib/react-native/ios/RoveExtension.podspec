# The pod of a notification service extension. It has neither React Native nor APIs that are only
# for apps. The extension loads the app's copy of the native library.
require "json"

package = JSON.parse(File.read(File.join(__dir__, "..", "package.json")))

Pod::Spec.new do |spec|
  spec.name = "RoveExtension"
  spec.version = package["version"]
  spec.summary = "Shows the messages of Rove in push notifications"
  spec.license = package["license"]
  spec.authors = package["author"]
  # CocoaPods demands these two, but takes the files from node_modules.
  spec.homepage = "https://example.org/rove"
  spec.source = { git: "https://example.org/rove.git" }
  spec.platforms = { ios: "15.0" }
  spec.swift_version = "5.9"
  spec.static_framework = true

  spec.source_files = "adapter/Rove/**/*.swift"
  spec.vendored_frameworks = "RoveFFI.xcframework"
  spec.frameworks = ["Security", "UserNotifications"]
  spec.pod_target_xcconfig = {
    "APPLICATION_EXTENSION_API_ONLY" => "YES",
    "DEFINES_MODULE" => "YES",
    # The adapter has declarations with the access level `package`.
    "OTHER_SWIFT_FLAGS" => "$(inherited) -package-name rove",
  }
end
