// Resolves hub DNS names at startup, then every kInterval, or every kUrgentInterval while a hub is
// unreachable.
//
// The callback runs on the loop thread, and the loop must outlive this object. A resolver thread
// that is blocked in a lookup may safely outlive both.
#pragma once
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "base/address.h"
#include "io/event_loop.h"

namespace ginnel::runtime {

class HubResolver {
 public:
  using Callback = std::function<void(std::size_t hub, std::vector<Endpoint> endpoints)>;
  static constexpr Nanoseconds kInterval = 60s;
  static constexpr Nanoseconds kUrgentInterval = 2s;

  enum class Mode {
    kThread,  // background thread
    kInline,  // blocks the loop thread
  };

  // `hubs` lists the "HOST:PORT" strings of each hub. No thread is started if all are literal
  // addresses.
  HubResolver(io::EventLoop& loop, std::vector<std::vector<std::string>> hubs, Mode mode,
              Callback on_resolved);
  ~HubResolver();
  HubResolver(const HubResolver&) = delete;

  // Set while a hub is unreachable, since its address may have changed.
  void set_urgent(bool urgent);
  // Sets a lower bound on both intervals.
  void set_backoff(Nanoseconds backoff);
  // Bypasses the interval.
  void resolve_now();

 private:
  struct Shared;
  static void run(const std::shared_ptr<Shared>& shared);
  void resolve_inline();
  static void resolve_all(const std::shared_ptr<Shared>& shared);

  std::shared_ptr<Shared> shared_;  // null if there is nothing to resolve
  std::optional<io::Alarm> alarm_;  // for kInline
};

}  // namespace ginnel::runtime
