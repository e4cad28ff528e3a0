#include "adapter.h"

#include <atomic>
#include <future>
#include <stdexcept>

// The declarations of UniFFI's generated header, which only Clang can read.
extern "C" {
struct Buffer {
  uint64_t capacity;
  uint64_t length;
  uint8_t* data;
};
struct Borrowed {
  int32_t length;
  const char* data;
};
struct Status {
  int8_t code;
  Buffer error;
};
struct PhoneSystem {
  void (*free)(uint64_t);
  uint64_t (*clone)(uint64_t);
  void (*scheduleJob)(uint64_t, Buffer, void*, Status*);
  void (*cancelJob)(uint64_t, void*, Status*);
};
Buffer ffi_rove_ffi_rustbuffer_from_bytes(Borrowed, Status*);
void ffi_rove_ffi_rustbuffer_free(Buffer, Status*);
void ffi_rove_ffi_rust_future_poll_rust_buffer(uint64_t, void (*)(uint64_t, int8_t), uint64_t);
Buffer ffi_rove_ffi_rust_future_complete_rust_buffer(uint64_t, Status*);
void ffi_rove_ffi_rust_future_free_rust_buffer(uint64_t);
void uniffi_rove_ffi_fn_init_callback_vtable_phonesystem(const PhoneSystem*);
uint64_t uniffi_rove_ffi_fn_constructor_phone_new(Buffer, uint64_t, Status*);
uint64_t uniffi_rove_ffi_fn_clone_phone(uint64_t, Status*);
void uniffi_rove_ffi_fn_method_phone_set_on_screen(uint64_t, int8_t, Status*);
void uniffi_rove_ffi_fn_method_phone_set_network(uint64_t, int8_t, Status*);
uint64_t uniffi_rove_ffi_fn_method_phone_run_job(uint64_t, int32_t);
}

namespace {

/// The status of one call, which throws at the end of its expression if the call has failed.
struct Checked : Status {
  Checked() : Status{} {}
  ~Checked() noexcept(false) {
    if (code != 0) throw std::runtime_error("the phone has failed: " + std::string(error.data, error.data + error.length));
  }
  Status* get() { return this; }
};

std::atomic<bool> hasJob = false;

const PhoneSystem kSystem = {
    [](uint64_t) {},
    [](uint64_t handle) { return handle; },
    [](uint64_t, Buffer unsent, void*, Status* status) {
      ffi_rove_ffi_rustbuffer_free(unsent, status);
      hasJob = true;
    },
    [](uint64_t, void*, Status*) { hasJob = false; },
};

/// UniFFI tells the objects of an app from its own by their odd handles.
constexpr uint64_t kSystemHandle = 1;
constexpr int8_t kReady = 0;

}  // namespace

Adapter::Adapter(const std::string& store) {
  uniffi_rove_ffi_fn_init_callback_vtable_phonesystem(&kSystem);
  // `Options`: the length of the path and the path, four absent values, `foreground = false`,
  // and no `accept`.
  const std::string length = {0, 0, static_cast<char>(store.size() >> 8), static_cast<char>(store.size())};
  const std::string options = length + store + std::string(6, 0);
  const Borrowed bytes = {static_cast<int32_t>(options.size()), options.data()};
  const Buffer buffer = ffi_rove_ffi_rustbuffer_from_bytes(bytes, Checked().get());
  phone_ = uniffi_rove_ffi_fn_constructor_phone_new(buffer, kSystemHandle, Checked().get());
}

uint64_t Adapter::borrow() const {
  return uniffi_rove_ffi_fn_clone_phone(phone_, Checked().get());
}

void Adapter::setOnScreen(bool isOnScreen) {
  uniffi_rove_ffi_fn_method_phone_set_on_screen(borrow(), isOnScreen, Checked().get());
}

void Adapter::setNetwork(bool isAvailable) {
  uniffi_rove_ffi_fn_method_phone_set_network(borrow(), isAvailable, Checked().get());
}

int64_t Adapter::runJob(int32_t timeoutMs) {
  const uint64_t future = uniffi_rove_ffi_fn_method_phone_run_job(borrow(), timeoutMs);
  for (int8_t state = !kReady; state != kReady;) {
    auto* const polled = new std::promise<int8_t>;
    auto result = polled->get_future();
    const auto wake = [](uint64_t promise, int8_t state) {
      std::unique_ptr<std::promise<int8_t>>(reinterpret_cast<std::promise<int8_t>*>(promise))->set_value(state);
    };
    ffi_rove_ffi_rust_future_poll_rust_buffer(future, wake, reinterpret_cast<uint64_t>(polled));
    state = result.get();
  }
  const Buffer unsent = ffi_rove_ffi_rust_future_complete_rust_buffer(future, Checked().get());
  int64_t posts = 0;
  for (int at = 0; at < 8; at++) posts = posts << 8 | unsent.data[at];
  ffi_rove_ffi_rustbuffer_free(unsent, Checked().get());
  ffi_rove_ffi_rust_future_free_rust_buffer(future);
  return posts;
}

bool Adapter::isJobScheduled() {
  return hasJob;
}
