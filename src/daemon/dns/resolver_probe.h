// Checks periodically that names resolve the way applications resolve them, with getaddrinfo(3).
// Each lookup has its own thread, because it may query this process's DNS server.
//
// Event loop thread only. The loop must outlive this object.
#pragma once
#include <future>

#include "daemon/dns/name_table.h"
#include "io/event_loop.h"

namespace ginnel::daemon {

class ResolverProbe {
 public:
  // `on_failure` is called after each failed check.
  ResolverProbe(io::EventLoop& loop, std::function<void()> on_failure);
  ~ResolverProbe() { loop_.remove(alarm_); }
  ResolverProbe(const ResolverProbe&) = delete;

  // Each name must resolve to some of its addresses, and to nothing else. They are checked in turn,
  // and one that fails is checked until it works.
  void set_names(NameTable::Names names);
  // Empty unless consecutive checks have failed.
  const std::string& failure() const { return failure_; }

 private:
  void start_lookup();
  void check_lookup();
  std::string evaluate(const std::vector<Endpoint>& found) const;

  io::EventLoop& loop_;
  NameTable::Names names_;
  std::string name_;  // of the last lookup
  std::function<void()> on_failure_;
  io::Alarm alarm_;
  std::future<std::vector<Endpoint>> lookup_;  // valid while one is pending
  int failures_ = 0;                           // consecutive
  std::string failure_;
};

}  // namespace ginnel::daemon
