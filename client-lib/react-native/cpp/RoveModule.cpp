#include "RoveModule.h"

#include <react/bridging/CallbackWrapper.h>

#include <string>
#include <utility>

namespace facebook::react {
namespace {

/// The context of a call. React Native owns the JavaScript function, and frees it at a reload.
struct Caller {
  std::weak_ptr<CallbackWrapper> function;
  std::shared_ptr<CallInvoker> invoker;
};

Caller* newCaller(jsi::Runtime& runtime, const jsi::Value& function, const std::shared_ptr<CallInvoker>& invoker) {
  return new Caller{CallbackWrapper::createWeak(function.asObject(runtime).asFunction(runtime), runtime, invoker), invoker};
}

/// Passes an answer to the JavaScript thread, which alone may touch the function.
void deliver(void* context, bool isError, const char* json, size_t length) noexcept {
  const std::unique_ptr<Caller> caller(static_cast<Caller*>(context));
  caller->invoker->invokeAsync([function = caller->function, isError, text = std::string(json, length)](jsi::Runtime& runtime) {
    const auto wrapper = function.lock();
    if (!wrapper) return;
    wrapper->destroy();
    wrapper->callback().call(runtime, isError, jsi::String::createFromUtf8(runtime, text));
  });
}

/// Answers a call that the library has not accepted.
void answerRefusal(rove_status status, Caller* caller) {
  if (status == ROVE_OK) return;
  std::string failure = R"({"kind":"internal","message":"a bug of the library; please report it"})";
  if (status == ROVE_CLOSED) {
    failure = R"({"kind":"closed","message":"the client is closed; open it again"})";
  } else if (status == ROVE_BUSY) {
    failure = R"({"kind":"refused","code":"busy","message":"too many calls are unanswered; wait for some"})";
  }
  deliver(caller, true, failure.data(), failure.size());
}

std::string textOf(jsi::Runtime& runtime, const jsi::Value& value) {
  return value.asString(runtime).utf8(runtime);
}

/// Returns the number of a client or a call, or 0, which none has.
uint64_t idOf(const jsi::Value& value) {
  const double number = value.asNumber();
  return number >= 1 && number < 0x1p53 ? static_cast<uint64_t>(number) : 0;
}

}  // namespace

template <jsi::Value (RoveModule::*method)(jsi::Runtime&, const jsi::Value*), size_t argCount>
void RoveModule::add(const char* name) {
  methodMap_[name] = {argCount, [](jsi::Runtime& runtime, TurboModule& module, const jsi::Value* args, size_t count) {
                        if (count < argCount) throw jsi::JSError(runtime, "Rove: an argument is missing");
                        return (static_cast<RoveModule&>(module).*method)(runtime, args);
                      }};
}

RoveModule::RoveModule(std::shared_ptr<CallInvoker> jsInvoker) : TurboModule(kModuleName, std::move(jsInvoker)) {
  add<&RoveModule::open, 1>("open");
  add<&RoveModule::call, 4>("call");
  add<&RoveModule::cancel, 2>("cancel");
  add<&RoveModule::close, 2>("close");
}

RoveModule::~RoveModule() {
  for (const rove_client client : clients_) rove_close(client, nullptr, nullptr);
}

jsi::Value RoveModule::open(jsi::Runtime& runtime, const jsi::Value* args) {
  rove_client client = 0;
  if (rove_open(textOf(runtime, args[0]).c_str(), &client) != ROVE_OK) {
    throw jsi::JSError(runtime, "Rove cannot start a thread");
  }
  clients_.insert(client);
  return static_cast<double>(client);
}

jsi::Value RoveModule::call(jsi::Runtime& runtime, const jsi::Value* args) {
  const rove_client client = idOf(args[0]);
  const std::string name = textOf(runtime, args[1]);
  const std::string arguments = textOf(runtime, args[2]);
  Caller* const caller = newCaller(runtime, args[3], jsInvoker_);
  rove_call_id call = 0;
  answerRefusal(rove_call(client, name.c_str(), arguments.c_str(), deliver, caller, &call), caller);
  return static_cast<double>(call);
}

jsi::Value RoveModule::cancel(jsi::Runtime&, const jsi::Value* args) {
  rove_cancel(idOf(args[0]), idOf(args[1]));
  return {};
}

jsi::Value RoveModule::close(jsi::Runtime& runtime, const jsi::Value* args) {
  const rove_client client = idOf(args[0]);
  Caller* const caller = newCaller(runtime, args[1], jsInvoker_);
  clients_.erase(client);
  answerRefusal(rove_close(client, deliver, caller), caller);
  return {};
}

}  // namespace facebook::react
