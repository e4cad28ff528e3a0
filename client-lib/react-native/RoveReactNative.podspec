# The pod of the app: the C++ module, the Swift adapter and the native library. Autolinking adds it.
require "json"

package = JSON.parse(File.read(File.join(__dir__, "package.json")))
unless File.exist?(File.join(__dir__, "ios", "RoveFFI.xcframework"))
  raise "rove-react-native has no library for iOS. Install a complete package."
end

Pod::Spec.new do |spec|
  spec.name = "RoveReactNative"
  spec.version = package["version"]
  spec.summary = package["description"]
  spec.license = package["license"]
  spec.authors = package["author"]
  # CocoaPods demands these two, but takes the files from node_modules.
  spec.homepage = "https://example.org/rove"
  spec.source = { git: "https://example.org/rove.git" }
  spec.platforms = { ios: min_ios_version_supported }
  spec.swift_version = "5.9"
  spec.static_framework = true

  spec.source_files = ["cpp/*.{h,cpp}", "dist/include/rove.h", "ios/*.{mm,swift}", "ios/adapter/**/*.swift"]
  # Swift imports the public headers of its pod, and cannot read C++.
  spec.private_header_files = ["cpp/*.h", "dist/include/rove.h"]
  spec.vendored_frameworks = "ios/RoveFFI.xcframework"
  spec.frameworks = ["BackgroundTasks", "Network", "Security", "UIKit", "UserNotifications"]
  spec.pod_target_xcconfig = {
    "DEFINES_MODULE" => "YES",
    "HEADER_SEARCH_PATHS" => '"$(PODS_TARGET_SRCROOT)/cpp" "$(PODS_TARGET_SRCROOT)/dist/include"',
    # The adapter has declarations with the access level `package`.
    "OTHER_SWIFT_FLAGS" => "$(inherited) -package-name rove",
  }

  install_modules_dependencies(spec)
end
