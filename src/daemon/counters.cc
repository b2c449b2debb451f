#include "daemon/counters.h"

namespace ginnel::runtime {
namespace {

std::string_view drop_reason(forward::Drop drop) {
  using enum forward::Drop;
  switch (drop) {
    case kNotIp: return "not_ip";
    case kBadLength: return "bad_length";
    case kBadOffload: return "bad_offload";
    case kNoRoute: return "no_route";
    case kTooBig: return "too_big";
    case kNotAuthentic: return "not_authentic";
    case kReplayed: return "replayed";
    case kNotReady: return "not_ready";
    case kWrongSource: return "wrong_source";
    case kUnknownInner: return "unknown_inner";
    case kReservedOuter: return "reserved_outer";
    case kRefused: return "refused";
    case kRelay: return "relay";
    case kCount: break;
  }
  return "";
}

std::string_view drop_reason(wg::Drop drop) {
  using enum wg::Drop;
  switch (drop) {
    case kUnknownType: return "unknown_type";
    case kWrongSize: return "wrong_size";
    case kWrongMac1: return "wrong_mac1";
    case kCookieDemanded: return "cookie_demanded";
    case kRateLimited: return "rate_limited";
    case kUnknownReceiver: return "unknown_receiver";
    case kNotAuthentic: return "not_authentic";
    case kWeakKey: return "weak_key";
    case kOwnKey: return "own_key";
    case kUnknownInitiator: return "unknown_initiator";
    case kTooManyUnknown: return "too_many_unknown";
    case kReplayedTimestamp: return "replayed_timestamp";
    case kFlood: return "flood";
    case kExpired: return "expired";
    case kCounterTooHigh: return "counter_too_high";
    case kReplayed: return "replayed";
    case kCount: break;
  }
  return "";
}

template <class Drop>
void add_drops(page::Counters& out, std::span<const std::uint64_t> counts) {
  for (std::size_t i = 0; i < counts.size(); ++i) {
    out.drops[drop_reason(static_cast<Drop>(i))] += counts[i];
  }
}

}  // namespace

page::Counters counters_of(Engine& engine) {
  const node::Node& node = engine.node();
  const node::Counts& counts = node.look().counts();
  const forwarding::ForwardingCounters threads = engine.forwarding()->counters();
  page::Counters out{.drops = {{"socket_full", threads.unsent},
                               {"device_full", threads.unwritten},
                               {"control_queue_full", threads.items_dropped}},
                     .handshakes = counts.handshakes,
                     .handshakes_failed = counts.handshakes_failed};
  add_drops<forward::Drop>(out, threads.drops);
  add_drops<wg::Drop>(out, counts.drops);
  if (!node.hub().is_by_secret()) out.certificate_ends = node.self().not_after;
  return out;
}

}  // namespace ginnel::runtime
