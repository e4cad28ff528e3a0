// An app without a screen: `host BUNDLE [STORE]`. With a store, it has an adapter.
//
// It passes each line of its input to `receive` of the bundle. After the line "reload", it replaces
// the JavaScript runtime as React Native does. The global `host` has the functions below.

#include <JSCRuntime.h>
#include <RoveModule.h>
#include <react/bridging/LongLivedObject.h>

#include <chrono>
#include <condition_variable>
#include <deque>
#include <fstream>
#include <iostream>
#include <optional>
#include <semaphore>
#include <thread>

#include "adapter.h"

using namespace facebook;
using jsi::Runtime;
using jsi::Value;

namespace {

/// The work of one runtime. Work that comes after a reload never runs.
class Loop final : public react::CallInvoker {
 public:
  void invokeAsync(react::CallFunc&& work) noexcept override {
    const std::lock_guard guard(lock_);
    queue_.push_back(std::move(work));
    woken_.notify_one();
  }

  void invokeSync(react::CallFunc&&) override { std::abort(); }

  react::CallFunc next() {
    std::unique_lock guard(lock_);
    woken_.wait(guard, [&] { return !queue_.empty(); });
    auto work = std::move(queue_.front());
    queue_.pop_front();
    return work;
  }

 private:
  std::mutex lock_;
  std::condition_variable woken_;
  std::deque<react::CallFunc> queue_;
};

double nowMs() {
  return std::chrono::duration<double, std::milli>(std::chrono::steady_clock::now().time_since_epoch()).count();
}

/// Makes a call of the C API without JSI, and returns how long its answer took. For the benchmark.
double timeDirectCall(rove_client client, const std::string& name, const std::string& arguments) {
  static std::binary_semaphore answered(0);
  const auto done = [](void*, bool isError, const char* json, size_t) {
    if (isError) throw std::runtime_error(json);
    answered.release();
  };
  const double start = nowMs();
  if (rove_call(client, name.c_str(), arguments.c_str(), done, nullptr, nullptr) != ROVE_OK) std::abort();
  answered.acquire();
  return nowMs() - start;
}

jsi::Object hostFunctions(Runtime& runtime, std::optional<Adapter>& adapter) {
  jsi::Object host(runtime);
  const auto add = [&](const char* name, std::function<Value(const Value*)> body) {
    const auto call = [body](Runtime&, const Value&, const Value* args, size_t) { return body(args); };
    host.setProperty(runtime, name, jsi::Function::createFromHostFunction(runtime, jsi::PropNameID::forAscii(runtime, name), 0, call));
  };
  const auto text = [&runtime](const Value& value) { return value.asString(runtime).utf8(runtime); };
  add("send", [=](const Value* args) { return std::cout << text(args[0]) << std::endl, Value(); });
  add("now", [](const Value*) { return nowMs(); });
  add("timeDirectCall", [=](const Value* args) { return timeDirectCall(args[0].asNumber(), text(args[1]), text(args[2])); });
  add("setOnScreen", [&](const Value* args) { return adapter.value().setOnScreen(args[0].asBool()), Value(); });
  add("setNetwork", [&](const Value* args) { return adapter.value().setNetwork(args[0].asBool()), Value(); });
  add("runJob", [&](const Value* args) { return static_cast<double>(adapter.value().runJob(args[0].asNumber())); });
  add("isJobScheduled", [](const Value*) { return Adapter::isJobScheduled(); });
  return host;
}

/// Runs the bundle until a reload.
void run(const char* path, std::optional<Adapter>& adapter) {
  const auto runtime = jsc::makeJSCRuntime();
  const auto loop = std::make_shared<Loop>();
  auto module = std::make_shared<react::RoveModule>(loop);
  runtime->global().setProperty(*runtime, "nativeRove", jsi::Object::createFromHostObject(*runtime, std::move(module)));
  runtime->global().setProperty(*runtime, "host", hostFunctions(*runtime, adapter));
  std::ifstream file(path);
  runtime->evaluateJavaScript(std::make_shared<jsi::StringBuffer>(std::string(std::istreambuf_iterator(file), {})), path);

  bool isReloading = false;
  std::jthread input([&] {
    for (std::string line; std::getline(std::cin, line);) {
      if (line == "reload") return loop->invokeAsync([&](Runtime&) { isReloading = true; });
      loop->invokeAsync([line](Runtime& runtime) {
        runtime.global().getPropertyAsFunction(runtime, "receive").call(runtime, jsi::String::createFromUtf8(runtime, line));
      });
    }
    std::_Exit(0);
  });
  while (!isReloading) loop->next()(*runtime);
  // In an app, the destructor of `TurboModuleBinding` does this.
  react::LongLivedObjectCollection::get(*runtime).clear();
}

}  // namespace

int main(int count, char** words) {
  std::optional<Adapter> adapter;
  if (count > 2) adapter.emplace(words[2]);
  for (;;) run(words[1], adapter);
}
