// Uses the module as the code does that Gradle's plugin writes for an app.
#include <RoveModule.h>

namespace facebook::react {

std::shared_ptr<TurboModule> provideModule(const std::string& name, const std::shared_ptr<CallInvoker>& jsInvoker) {
  if (name == RoveModule::kModuleName) return std::make_shared<RoveModule>(jsInvoker);
  return nullptr;
}

}  // namespace facebook::react
