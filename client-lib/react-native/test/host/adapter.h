#pragma once

#include <cstdint>
#include <string>

/// Stands for the adapters of Android and iOS. Like them, it uses the `Phone` of UniFFI.
class Adapter {
 public:
  explicit Adapter(const std::string& store);

  void setOnScreen(bool isOnScreen);
  void setNetwork(bool isAvailable);
  /// Runs the job that sends the queue, and returns the number of posts that are left.
  int64_t runJob(int32_t timeoutMs);
  static bool isJobScheduled();

 private:
  uint64_t borrow() const;

  uint64_t phone_;
};
