# Builds the C++ module. Autolinking adds this folder to the app's build, which defines the targets
# `jsi` and `reactnative`.
cmake_minimum_required(VERSION 3.13)

set(rove_package "${CMAKE_CURRENT_SOURCE_DIR}/..")
set(rove_library "${CMAKE_CURRENT_SOURCE_DIR}/libs/${ANDROID_ABI}/librove_ffi.so")
if(NOT EXISTS "${rove_library}")
    message(FATAL_ERROR "rove-react-native has no library for ${ANDROID_ABI}. Install a complete package.")
endif()

# Gradle packs an imported library into the app. A second copy in `jniLibs` would be a conflict.
add_library(rove_ffi SHARED IMPORTED GLOBAL)
set_target_properties(rove_ffi PROPERTIES IMPORTED_LOCATION "${rove_library}")

file(GLOB rove_sources CONFIGURE_DEPENDS "${rove_package}/cpp/*.cpp")
add_library(rove_react_native STATIC ${rove_sources})
set_target_properties(rove_react_native PROPERTIES POSITION_INDEPENDENT_CODE ON)
target_include_directories(rove_react_native PUBLIC "${rove_package}/cpp" "${rove_package}/dist/include")
target_compile_reactnative_options(rove_react_native PRIVATE)
# Without PUBLIC or PRIVATE: React Native adds a library in this form, and CMake refuses a mix.
target_link_libraries(rove_react_native jsi reactnative rove_ffi)
