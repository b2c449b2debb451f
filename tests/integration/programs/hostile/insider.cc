#include "insider.h"

#include <algorithm>

#include "io/clock.h"
#include "proto/wire/hello.h"
#include "proto/wire/network_info.h"
#include "proto/wire/ping.h"
#include "proto/wire/registration.h"
#include "proto/wire/signing.h"

namespace ginnel::hostile {

using wire::FrameType;

Insider::Insider(Options options, Rng rng)
    : options_(std::move(options)), rng_(std::move(rng)), epoch_(rng_.below(1u << 30) + 1) {}

// --- Legitimate traffic

void Insider::restart(Instant now) {
  ++epoch_;
  timeout_ = accepted_ ? kTimeout : std::min(2 * timeout_, kTimeoutMax);
  started_at_ = last_pong_ = now;
  attacks_ = 0;
  established_ = accepted_ = false;
  channels_.reset();
  queue_.clear();
  device_ = std::make_unique<wireguard::Device>(
      wireguard::Config{}, options_.identity.session.clone(), rng_.fork("device"), now, io::wall());
  wireguard::PeerConfig config;
  config.timing = wireguard::Timing::kGinnel;
  peer_ = *device_->add_peer(now, options_.target_key, std::move(config));
  device_->set_endpoint(now, peer_, kSocket, options_.target);
  device_->start_handshake(now, peer_);
}

void Insider::handle_datagram(Instant now, Bytes bytes) {
  if (!device_) return;
  const auto opened = device_->open(now, kSocket, options_.target, bytes);
  while (auto event = device_->poll_event()) {
    if (!std::holds_alternative<wireguard::SessionEstablished>(*event) || established_) continue;
    established_ = true;
    push_hello();
  }
  if (opened && !opened->plaintext.empty()) handle_frames(now, opened->plaintext);
}

void Insider::handle_frames(Instant now, ConstBytes plaintext) {
  if (wire::inner_kind(plaintext) != wire::InnerKind::kFrames) return;
  options_.seeds->add_live_frames(plaintext);
  wire::FrameReader frames(plaintext);
  while (const auto frame = frames.next()) handle_frame(now, *frame);
}

void Insider::handle_frame(Instant now, const wire::Frame& frame) {
  switch (frame.type) {
    case FrameType::kHello: return handle_hello(frame);
    case FrameType::kFragment:
      if (const auto fragment = wire::parse<wire::Fragment>(frame.body)) {
        if (const auto packet = fragments_.add(now, *fragment)) handle_frames(now, *packet);
      }
      return;
    case FrameType::kRegister: return handle_register(frame);
    case FrameType::kRegistered:
      if (const auto response = wire::parse<wire::Registered>(frame.body)) {
        relay_index_ = relay::Index(response->relay_index);
        relay_key_ = response->relay_key;
      }
      return;
    case FrameType::kPong:
      last_pong_ = now;
      ++counts_.pongs;
      return;
    case FrameType::kNumbered:
    case FrameType::kAck:
    case FrameType::kKcp:
    case FrameType::kKcpWindow:
      if (channels_) (void)path_.handle_frame(now, *channels_, frame);
      return drain_channel_events();
    default: return;
  }
}

void Insider::handle_hello(const wire::Frame& frame) {
  const auto hello = wire::parse_hello(frame.body);
  if (!hello) return;
  if (!channels_ || channels_->peer_epoch() != hello->epoch) {
    channels_ = std::make_unique<node::Channels>(
        node::Channels::Options{.own_epoch = epoch_, .peer_epoch = hello->epoch}, budget_);
  }
  if (hello->certificate_accepted && !accepted_) {
    accepted_ = true;
    ++counts_.incarnations;
    push_register();
  }
  if (hello->reply_requested) push_hello();
}

// When acting as a hub, accepts every registration.
void Insider::handle_register(const wire::Frame& frame) {
  const auto message = wire::parse<wire::Register>(frame.body);
  if (!message) return;
  relay_index_ = relay::Index(static_cast<std::uint32_t>(rng_.below(relay::kIndexMax)) + 1);
  relay_key_ = rng_.array<crypto::kSipKeyBytes>();
  push(wire::Registered{.sequence = message->sequence,
                        .relay_index = relay_index_.value(),
                        .relay_key = relay_key_,
                        .observed = {Address::v4(127, 0, 0, 1), 4000},
                        .heartbeat_ms = 2000,
                        .hub_epoch = epoch_});
}

void Insider::drain_channel_events() {
  while (channels_) {
    const auto event = channels_->poll_event();
    if (!event) return;
    if (const auto* arrived = std::get_if<node::MessageArrived>(&*event)) {
      (void)channels_->take(arrived->kcp_stream);
    }
  }
}

template <class Body>
void Insider::push(const Body& body) {
  ByteVector frame(2048);
  frame.resize(wire::write_frame(body, frame));
  if (!frame.empty() && queue_.size() < kQueueMax) queue_.push_back(std::move(frame));
}

void Insider::push_hello() {
  wire::Hello hello;
  hello.certificate_accepted = channels_ != nullptr;
  hello.reply_requested = !accepted_;
  hello.epoch = epoch_;
  hello.chain = options_.identity.chain;
  push(hello);
}

void Insider::push_register() {
  wire::NetworkInfo info;
  info.epoch = epoch_;
  info.sequence = ++sequence_;
  for (std::uint64_t i = rng_.below(4); i > 0; --i) {
    info.candidates.push_back({wire::CandidateKind::kPublic, {Address::v4(rng_.u32()), 7700}});
  }
  const node::LocalIdentity& own = options_.identity;
  wire::sign_network_info(info, own.identity, own.network);
  const ByteVector bytes = wire::to_bytes(info);
  wire::Register message;
  message.sequence = sequence_;
  message.network_info = bytes;
  push(message);
}

void Insider::push_ping(Instant now) {
  last_ping_ = now;
  wire::Ping ping;
  ping.id = epoch_;
  ping.timestamp = static_cast<std::uint64_t>(now.ns);
  push(ping);
}

std::optional<std::size_t> Insider::poll_transmit(Instant now, Bytes slot) {
  const bool is_expired =
      attacks_ >= kAttacksPerIncarnation && now - started_at_ >= kIncarnationMin;
  if (!device_ || is_expired || now - last_pong_ > timeout_) restart(now);
  if (const auto due = device_->next_timeout(); due && *due <= now) device_->handle_timeout(now);
  if (const auto transmit = device_->poll_transmit(now, slot)) {
    options_.seeds->add_live(slot.first(transmit->size));
    return transmit->size;
  }
  if (!established_) return std::nullopt;
  if (accepted_ && now - last_ping_ >= kPingInterval) push_ping(now);
  if (queue_.empty()) return std::nullopt;
  const ByteVector frame = std::move(queue_.front());
  queue_.erase(queue_.begin());
  options_.seeds->add_live_frames(frame);
  const std::size_t size = seal(now, frame, slot);
  return size == 0 ? std::nullopt : std::optional(size);
}

std::size_t Insider::seal(Instant now, ConstBytes plaintext, Bytes slot) {
  return device_->seal(now, peer_, plaintext, slot).value_or(0);
}

// --- Attacks

std::size_t Insider::attack(Instant now, Bytes slot) {
  std::size_t size = 0;
  const std::uint64_t roll = rng_.below(100);
  if (roll < 20)
    size = attack_by_kcp(now, slot);
  else if (roll < 32)
    size = attack_by_relay(slot);
  else if (roll < 40)
    size = attack_by_ip(now, slot);
  if (size == 0) size = attack_by_frames(now, slot);
  if (size == 0) return 0;
  ++attacks_;
  ++counts_.attacks;
  if (rng_.chance(0.01)) options_.seeds->add_live(slot.first(size));
  return size;
}

std::size_t Insider::attack_by_frames(Instant now, Bytes slot) {
  Seeds& seeds = *options_.seeds;
  const std::uint64_t roll = rng_.below(10);
  ByteVector plaintext;
  if (roll < 3)
    plaintext = seeds.random();
  else if (roll < 8)
    plaintext = seeds.mutated_frame(seeds.frames());
  else
    plaintext = seeds.mutated(seeds.frames());
  avoid_self_lockout(plaintext);
  // A valid GOODBYE ends the session, so let only 1% through.
  const bool is_goodbye = plaintext[0] == std::byte{static_cast<std::uint8_t>(FrameType::kGoodbye)};
  if (is_goodbye && !rng_.chance(0.01)) plaintext[0] = std::byte{0x3f};
  return seal(now, plaintext, slot);
}

// Neutralizes frames that would only lock out the attacker: a HELLO with a future epoch .
void Insider::avoid_self_lockout(Bytes plaintext) const {
  constexpr std::size_t kEpochOffset = 12;
  wire::FrameReader frames(plaintext);
  while (const auto frame = frames.next()) {
    const auto offset = static_cast<std::size_t>(frame->body.data() - plaintext.data());
    const auto hello = wire::parse_hello(frame->body);
    if (frame->type != FrameType::kHello || !hello || hello->epoch <= epoch_) continue;
    Writer(plaintext.subspan(offset + kEpochOffset)).u64le(epoch_);
  }
}

// Sends hostile control and application messages over valid KCP streams.
std::size_t Insider::attack_by_kcp(Instant now, Bytes slot) {
  if (!channels_) return 0;
  Seeds& seeds = *options_.seeds;
  if (const auto due = channels_->next_timeout(); due && *due <= now) {
    channels_->handle_timeout(now);
    drain_channel_events();
  }
  if (rng_.chance(0.7)) {
    const Seeds::Control& seed = seeds.control();
    const auto type = rng_.chance(0.9) ? seed.type : wire::ControlType{rng_.array<1>()[0]};
    (void)channels_->send_control(type, rng_.chance(0.1) ? seed.body : seeds.mutated(seed.body));
  } else {
    std::string channel = "c" + std::to_string(rng_.below(80));
    if (rng_.chance(0.1)) channel[0] = '\xff';  // channel names are arbitrary bytes
    (void)channels_->send(channel, rng_.u64(), seeds.random());
  }
  ByteVector frame = path_.poll(now, *channels_);
  if (frame.empty()) return 0;
  if (rng_.chance(0.2)) return seal(now, seeds.mutated_frame(frame), slot);
  return seal(now, frame, slot);
}

// Uses a random relay destination as a peer, or a random source as a hub.
std::size_t Insider::attack_by_relay(Bytes slot) {
  if (relay_index_ == relay::Index(0)) return 0;
  Seeds& seeds = *options_.seeds;
  const ByteVector payload = rng_.chance(0.5) ? seeds.random() : seeds.mutated(seeds.outer());
  const std::size_t size = relay::kHeaderBytes + std::min(payload.size(), Seeds::kDatagramBytesMax);
  std::ranges::copy(ConstBytes(payload).first(size - relay::kHeaderBytes),
                    slot.begin() + relay::kHeaderBytes);
  const relay::Index other(static_cast<std::uint32_t>(rng_.below(relay::kIndexMax)) + 1);
  const bool hub = options_.identity.role == Role::kHub;
  relay::Header header{.source = relay_index_, .destination = other};
  if (hub) header = {.source = other, .hops = relay::kHopsFromHub, .destination = relay_index_};
  if (rng_.chance(0.1)) header.destination = header.source;
  relay::write_header(header, relay_key_, slot.first(size));
  if (rng_.chance(0.2)) slot[rng_.below(relay::kHeaderBytes)] ^= std::byte{1};
  return size;
}

std::size_t Insider::attack_by_ip(Instant now, Bytes slot) {
  ByteVector packet(rng_.below(1300) + 20);
  rng_.fill(packet);
  const bool v4 = rng_.chance(0.5);
  packet[0] = v4 ? std::byte{0x45} : std::byte{0x60};
  const std::size_t length =
      v4 ? packet.size() : packet.size() - std::min<std::size_t>(40, packet.size());
  const std::size_t offset = v4 ? 2 : 4;
  if (rng_.chance(0.8)) {
    packet[offset] = static_cast<std::byte>(length >> 8);
    packet[offset + 1] = static_cast<std::byte>(length);
  }
  return seal(now, packet, slot);
}

}  // namespace ginnel::hostile
