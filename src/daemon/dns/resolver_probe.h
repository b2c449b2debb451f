// Checks periodically that a name resolves the way applications resolve it, with getaddrinfo(3).
// Each lookup has its own thread, because it may query this process's DNS server.
//
// Event loop thread only. The loop must outlive this object.
#pragma once
#include <future>

#include "base/address.h"
#include "io/event_loop.h"

namespace ginnel::daemon {

class ResolverProbe {
 public:
  // `name` must resolve to some of `addresses`, and to nothing else. `on_failure` is called after
  // each failed check.
  ResolverProbe(io::EventLoop& loop, std::string name, std::vector<Address> addresses,
                std::function<void()> on_failure);
  ~ResolverProbe() { loop_.remove(alarm_); }
  ResolverProbe(const ResolverProbe&) = delete;

  // Empty unless consecutive checks have failed.
  const std::string& failure() const { return failure_; }

 private:
  void start_lookup();
  void check_lookup();
  std::string evaluate(const std::vector<Endpoint>& found) const;

  io::EventLoop& loop_;
  const std::string name_;
  const std::vector<Address> addresses_;
  std::function<void()> on_failure_;
  io::Alarm alarm_;
  std::future<std::vector<Endpoint>> lookup_;  // valid while one is pending
  int failures_ = 0;                           // consecutive
  std::string failure_;
};

}  // namespace ginnel::daemon
