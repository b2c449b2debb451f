#include "sim/checkers/request_checker.h"

#include "sim/world/world.h"

namespace ginnel::sim {
namespace {

// Recheck delays for overdue calls. A machine that just resumed needs a moment to fire its timers.
constexpr Nanoseconds kGracePeriod = 1ms;
constexpr Nanoseconds kSuspendedRecheck = 1s;

// Derives the expected reply from the request, changing every byte.
ByteVector reply_to(std::uint64_t call_id, ConstBytes request) {
  ByteVector out;
  for (std::uint64_t copies = call_id % 3; copies < 3; ++copies) {
    for (const std::byte b : request) out.push_back(b ^ std::byte{0x5a});
  }
  return out;
}

}  // namespace

void RequestChecker::report(std::string_view problem, MachineId at, std::uint64_t call_id) {
  report_violation(std::string(problem) + ": #" + std::to_string(call_id) + " at " +
                   world_.machine(at).name() + " at " +
                   std::to_string(world_.now().ns / 1'000'000) + " ms");
}

void RequestChecker::expect_completion(MachineId caller, std::uint64_t call_id, Instant deadline) {
  pending_calls_.emplace(call_id, PendingCall{caller, deadline});
  due_.emplace(deadline, call_id);
}

bool RequestChecker::complete(std::uint64_t call_id) {
  const auto it = pending_calls_.find(call_id);
  if (it == pending_calls_.end()) return false;
  due_.erase({it->second.due, call_id});
  pending_calls_.erase(it);
  return true;
}

void RequestChecker::sent(const Request& request, ConstBytes bytes) {
  expect_completion(request.from, request.call_id, request.deadline);
  sent_.emplace(request.call_id,
                SentRequest{.from = request.from,
                            .to = request.to,
                            .request_hash = hash_of(bytes),
                            .reply_hash = hash_of(reply_to(request.call_id, bytes))});
}

ByteVector RequestChecker::delivered(MachineId at, MachineId from, std::uint64_t call_id,
                                     ConstBytes bytes) {
  const auto it = sent_.find(call_id);
  if (it == sent_.end() || it->second.request_hash != hash_of(bytes)) {
    report("corrupted or unknown request", at, call_id);
  } else if (it->second.to != at || it->second.from != from) {
    report("misdelivered request", at, call_id);
  } else if (std::exchange(it->second.delivered, true)) {
    report("request delivered twice", at, call_id);
  }
  return reply_to(call_id, bytes);
}

void RequestChecker::completed(MachineId at, const node::RequestCompleted& result) {
  const auto it = sent_.find(result.call);
  if (!complete(result.call) || it == sent_.end() || it->second.from != at) {
    return report("duplicate or unexpected completion", at, result.call);
  }
  if (!result.reply) return;
  if (!it->second.delivered) report("reply to an undelivered request", at, result.call);
  if (hash_of(*result.reply) != it->second.reply_hash) {
    report("corrupted reply", at, result.call);
  }
}

void RequestChecker::on_step(const World& world) {
  while (!due_.empty() && due_.begin()->first < world.now()) {
    const std::uint64_t call_id = due_.begin()->second;
    due_.erase(due_.begin());
    PendingCall& pending = pending_calls_.at(call_id);
    const bool awake = world.machine(pending.caller).is_running();
    if (awake && pending.overdue) {
      report("not completed by its deadline", pending.caller, call_id);
      continue;
    }
    pending.overdue = awake;
    pending.due = world.now() + (awake ? kGracePeriod : kSuspendedRecheck);
    due_.emplace(pending.due, call_id);
  }
}

void RequestChecker::on_crash(const World&, MachineId machine) {
  std::erase_if(pending_calls_, [&](const auto& entry) {
    if (entry.second.caller != machine) return false;
    due_.erase({entry.second.due, entry.first});
    return true;
  });
}

}  // namespace ginnel::sim
