#include "sim/questions.h"

#include "sim/world.h"

namespace ginnel::sim {
namespace {

// Overdue answers are checked again after this time: a machine that has just woken up has noticed
// it by then, and a sleeping one may have woken up.
constexpr Nanoseconds kLookAgain = 1ms;
constexpr Nanoseconds kSleeperAgain = 1s;

// Each byte of a reply depends on the question, and differs from the question's byte.
ByteVector reply_to(std::uint64_t number, ConstBytes question) {
  ByteVector out;
  for (std::uint64_t copies = number % 3; copies < 3; ++copies) {
    for (const std::byte b : question) out.push_back(b ^ std::byte{0x5a});
  }
  return out;
}

}  // namespace

void Questions::report(std::string_view what, MachineId at, std::uint64_t number) {
  violated(std::string(what) + ": #" + std::to_string(number) + " at " + world_.machine(at).name() +
           " at " + std::to_string(world_.now().ns / 1'000'000) + " ms");
}

void Questions::promised(MachineId to_whom, std::uint64_t number, Instant deadline) {
  promises_.emplace(number, Promise{to_whom, deadline});
  due_.emplace(deadline, number);
}

bool Questions::promise_kept(std::uint64_t number) {
  const auto it = promises_.find(number);
  if (it == promises_.end()) return false;
  due_.erase({it->second.due, number});
  promises_.erase(it);
  return true;
}

void Questions::asked(const Question& question, ConstBytes bytes) {
  promised(question.from, question.number, question.deadline);
  asked_.emplace(question.number, Asked{.from = question.from,
                                        .to = question.to,
                                        .question_hash = hash_of(bytes),
                                        .reply_hash = hash_of(reply_to(question.number, bytes))});
}

ByteVector Questions::taken(MachineId at, MachineId from, std::uint64_t number, ConstBytes bytes) {
  const auto it = asked_.find(number);
  if (it == asked_.end() || it->second.question_hash != hash_of(bytes)) {
    report("a request that was changed, or never made", at, number);
  } else if (it->second.to != at || it->second.from != from) {
    report("a request for somebody else", at, number);
  } else if (std::exchange(it->second.taken, true)) {
    report("a request that was given twice", at, number);
  }
  return reply_to(number, bytes);
}

void Questions::settled(MachineId at, const node::RequestSettled& what) {
  const auto it = asked_.find(what.call);
  if (!promise_kept(what.call) || it == asked_.end() || it->second.from != at) {
    return report("settled twice, or never asked", at, what.call);
  }
  if (!what.reply) return;
  if (!it->second.taken) report("answered, but given to no program", at, what.call);
  if (hash_of(*what.reply) != it->second.reply_hash) {
    report("a reply that nobody gave", at, what.call);
  }
}

void Questions::on_step(const World& world) {
  while (!due_.empty() && due_.begin()->first < world.now()) {
    const std::uint64_t number = due_.begin()->second;
    due_.erase(due_.begin());
    Promise& promise = promises_.at(number);
    const bool awake = world.machine(promise.to_whom).is_running();
    if (awake && promise.overdue) {
      report("not settled by its deadline", promise.to_whom, number);
      continue;
    }
    promise.overdue = awake;
    promise.due = world.now() + (awake ? kLookAgain : kSleeperAgain);
    due_.emplace(promise.due, number);
  }
}

void Questions::on_crash(const World&, MachineId machine) {
  std::erase_if(promises_, [&](const auto& entry) {
    if (entry.second.to_whom != machine) return false;
    due_.erase({entry.second.due, entry.first});
    return true;
  });
}

}  // namespace ginnel::sim
