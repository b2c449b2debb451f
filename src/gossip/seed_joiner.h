// Joins a cluster through seed addresses, and rejoins when necessary.
//
// While alone, it tries all seeds every second. Once joined, it tries the seeds that are not
// members every minute, since they may have come back or changed their address.
//
//   SeedJoiner joiner({engine.loop(), engine.agent(), [&] { engine.pump(); }}, {}, handlers);
//   joiner.add("seed.example:7946");
//   joiner.handle(event);         // for each agent event
//
// Names are resolved on every attempt, on a separate thread since the resolver may block. Loop
// thread only. The loop and the agent must outlive this object.
#pragma once
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "base/host_port.h"
#include "io/event_loop.h"
#include "proto/swim/agent.h"

namespace ginnel::gossip {

class SeedJoiner {
 public:
  static constexpr std::size_t kAddressesMax = 256;

  struct Host {
    io::EventLoop& loop;
    swim::Agent& agent;
    std::function<void()> pump;  // called after each call of the agent
  };
  struct Intervals {
    Nanoseconds retry = 1s;     // while alone
    Nanoseconds refresh = 60s;  // once joined
  };
  // Each handler may be empty.
  struct Handlers {
    // Called on the first successful join, and again after each period of being alone.
    std::function<void(const Endpoint& via)> joined = {};
    // Called when a seed first fails or its error changes. Not called while joined.
    std::function<void(const std::string& address, Errc code, const std::string& text)> failed = {};
    std::function<void()> all_failed = {};  // every seed failed before any join succeeded
  };

  SeedJoiner(Host host, Intervals intervals, Handlers handlers);
  ~SeedJoiner();
  SeedJoiner(const SeedJoiner&) = delete;
  SeedJoiner& operator=(const SeedJoiner&) = delete;

  // Adds a seed in HostPort syntax and tries it immediately. Duplicates are ignored. Returns false
  // if the address is invalid or the limit is reached.
  bool add(const std::string& address);
  void clear() { addresses_.clear(); }
  void handle(const swim::Event& event);
  bool has_ever_joined() const { return ever_joined_; }

 private:
  using Addresses = std::map<std::string, HostPort>;  // keyed by the original text
  using Resolved = std::vector<std::pair<std::string, std::vector<Endpoint>>>;
  struct Lookup;  // shared with the thread that resolves names

  static Resolved resolve(const Addresses& addresses);
  void attempt();
  void try_all(const Resolved& resolved);
  void handle_joined(const Endpoint& via);
  void retry_if_alone();
  void report_failure(const std::string& address, Errc code, const std::string& text);
  void check_all_failed();

  Host host_;
  Intervals intervals_;
  Handlers handlers_;
  io::Alarm alarm_;
  std::shared_ptr<Lookup> lookup_;
  Addresses addresses_;
  bool resolving_ = false;
  bool joined_ = false;  // reset when we become alone
  bool ever_joined_ = false;
  bool reported_all_ = false;
  std::map<Endpoint, std::string> pending_;         // joins in progress, with their seed
  std::map<std::string, std::string> last_reason_;  // by address
};

}  // namespace ginnel::gossip
