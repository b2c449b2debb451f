// The loop that keeps the host in the desired state; see docs/design/host-network.md. Each pass
// runs all steps in order. A step reads the host's actual state and repairs the difference, so a
// notification only brings the next pass forward, and a lost one does no harm. Event loop thread
// only.
#pragma once
#include <ginnel/error.h>

#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "daemon/host_network/nftables.h"
#include "io/event_loop.h"

namespace ginnel::daemon {

struct Repair {
  std::string drift{};             // what another program has changed; empty if nothing
  std::optional<Error> failure{};  // set if it could not be restored
};

class Reconciler {
 public:
  struct Step {
    std::string resource;
    std::function<Repair()> run;
    std::string problem{};  // set while a repair fails
    Instant next_report{};
  };
  using Notify = std::function<void(const std::string&)>;

  // `notify` receives each distinct failure, and one repair per step in ten minutes.
  Reconciler(io::EventLoop& loop, std::vector<Step> steps, Notify notify);
  ~Reconciler();
  Reconciler(const Reconciler&) = delete;

  // Requests a pass.
  void schedule(Nanoseconds delay = 0s);
  const std::vector<Step>& steps() const { return steps_; }

 private:
  void run(Step& step);

  io::EventLoop& loop_;
  std::vector<Step> steps_;
  Notify notify_;
  NftMonitor ruleset_;
  io::Alarm alarm_;
  Instant last_pass_;
};

}  // namespace ginnel::daemon
