// Tells autolinking about the C++ module. It finds the Kotlin package and the podspec by itself.
module.exports = {
  dependency: {
    platforms: {
      android: {
        cxxModuleCMakeListsPath: "CMakeLists.txt",
        cxxModuleCMakeListsModuleName: "rove_react_native",
        cxxModuleHeaderName: "RoveModule",
      },
    },
  },
};
