#include "sim/chaos/traffic.h"

#include <charconv>

#include "base/writer.h"

namespace ginnel::sim {
namespace {

constexpr std::string_view kPlainChannel = "chat";
constexpr std::string_view kAckedChannel = "jobs";
constexpr std::string_view kRequestChannel = "sums";
constexpr std::string_view kLivenessChannel = "last";
constexpr std::string_view kIp = "ip";
constexpr std::size_t kNumberBytes = 20;  // decimal, at the front of each message
constexpr std::size_t kIpv4Header = 20;
constexpr std::size_t kIpv6Header = 40;
constexpr std::uint8_t kTrafficProtocol = 253;  // RFC 3692: for experiments
constexpr std::uint8_t kIcmp = 1;
constexpr std::uint8_t kIcmpv6 = 58;
constexpr Nanoseconds kReplyRetryDelay = 100ms;
constexpr Nanoseconds kProbeRetryDelay = 100ms;
// Probability that a write finishes its stream.
constexpr double kFinishProbability = 0.1;

std::uint64_t parse_message_number(ConstBytes message) {
  const std::string_view text =
      as_string_view(message.first(std::min(message.size(), kNumberBytes)));
  std::uint64_t out = 0;
  std::from_chars(text.data(), text.data() + text.size(), out);
  return out;
}

// Builds a minimal IP packet with `number` as its payload.
ByteVector ip_packet(const Address& from, const Address& to, std::uint64_t number,
                     std::size_t size) {
  ByteVector out(size);
  Writer w(out);
  if (from.is_v4()) {
    w.u8(0x45)
        .u8(0)
        .u16be(static_cast<std::uint16_t>(size))
        .u32be(0)
        .u8(64)
        .u8(kTrafficProtocol)
        .u16be(0);
  } else {
    w.u32be(0x60000000)
        .u16be(static_cast<std::uint16_t>(size - kIpv6Header))
        .u8(kTrafficProtocol)
        .u8(64);
  }
  w.put(from.wire()).put(to.wire()).u64be(number);
  return out;
}

}  // namespace

Traffic::Traffic(World& world, const TrafficOptions& options)
    : world_(world),
      options_(options),
      delivery_checker_(world),
      request_checker_(world),
      streams_(world),
      reply_rng_(world.fork("replies")) {
  for (const std::string_view channel : {kPlainChannel, kAckedChannel, kLivenessChannel}) {
    delivery_checker_.set_guarantee(std::string(channel),
                                    DeliveryChecker::Guarantee::kPerIncarnation);
  }
  delivery_checker_.set_guarantee(std::string(kIp), DeliveryChecker::Guarantee::kAtMostOnce);
  world.watch(*this);
  world.watch(delivery_checker_);
  world.watch(request_checker_);
  world.watch(nonce_checker_);
  world.watch(streams_);
}

void Traffic::start(Network& network) {
  network_ = &network;
  streams_.start(network);
  running_ = true;
  Rng rng = world_.fork("traffic");
  for (const MachineId from : network.nodes()) {
    for (const bool v6 : {false, true}) {
      if (const auto address = network.overlay(from, v6)) overlay_.emplace(*address, from);
    }
    for (const MachineId to : network.nodes()) {
      if (from == to) continue;
      pairs_.push_back(
          {from, to, rng.between(options_.gap_min, options_.gap_max), rng.fork("pair")});
    }
  }
  for (std::size_t i = 0; i < pairs_.size(); ++i) schedule(i);
}

void Traffic::stop() {
  running_ = false;
  streams_.finish_all();
}

void Traffic::set_takeovers(TakeoverMonitor& monitor) {
  takeovers_ = &monitor;
  streams_.set_takeovers(monitor);
}

void Traffic::check_takeover(MachineId machine) {
  if (takeovers_ && takeovers_->allows_takeover(machine)) delivery_checker_.on_takeover(machine);
}

void Traffic::schedule(std::size_t index) {
  Pair& pair = pairs_[index];
  const Instant at = world_.now() + pair.rng.between(0ns, 2 * pair.gap);
  world_.call_at(at, [this, index](World&) {
    if (!running_) return;
    send_random(pairs_[index]);
    schedule(index);
  });
}

// Skip peers that cannot be resolved yet: the send would fail asynchronously with E_UNKNOWN_PEER.
bool Traffic::can_send(MachineId from, MachineId to) {
  if (!world_.machine(from).is_running()) return false;
  const node::Node* node = network_->node(from);
  return node && node->resolve(network_->host(to).id().text());
}

void Traffic::send_random(Pair& pair) {
  if (!can_send(pair.from, pair.to)) return;
  const std::uint64_t roll = pair.rng.below(12);
  if (roll < 3) return send_message(pair);
  if (roll < 5) return send_acked(pair, std::string(kAckedChannel), options_.call_timeout);
  if (roll < 7) return send_request(pair, std::string(kRequestChannel), options_.call_timeout);
  if (roll < 9) {
    const std::size_t size = random_size(pair);
    return streams_.send(pair.from, pair.to, size + 1, pair.rng.chance(kFinishProbability));
  }
  for (std::uint64_t i = pair.rng.below(3) + 1; i > 0; --i) send_packet(pair);
}

std::size_t Traffic::random_size(Pair& pair) const {
  const bool large = pair.rng.chance(0.1);
  return pair.rng.below(large ? options_.message_bytes_max : 200);
}

ByteVector Traffic::make_payload(Pair& pair, std::uint64_t number) const {
  std::string out = std::to_string(number) + " ";
  out.resize(kNumberBytes, '.');
  const std::size_t extra_bytes = random_size(pair);
  for (std::size_t i = 0; i < extra_bytes; ++i)
    out += static_cast<char>('a' + (number + i * i) % 26);
  return to_vector(bytes_of(out));
}

void Traffic::send_message(Pair& pair) {
  const ByteVector bytes = make_payload(pair, ++last_number_);
  if (!network_->send(pair.from, pair.to, kPlainChannel, bytes)) return;
  delivery_checker_.sent(pair.from, pair.to, kPlainChannel, bytes);
  ++counts_.messages;
}

void Traffic::send_acked(Pair& pair, const std::string& channel, Nanoseconds timeout) {
  const std::uint64_t call = ++last_number_;
  ByteVector bytes = make_payload(pair, call);
  delivery_checker_.sent(pair.from, pair.to, channel, bytes);
  request_checker_.expect_completion(pair.from, call, world_.now() + timeout);
  acked_.emplace(call, AckedSend{pair.from, pair.to, channel, bytes});
  ++counts_.messages;
  network_->send_acked(pair.from, pair.to, call, channel, bytes, timeout);
}

void Traffic::send_request(Pair& pair, const std::string& channel, Nanoseconds timeout) {
  const std::uint64_t call = ++last_number_;
  const ByteVector bytes = make_payload(pair, call);
  request_checker_.sent({pair.from, pair.to, call, world_.now() + timeout}, bytes);
  ++counts_.requests;
  network_->request(pair.from, pair.to, call, channel, bytes, timeout);
}

void Traffic::send_packet(Pair& pair) {
  const bool v6 = pair.rng.chance(0.3);
  const auto from = network_->overlay(pair.from, v6);
  const auto to = network_->overlay(pair.to, v6);
  if (!from || !to) return;
  const std::size_t min_size = (v6 ? kIpv6Header : kIpv4Header) + sizeof(std::uint64_t);
  const std::size_t size = min_size + pair.rng.below(options_.packet_bytes_max - min_size + 1);
  const ByteVector bytes = ip_packet(*from, *to, ++last_number_, size);
  delivery_checker_.sent(pair.from, pair.to, kIp, bytes);
  network_->send_packet(pair.from, bytes);
  ++counts_.packets_sent;
}

void Traffic::start_liveness_check(Nanoseconds timeout) {
  pending_probes_.clear();
  liveness_deadline_ = world_.now() + timeout;
  std::vector<StreamTraffic::Pair> stream_pairs;
  for (std::size_t i = 0; i < pairs_.size(); ++i) {
    stream_pairs.emplace_back(pairs_[i].from, pairs_[i].to);
    send_probe(i, false);
    send_probe(i, true);
  }
  streams_.start_liveness_check(stream_pairs, timeout);
}

void Traffic::send_probe(std::size_t pair, bool request) {
  pending_probes_.emplace(last_number_ + 1, LivenessProbe{pair, request});
  const Nanoseconds left = liveness_deadline_ - world_.now();
  if (request) return send_request(pairs_[pair], std::string(kLivenessChannel), left);
  send_acked(pairs_[pair], std::string(kLivenessChannel), left);
}

void Traffic::retry_probe(std::uint64_t failed_call) {
  const auto it = pending_probes_.find(failed_call);
  if (it == pending_probes_.end() || world_.now() + kProbeRetryDelay >= liveness_deadline_) return;
  world_.call_at(world_.now() + kProbeRetryDelay, [this, failed_call](World&) {
    const auto failed = pending_probes_.extract(failed_call);
    if (!failed.empty()) send_probe(failed.mapped().pair, failed.mapped().request);
  });
}

std::vector<std::string> Traffic::pending_probes() const {
  std::vector<std::string> out = streams_.pending_probes();
  for (const auto& [call, probe] : pending_probes_) {
    const auto [from, to] = std::pair(pairs_[probe.pair].from, pairs_[probe.pair].to);
    const auto acked = acked_.find(call);
    const bool delivered = probe.request ? request_checker_.was_delivered(call)
                                         : acked != acked_.end() && acked->second.delivered;
    const std::string problem =
        probe.request ? "request got no reply" : "message was not acknowledged";
    out.push_back(problem + (delivered ? " despite being delivered: " : ": ") +
                  world_.machine(from).name() + " > " + world_.machine(to).name() + " (" +
                  network_->describe(from, to) + ")");
  }
  return out;
}

void Traffic::on_message(MachineId at, MachineId from, const std::string& channel,
                         ConstBytes bytes) {
  check_takeover(at);
  delivery_checker_.received(from, at, channel, bytes);
  const auto it = acked_.find(parse_message_number(bytes));
  if (it != acked_.end()) it->second.delivered = true;
}

void Traffic::on_packet(MachineId at, ConstBytes bytes) {
  const bool v4 = std::to_integer<unsigned>(bytes[0]) >> 4 == 4;
  const auto from = overlay_.find(Address::from_wire(bytes.subspan(v4 ? 12 : 8, v4 ? 4 : 16)));
  if (from == overlay_.end()) {
    report_violation("packet from an unknown address at " + world_.machine(at).name());
    return;
  }
  const std::uint8_t protocol = std::to_integer<std::uint8_t>(bytes[v4 ? 9 : 6]);
  if (protocol == kIcmp || protocol == kIcmpv6) {
    ++counts_.rejected;
    return;
  }
  delivery_checker_.received(from->second, at, kIp, bytes);
  ++counts_.packets;
}

void Traffic::on_ack_result(MachineId at, const node::AckCompleted& result) {
  const auto it = acked_.find(result.call);
  if (!request_checker_.complete(result.call) || it == acked_.end()) {
    return report_violation("duplicate or unexpected ack result: " + world_.machine(at).name());
  }
  const AckedSend send = std::move(it->second);
  acked_.erase(it);
  ++(result.error ? counts_.failed : counts_.acknowledged);
  if (result.error) {
    retry_probe(result.call);
    return delivery_checker_.send_failed(send.from, send.to, send.channel, send.bytes);
  }
  pending_probes_.erase(result.call);
  if (send.delivered) return;
  report_violation("acknowledged but never delivered: " + world_.machine(send.from).name() + " > " +
                   world_.machine(send.to).name());
}

std::vector<std::string> Traffic::request_channels() const {
  return {std::string(kRequestChannel), std::string(kLivenessChannel)};
}

std::vector<std::string> Traffic::stream_channels() const {
  return {std::string(StreamTraffic::kChannel)};
}

void Traffic::on_request(MachineId at, MachineId from, const node::IncomingParcel& request) {
  const std::string& channel = request.flow.key.channel;
  const ConstBytes bytes = request.data;
  ByteVector response = request_checker_.delivered(at, from, parse_message_number(bytes), bytes);
  const bool late = channel != kLivenessChannel && reply_rng_.chance(0.02);
  const Nanoseconds time =
      late ? 2 * options_.call_timeout : reply_rng_.between(0ns, options_.reply_time_max);
  world_.call_at(world_.now() + time, [this, at, request, response = std::move(response)](World&) {
    reply(at, request, response);
  });
}

// Retries while suspended.
void Traffic::reply(MachineId at, const node::IncomingParcel& request, const ByteVector& bytes) {
  const bool asleep = world_.machine(at).is_up() && !world_.machine(at).is_running();
  if (!asleep) return network_->reply(at, request, bytes);
  world_.call_at(world_.now() + kReplyRetryDelay,
                 [this, at, request, bytes](World&) { reply(at, request, bytes); });
}

void Traffic::on_reply(MachineId at, const node::RequestCompleted& result) {
  request_checker_.completed(at, result);
  ++(result.reply ? counts_.answered : counts_.requests_failed);
  if (result.reply) {
    pending_probes_.erase(result.call);
  } else {
    retry_probe(result.call);
  }
}

void Traffic::on_crash(const World&, MachineId machine) {
  std::erase_if(acked_, [&](const auto& entry) { return entry.second.from == machine; });
  if (!takeovers_) return;
  // The machine may be a clone, which takes the messages that it received with it.
  for (const MachineId node : network_->nodes()) check_takeover(node);
}

void Traffic::on_undelivered(MachineId at, MachineId to, const std::string& channel,
                             ConstBytes bytes) {
  ++counts_.undelivered;
  delivery_checker_.send_failed(at, to, channel, bytes);
}

void Traffic::on_datagram_sent(MachineId from, ConstBytes bytes) {
  nonce_checker_.sent(world_, from, bytes);
  auto& [second, count] = send_rates_[from];
  const std::int64_t now = world_.now().ns / 1'000'000'000;
  if (second != now) count = 0;
  second = now;
  if (++count == kDatagramsPerSecondMax) {
    report_violation("packet storm: " + world_.machine(from).name());
  }
}

}  // namespace ginnel::sim
