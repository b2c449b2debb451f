#include "sim/checkers/delivery_checker.h"

#include <algorithm>

#include "sim/world/world.h"

namespace ginnel::sim {

void DeliveryChecker::RecentMessages::add(const Message& message) {
  if (order_.size() == kRecentMax) {
    remove(order_.front().hash);
    order_.pop_front();
  }
  order_.push_back(message);
  sequences_.emplace(message.hash, message.sequence);
}

std::optional<std::uint64_t> DeliveryChecker::RecentMessages::find(std::uint64_t hash) const {
  const auto it = sequences_.find(hash);
  return it == sequences_.end() ? std::nullopt : std::optional(it->second);
}

bool DeliveryChecker::RecentMessages::remove(std::uint64_t hash) {
  const auto it = sequences_.find(hash);
  if (it == sequences_.end()) return false;
  sequences_.erase(it);
  return true;
}

void DeliveryChecker::RecentMessages::move_to(RecentMessages& other) {
  for (const Message& message : order_) other.add(message);
  order_.clear();
  sequences_.clear();
}

void DeliveryChecker::set_guarantee(std::string channel, Guarantee guarantee) {
  guarantees_.insert_or_assign(std::move(channel), guarantee);
}

DeliveryChecker::Flow& DeliveryChecker::flow(const FlowId& id) {
  const auto it = flows_.find(id);
  if (it != flows_.end()) return it->second;
  Flow created;
  if (const auto known = guarantees_.find(id.channel); known != guarantees_.end()) {
    created.guarantee = known->second;
  }
  created.receiver_restarted =
      created.guarantee == Guarantee::kPerIncarnation && crashed_.contains(id.to);
  return flows_.emplace(id, std::move(created)).first->second;
}

bool DeliveryChecker::must_arrive(const Flow& flow, const Message& message) const {
  return flow.guarantee != Guarantee::kAtMostOnce && !message.may_be_lost;
}

void DeliveryChecker::report(std::string_view problem, const FlowId& id, std::uint64_t sequence) {
  std::string text(problem);
  text += ": " + world_.machine(id.from).name() + " > " + world_.machine(id.to).name() + " " +
          id.channel;
  if (sequence != 0) text += " #" + std::to_string(sequence);
  report_violation(text + " at " + std::to_string(world_.now().ns / 1'000'000) + " ms");
}

void DeliveryChecker::sent(MachineId from, MachineId to, std::string_view channel,
                           ConstBytes bytes) {
  const FlowId id{from, to, std::string(channel)};
  Flow& f = flow(id);
  if (f.in_flight.size() == kInFlightMax) evict_oldest(id, f);
  f.in_flight.push_back(
      {.hash = hash_of(bytes), .sequence = ++f.last_sequence, .may_be_lost = f.receiver_restarted});
  ++counts_.sent;
  if (must_arrive(f, f.in_flight.back())) ++counts_.missing;
}

void DeliveryChecker::evict_oldest(const FlowId& id, Flow& f) {
  const Message& oldest = f.in_flight.front();
  if (must_arrive(f, oldest)) {
    report("lost, or too many messages in flight to track", id, oldest.sequence);
    ++counts_.lost;
    --counts_.missing;
  }
  f.redeliverable.add(oldest);
  f.in_flight.pop_front();
}

void DeliveryChecker::allow_loss(Flow& f, Message& message) {
  if (must_arrive(f, message)) --counts_.missing;
  message.may_be_lost = true;
}

void DeliveryChecker::send_failed(MachineId from, MachineId to, std::string_view channel,
                                  ConstBytes bytes) {
  Flow& f = flow({from, to, std::string(channel)});
  const auto it = std::ranges::find(f.in_flight, hash_of(bytes), &Message::hash);
  if (it == f.in_flight.end()) return;
  allow_loss(f, *it);
  it->failed = true;
}

void DeliveryChecker::received(MachineId from, MachineId to, std::string_view channel,
                               ConstBytes bytes) {
  const FlowId id{from, to, std::string(channel)};
  Flow& f = flow(id);
  const std::uint64_t hash = hash_of(bytes);
  ++counts_.received;
  const auto it = std::ranges::find(f.in_flight, hash, &Message::hash);
  if (it == f.in_flight.end()) return receive_unexpected(id, f, hash);
  const Message message = *it;
  auto index = static_cast<std::size_t>(it - f.in_flight.begin());
  const bool ordered =
      f.guarantee == Guarantee::kOrdered || f.guarantee == Guarantee::kPerIncarnation;
  if (ordered) mark_overtaken(f, index);
  if (message.overtaken) {
    ++counts_.reordered;
    report("reordered", id, message.sequence);
  }
  const auto position = std::ranges::find(f.in_flight, message.sequence, &Message::sequence);
  if (must_arrive(f, message)) --counts_.missing;
  f.in_flight.erase(position);
  f.delivered.add(message);
  if (f.receiver_restarted && message.sequence > f.last_before_crash) confirm_restart(f, message);
}

// The sender has reached the new incarnation, so all later messages must arrive.
void DeliveryChecker::confirm_restart(Flow& f, const Message& message) {
  f.receiver_restarted = false;
  for (Message& later : f.in_flight) {
    if (later.sequence < message.sequence || !later.may_be_lost || later.failed) continue;
    later.may_be_lost = false;
    ++counts_.missing;
  }
}

// Marks the messages that the one at `index` overtook. The verdict comes later, because a receiver
// drops an expired call shortly before its sender times out: an overtaken message is reordered if
// it arrives, and lost unless its sender gets an error.
void DeliveryChecker::mark_overtaken(Flow& f, std::size_t index) {
  const auto end = f.in_flight.begin() + static_cast<std::ptrdiff_t>(index);
  for (auto earlier = f.in_flight.begin(); earlier != end; ++earlier) {
    if (!earlier->may_be_lost) earlier->overtaken = true;
    if (!earlier->overtaken) f.redeliverable.add(*earlier);
  }
  f.in_flight.erase(
      std::remove_if(f.in_flight.begin(), end, [](const Message& m) { return !m.overtaken; }), end);
}

void DeliveryChecker::receive_unexpected(const FlowId& id, Flow& f, std::uint64_t hash) {
  if (f.redeliverable.remove(hash)) {
    ++counts_.redelivered;
  } else if (const auto sequence = f.delivered.find(hash)) {
    ++counts_.duplicated;
    report("duplicated", id, *sequence);
  } else {
    ++counts_.unknown;
    report("corrupted, or never sent", id, 0);
  }
}

void DeliveryChecker::on_crash(const World&, MachineId machine) {
  on_takeover(machine);
  for (auto& [id, f] : flows_) {
    if (id.to == machine) f.delivered.move_to(f.redeliverable);
    if (id.from != machine) continue;
    for (Message& message : f.in_flight) allow_loss(f, message);
  }
}

void DeliveryChecker::on_takeover(MachineId receiver) {
  crashed_.insert(receiver);
  for (auto& [id, f] : flows_) {
    if (id.to != receiver) continue;
    for (Message& message : f.in_flight) {
      if (!message.overtaken) allow_loss(f, message);  // a restart does not excuse an earlier gap
    }
    f.receiver_restarted = f.guarantee == Guarantee::kPerIncarnation;
    f.last_before_crash = f.last_sequence;
  }
}

void DeliveryChecker::finish(const World&) {
  for (auto& [id, f] : flows_) {
    for (Message& message : f.in_flight) {
      if (!must_arrive(f, message)) continue;
      ++counts_.lost;
      report("lost", id, message.sequence);
    }
  }
}

}  // namespace ginnel::sim
