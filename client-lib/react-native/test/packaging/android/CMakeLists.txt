# Builds the C++ module for this machine, with the file that React Native uses for Android apps.
# Targets with the real headers stand in for React Native's prebuilt libraries.
cmake_minimum_required(VERSION 3.24)
project(appmodules CXX)

set(common "${REACT_ANDROID_DIR}/../ReactCommon")
foreach(name ReactAndroid::jsi ReactAndroid::reactnative fbjni::fbjni)
    add_library(${name} INTERFACE IMPORTED GLOBAL)
endforeach()
target_include_directories(ReactAndroid::jsi SYSTEM INTERFACE "${common}/jsi")
target_include_directories(ReactAndroid::reactnative SYSTEM INTERFACE
    "${common}" "${common}/callinvoker" "${common}/react/nativemodule/core")
file(TOUCH "${CMAKE_FIND_PACKAGE_REDIRECTS_DIR}/ReactAndroidConfig.cmake")
file(TOUCH "${CMAKE_FIND_PACKAGE_REDIRECTS_DIR}/fbjniConfig.cmake")

# Gradle's plugin writes these lines from react-native.config.js.
set(PROJECT_BUILD_DIR "${CMAKE_BINARY_DIR}")
file(WRITE "${PROJECT_BUILD_DIR}/generated/autolinking/src/main/jni/Android-autolinking.cmake"
    "add_subdirectory(\"${ROVE_PACKAGE}/android\" rove)\nset(AUTOLINKED_LIBRARIES rove_react_native)\n")

include("${REACT_ANDROID_DIR}/cmake-utils/ReactNative-application.cmake")
