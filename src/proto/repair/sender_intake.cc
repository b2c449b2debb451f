// A packet's way into the Sender: is it thin or thick, does it replace an acknowledgement that
// waits, and has its flow room for it?
#include <algorithm>

#include "proto/repair/acknowledgement.h"
#include "proto/repair/sender.h"

namespace ginnel::repair {
namespace {

// A flow is thin while it sends no more than this: a terminal, a call, the first packets of a
// connection.
constexpr double kThinBytesPerSecond = 16'000;
constexpr Nanoseconds kFlowLasts = 1s;  // after its last packet
constexpr float kThinBurst = 8'000;
constexpr std::size_t kLightWaitingMax =
    1024;  // flows that send little leave the rest to thick ones
// Of more thin packets at once, each waits in its own flow's queue: many flows together are no thin
// one, and must not hold up those that are.
constexpr std::size_t kUrgentMax = 32;
constexpr std::size_t kQueueBytesMin = 512 * 1024;  // while the rate is not known yet

}  // namespace

bool Sender::push(Instant now, ConstBytes packet) {
  const auto inner = InnerPacket::parse(packet);
  if (!inner || packet.size() > kPacketBytesMax) return false;
  if (nobody_answers(now)) forget_packets();
  const auto id = static_cast<std::uint16_t>(inner->flow % Frame::kFlows);
  if (inner->is_plain_ack && hold_ack(now, id, packet, *inner)) return true;
  const bool is_light = sends_little(now, flows_[id], packet.size());
  const bool thin = is_light && queues_.bytes(id) == 0;  // never past its own packets
  if (!is_light && inner->order == Order::kBrief) datagrams_until_ = now + kFlowLasts;
  const bool fits = thin || (has_room(id, inner->order, packet.size()) &&
                             (!is_light || light_waiting_ < kLightWaitingMax));
  const Slot slot = fits ? store_.add(packet) : kNoSlot;
  if (slot == kNoSlot) {
    ++figures_.dropped;
    return false;
  }
  Meta& meta = store_.meta(slot);
  meta.flow = id;
  meta.order = thin && inner->order == Order::kBrief ? Order::kLoose : inner->order;
  meta.uses = 1;
  meta.is_thin = thin;
  meta.is_plain_ack = inner->is_plain_ack;
  meta.pushed = now;
  if (thin && urgent_.size() < kUrgentMax) {
    flows_[id].urgent += !meta.is_plain_ack;
    urgent_.push(slot);
  } else {
    meta.is_light = is_light;
    light_waiting_ += is_light;
    queues_.push(id, {slot, static_cast<std::uint32_t>(packet.size())},
                 inner->order != Order::kBrief);
  }
  return true;
}

// False: it goes its usual way.
bool Sender::hold_ack(Instant now, std::uint16_t id, ConstBytes packet, const InnerPacket& inner) {
  Flow& flow = flows_[id];
  if (flow.ack != kNoSlot) {
    const auto held = InnerPacket::parse(store_.packet(flow.ack));
    const auto earlier = Acknowledgement::parse(held->ack);
    const auto later = Acknowledgement::parse(inner.ack);
    if (held->flow != inner.flow || !earlier || !later || !later->says_more_than(*earlier))
      return false;
    store_.replace(flow.ack, packet);
    return true;
  }
  const Nanoseconds gap = ack_gap(path_.rate > 0 ? path_.round_trip : 0ns);
  const bool is_soon = flow.acked_at != Instant{} && now - flow.acked_at < gap;
  if (is_soon || urgent_.size() >= kUrgentMax) flow.ack = store_.add(packet);
  if (flow.ack == kNoSlot) {
    flow.acked_at = now;
    return false;
  }
  Meta& meta = store_.meta(flow.ack);
  meta.flow = id;
  meta.uses = 1;
  meta.is_thin = meta.is_plain_ack = true;
  meta.pushed = now;
  acks_.push({now + gap, flow.ack});
  return true;
}

// Until it is sent a later one may still take its place, so a flow has only one there.
void Sender::release_acks(Instant now) {
  while (!acks_.empty() && acks_.front().at <= now) urgent_.push(acks_.pop().slot);
}

// Where many flows wait, one that sends more than its share is no thin one.
bool Sender::sends_little(Instant now, Flow& flow, std::size_t bytes) const {
  const double share = queues_.flows() > 1 ? path_.rate / static_cast<double>(queues_.flows()) : 0;
  const double rate = share > 0 ? std::min(share, kThinBytesPerSecond) : kThinBytesPerSecond;
  const auto passed = static_cast<float>(pace::seconds(now - flow.loaded_at) * rate);
  flow.load = std::max(flow.load - passed, 0.f) + static_cast<float>(bytes);
  flow.loaded_at = now;
  flow.load = std::min(flow.load, 2 * kThinBurst);
  return flow.load <= kThinBurst;
}

// A flow that does not slow down when told so fills its own queue only.
bool Sender::has_room(std::uint16_t flow, Order order, std::size_t bytes) const {
  const double waits = pace::seconds(times_for(order).longest());
  const auto most = std::max(kQueueBytesMin, static_cast<std::size_t>(path_.rate * waits));
  return queues_.bytes(flow) + bytes <= most && store_.size() < room_ - kThinPlaces;
}

}  // namespace ginnel::repair
