// Datagram output: gossip rounds and piggybacked broadcasts.
#include "proto/swim/compound.h"
#include "proto/swim/scaling.h"
#include "proto/swim/swim.h"

namespace ginnel::swim {

Framer::SealOptions Swim::seal_options_for(const Member& member) {
  return {.crc = member.vsn.can_crc(),
          .encryption_version = static_cast<std::uint8_t>(member.vsn.p_cur == 1 ? 0 : 1)};
}

std::size_t Swim::packet_bytes() const {
  const std::size_t overhead = kCompoundHeaderBytes + framer_.datagram_overhead_bytes();
  return config_.udp_buffer_bytes > overhead ? config_.udp_buffer_bytes - overhead : 0;
}

// memberlist always serves membership broadcasts first, which starves user messages under churn. We
// alternate.
std::vector<ByteVector> Swim::take_broadcasts(std::size_t budget_bytes) {
  std::vector<ByteVector> out;
  BroadcastQueue* queues[] = {&members_.broadcasts(), &user_broadcasts_};
  if (!user_broadcasts_.empty() && !members_.broadcasts().empty()) {
    if (user_broadcasts_first_) std::swap(queues[0], queues[1]);
    user_broadcasts_first_ = !user_broadcasts_first_;
  }
  for (BroadcastQueue* queue : queues) {
    budget_bytes = queue->take(budget_bytes, kCompoundPartBytes, out);
  }
  // A compound holds 255 parts; the smallest message has more than 5 bytes, so only a huge
  // udp_buffer_bytes gets here.
  if (out.size() >= kCompoundPartsMax) out.resize(kCompoundPartsMax - 1);
  return out;
}

void Swim::send(PathId path, const Endpoint& to, ByteVector message) {
  std::vector<ByteVector> messages;
  messages.push_back(std::move(message));
  send(path, to, std::move(messages));
}

// Sends `messages` and piggybacks as many broadcasts as fit.
void Swim::send(PathId path, const Endpoint& to, std::vector<ByteVector> messages) {
  std::size_t used = 0;
  for (const ByteVector& message : messages) used += message.size() + kCompoundPartBytes;
  const std::size_t budget = packet_bytes();
  if (!star() && budget > used) {
    for (ByteVector& piggyback : take_broadcasts(budget - used))
      messages.push_back(std::move(piggyback));
  }
  // Omit the checksum, as memberlist does when it sends to an address rather than a known member.
  send_packet(path, to, std::move(messages), {});
}

void Swim::send_packet(PathId path, const Endpoint& to, std::vector<ByteVector> messages,
                       Framer::SealOptions seal) {
  if (datagrams_.size() >= kDatagramsMax) return count_drop(Drop::kQueueFull);
  ByteVector message;
  if (messages.size() == 1)
    message = std::move(messages[0]);
  else
    write_compound(messages, message);
  datagrams_.push_back({path, to, std::move(message), seal});
}

// Unlike memberlist, prune only after the whole round. In a small cluster, acks can use up most of
// a broadcast's four transmissions, leaving none for a member that is reachable only through us.
void Swim::gossip(Instant now) {
  if (star()) return flood(now);
  hubs_missed_broadcasts_ |= !user_broadcasts_.empty();
  const auto targets = members_.table().pick_random(config_.gossip_nodes, [&](const Member& m) {
    if (members_.is_self(m) || m.state == State::kLeft || !is_reachable(m)) return false;
    return m.state != State::kDead || now - m.since <= config_.gossip_to_the_dead_time;
  });
  for (const Member* target : targets) {
    std::vector<ByteVector> messages = take_broadcasts(packet_bytes());
    if (messages.empty()) break;
    send_packet(kSocket, target->endpoint, std::move(messages), seal_options_for(*target));
  }
  const auto limit = retransmit_limit(config_.retransmit_mult, members_.table().active_count());
  members_.broadcasts().prune(limit);
  user_broadcasts_.prune(limit);
  check_leave();
}

// Ticks follow a fixed schedule, but the timer is armed only when there is work.
void Swim::arm_gossip(Instant now) {
  if (timers_.is_set(Timer::kGossip)) return;
  if (members_.broadcasts().empty() && user_broadcasts_.empty()) return;
  if (members_.table().active_count() < 2) return;
  if (star()) return timers_.set(Timer::kGossip, std::max(now, next_flood_));
  const Nanoseconds interval = config_.gossip_interval;
  const auto ticks = now < gossip_epoch_ ? 0 : (now - gossip_epoch_) / interval + 1;
  timers_.set(Timer::kGossip, gossip_epoch_ + interval * ticks);
}

// As in memberlist, a leave completes when its broadcast is exhausted or has no recipients.
void Swim::check_leave() {
  if (!timers_.is_set(Timer::kLeave)) return;
  const auto can_receive = [&](const Member* m) {
    return !members_.is_self(*m) && !m->is_dead_or_left() && is_reachable(*m);
  };
  const bool alone = std::ranges::none_of(members_.table().probe_order(), can_receive);
  if (!alone && members_.broadcasts().contains(config_.name)) return;
  timers_.stop(Timer::kLeave);
  events_.push_back(LeaveDone{});
}

}  // namespace ginnel::swim
