#!/usr/bin/env bash
# Links static libraries of rove-ffi into OUT/RoveFFI.framework, and writes its dSYM beside it:
#
#   framework.sh iphoneos|iphonesimulator|macosx HEADER LICENCES OUT ARCHITECTURE=ARCHIVE…
#
# The framework is dynamic and exports only the functions of HEADER. So its SQLite and its Rust
# runtime cannot collide with those of an app, and an app shares one copy with its extensions.
# For React Native, ROVE_C_HEADER names the header of the C API, whose functions it exports too.
#
# xcframework.sh calls it on a Mac, and scripts/suites/trial-links.sh on Linux. Both set
# IPHONEOS_DEPLOYMENT_TARGET and MACOSX_DEPLOYMENT_TARGET with `apple_versions`.
set -euo pipefail
sdk=$1 header=$2 licences=$3 out=$4
shift 4
here=$(dirname "$0")
root=$here/../../..
# shellcheck source=scripts/lib.sh
. "$here/../../../scripts/lib.sh"

# These paths are relative to the framework.
contents="" resources=""
minimum=$IPHONEOS_DEPLOYMENT_TARGET minimum_key=MinimumOSVersion
case $sdk in
    iphoneos) platform=iPhoneOS system=ios$minimum ;;
    iphonesimulator) platform=iPhoneSimulator system=ios$minimum-simulator ;;
    macosx)
        minimum=$MACOSX_DEPLOYMENT_TARGET minimum_key=LSMinimumSystemVersion
        platform=MacOSX system=macos$minimum contents=/Versions/A resources=/Versions/A/Resources
        ;;
    *) echo "unknown SDK $sdk; use iphoneos, iphonesimulator or macosx" >&2 && exit 2 ;;
esac
framework=$out/RoveFFI.framework
binary=$framework$contents/RoveFFI
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
rm -rf "$framework" "$framework.dSYM"
mkdir -p "$framework$contents"/{Headers,Modules} "$framework$resources"

# The linker loads the listed functions from the archive, and fails if one is missing.
grep -oE '(uniffi|ffi)_rove_[a-z0-9_]+\(' "$header" | sed 's/^/_/; s/($//' >"$work/exports"
if [ -n "${ROVE_C_HEADER:-}" ]; then
    grep -oE 'rove_[a-z0-9_]+\(' "$ROVE_C_HEADER" | sed 's/^/_/; s/($//' | sort -u >>"$work/exports"
fi
for slice; do
    xcrun --sdk "$sdk" clang -target "${slice%%=*}-apple-$system" -dynamiclib -fapplication-extension \
        -install_name "@rpath/RoveFFI.framework$contents/RoveFFI" -compatibility_version 1 -current_version 1 \
        -exported_symbols_list "$work/exports" -dead_strip -framework CoreFoundation -framework Security \
        "${slice#*=}" -o "$work/${slice%%=*}.dylib"
done
xcrun --sdk "$sdk" lipo -create "$work"/*.dylib -output "$binary"
xcrun --sdk "$sdk" dsymutil "$binary" -o "$framework.dSYM"
xcrun --sdk "$sdk" strip -S -x "$binary"

cp "$header" "$framework$contents/Headers/RoveFFI.h"
# UniFFI's module map is not for a framework. Its `use` lines are also reported to fail in Xcode 26
# (uniffi-rs#2917), and only builds with -fmodules-decluse need them.
cat >"$framework$contents/Modules/module.modulemap" <<END
framework module RoveFFI {
    umbrella header "RoveFFI.h"
    export *
}
END

cp "$here/Sources/Rove/PrivacyInfo.xcprivacy" "$root"/LICENSE-* "$framework$resources/"
cp "$licences" "$framework$resources/THIRD-PARTY.txt"
# The App Store accepts only numbers in a version.
version=$(cd "$root" && version | sed 's/[-+].*//')
cat >"$framework$resources/Info.plist" <<END
<?xml version="1.0" encoding="UTF-8"?>
<!DOCTYPE plist PUBLIC "-//Apple//DTD PLIST 1.0//EN" "http://www.apple.com/DTDs/PropertyList-1.0.dtd">
<plist version="1.0">
<dict>
    <key>CFBundleDevelopmentRegion</key><string>en</string>
    <key>CFBundleExecutable</key><string>RoveFFI</string>
    <key>CFBundleIdentifier</key><string>chat.rove.RoveFFI</string>
    <key>CFBundleInfoDictionaryVersion</key><string>6.0</string>
    <key>CFBundleName</key><string>RoveFFI</string>
    <key>CFBundlePackageType</key><string>FMWK</string>
    <key>CFBundleShortVersionString</key><string>$version</string>
    <key>CFBundleSupportedPlatforms</key><array><string>$platform</string></array>
    <key>CFBundleVersion</key><string>$version</string>
    <key>$minimum_key</key><string>$minimum</string>
</dict>
</plist>
END

# Xcode embeds only versioned frameworks on macOS, and only flat ones on iOS.
if [ "$sdk" = macosx ]; then
    ln -s A "$framework/Versions/Current"
    for part in RoveFFI Headers Modules Resources; do ln -s "Versions/Current/$part" "$framework/$part"; done
fi
