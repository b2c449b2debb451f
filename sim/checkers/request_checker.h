// Checks requests and acknowledged sends. Each must complete exactly once, and by its deadline
// unless the caller was suspended. Requests and replies must be delivered intact and at most once.
// Call IDs must be unique.
//
//   RequestChecker checker(world);
//   world.watch(checker);
//   checker.sent({alice, bob, call_id, deadline}, bytes);
//   const ByteVector reply = checker.delivered(bob, alice, call_id, bytes);
//   checker.completed(alice, result);
#pragma once
#include <map>
#include <set>

#include "node/core/events.h"
#include "sim/world/checker.h"

namespace ginnel::sim {

class RequestChecker : public Checker {
 public:
  struct Request {
    MachineId from;
    MachineId to;
    std::uint64_t call_id = 0;
    Instant deadline;
  };

  explicit RequestChecker(const World& world) : world_(world) {}

  // Tracks a call that must complete by `deadline`.
  void expect_completion(MachineId caller, std::uint64_t call_id, Instant deadline);
  // Returns false if the call is unknown or already complete.
  bool complete(std::uint64_t call_id);

  void sent(const Request& request, ConstBytes bytes);
  // Records delivery at `at` and returns the reply to send.
  ByteVector delivered(MachineId at, MachineId from, std::uint64_t call_id, ConstBytes bytes);
  bool was_delivered(std::uint64_t call_id) const { return sent_.at(call_id).delivered; }
  void completed(MachineId at, const node::RequestCompleted& result);

  void on_step(const World& world) override;
  void on_crash(const World& world, MachineId machine) override;

 private:
  struct SentRequest {
    MachineId from;
    MachineId to;
    std::uint64_t request_hash = 0;
    std::uint64_t reply_hash = 0;
    bool delivered = false;
  };
  struct PendingCall {
    MachineId caller;
    Instant due;
    bool overdue = false;  // the deadline passed while the caller was running
  };
  void report(std::string_view problem, MachineId at, std::uint64_t call_id);

  const World& world_;
  std::map<std::uint64_t, SentRequest> sent_;  // retained after completion to detect duplicates
  std::map<std::uint64_t, PendingCall> pending_calls_;
  std::set<std::pair<Instant, std::uint64_t>> due_;  // pending calls by deadline
};

}  // namespace ginnel::sim
