// Simulates the election and one contended lock under random faults: crashes, pauses, partitions,
// loss, disk failures, corrupt and restored state, recoveries, clock steps and lying witnesses.
// In addition to the invariants of ElectionChecker:
//
// - There is a Master once a healthy majority has been connected for kLivenessLimit.
// - A recovery exceeds every term that a reachable node knows, and is needed only after state loss.
// - After the last fault, all hubs can vote and follow one Master.
//
//   ElectionSim simulation({.seed = 7});
//   const std::string failure = simulation.run();   // empty on success
#pragma once
#include <functional>
#include <map>
#include <memory>
#include <string>

#include "node/coordination/master/lock_client.h"
#include "proto/raft/raft.h"
#include "sim/election/election_checker.h"

namespace ginnel::sim {

inline constexpr Nanoseconds kLivenessLimit = 4s;

struct ElectionSimOptions {
  std::uint64_t seed = 1;
  std::size_t hubs = 5;  // including witnesses
  Nanoseconds duration = 60s;
  Nanoseconds election_timeout = 300ms;
};

class ElectionSim {
 public:
  explicit ElectionSim(const ElectionSimOptions& options);
  std::string run();
  // Instead of run(): crashes the Master on an otherwise healthy LAN, and returns the time until
  // there is a new one.
  Nanoseconds measure_failover();
  const ElectionChecker& checker() const { return checker_; }
  std::size_t recoveries() const { return recoveries_; }

 private:
  // The state that a crash destroys.
  struct Process {
    raft::Raft raft;
    node::LockTable table;
    node::LockClient client;
    std::optional<Instant> wake_at{};
    Instant paused_until{};
    bool wants_lock = false;
    std::optional<Instant> holds_until{};  // local clock
    raft::Generation granted_by{};
    std::uint64_t requested = 0;  // numbers of the last persist requests
    std::uint64_t written = 0;

    bool is_durable() const { return written == requested; }
  };
  struct Hub {
    Id id;
    crypto::IdentitySecret key;
    crypto::IdentityPublic public_key;
    std::unique_ptr<Process> process;  // null while down
    std::uint64_t incarnation = 0;     // invalidates events scheduled before a crash
    ByteVector disk;
    ByteVector backup;
    raft::QuorumCertificate announced;
    bool is_restored = false;
    bool disk_fails = false;
    bool lies = false;
    bool side = false;  // of the partition
    Nanoseconds clock_offset{0};
  };

  void schedule(Nanoseconds delay, std::function<void()> action);
  // The action is dropped if the hub crashes first, and deferred while it is paused.
  void schedule_on(Hub& hub, Nanoseconds delay, std::function<void()> action);
  void run_for(Nanoseconds duration);
  void form_cluster();
  void start(Hub& hub);
  void pump(Hub& hub);
  void pump_locks(Hub& hub);
  void transmit(const Hub& from, Hub& to, const std::function<void()>& receive);
  void deliver(const Hub& from, const raft::Raft::Outgoing& message);
  void write(Hub& hub, const raft::Raft::PersistRequest& save);
  void change_members(Hub& hub);
  void tick();
  void use_lock(Hub& hub);

  void inject_fault();
  void crash(Hub& hub);
  void damage_state(Hub& hub);
  void recover(Hub& hub);
  void repartition();
  void lie(Hub& witness);
  void heal();

  void check(const Hub& hub);
  bool has_healthy_majority(bool side) const;
  void check_healed();
  void fail(const char* violation);

  Hub& find(const Id& id);
  Hub* master();
  Instant clock(const Hub& hub) const { return now_ + hub.clock_offset; }
  bool is_running(const Hub& hub) const { return hub.process && hub.process->paused_until <= now_; }
  bool is_master(const Hub& hub) const {
    return hub.process && hub.process->raft.is_master(clock(hub));
  }

  ElectionSimOptions options_;
  Rng rng_;
  crypto::NetworkPublic network_;
  std::vector<Hub> hubs_;
  bool is_one_way_ = false;  // the partition passes packets from side 0 to side 1
  double loss_ = 0;
  Nanoseconds delay_max_ = 1ms;
  bool has_faults_ = false;
  bool has_lost_state_ = false;
  Instant now_;
  Instant live_at_;  // the last time with a Master, a new fault or no healthy majority
  std::multimap<Instant, std::function<void()>> events_;
  ElectionChecker checker_;
  std::size_t recoveries_ = 0;
  std::string failure_;
};

}  // namespace ginnel::sim
