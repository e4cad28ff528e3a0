#pragma once

#include <ReactCommon/TurboModule.h>
#include <rove.h>

#include <memory>
#include <unordered_set>

namespace facebook::react {

/// Gives JavaScript the four functions of rove.h; src/NativeRove.ts has their types.
///
/// The methods only copy texts, so they never wait for the disk or the network. A reload of the
/// JavaScript destroys the module, which then closes its clients.
class RoveModule final : public TurboModule {
 public:
  static constexpr auto kModuleName = "Rove";

  explicit RoveModule(std::shared_ptr<CallInvoker> jsInvoker);
  ~RoveModule() override;

 private:
  jsi::Value open(jsi::Runtime& runtime, const jsi::Value* args);
  jsi::Value call(jsi::Runtime& runtime, const jsi::Value* args);
  jsi::Value cancel(jsi::Runtime& runtime, const jsi::Value* args);
  jsi::Value close(jsi::Runtime& runtime, const jsi::Value* args);

  template <jsi::Value (RoveModule::*method)(jsi::Runtime&, const jsi::Value*), size_t argCount>
  void add(const char* name);

  /// The open clients. Only the JavaScript thread changes them.
  std::unordered_set<rove_client> clients_;
};

}  // namespace facebook::react
