// A node with its own keys that does a handshake with another node, and then sends what a test
// wants: frames, and control messages on lane 0.
//
//   Impostor mallory(identity, {target_key, target_at}, now, wall);
//   mallory.present(identity.chain, epoch);         // HELLO; the rest waits for the handshake
//   mallory.say(control::Goodbye{});
//   mallory.say(control::Taken{7});
//   mallory.serve();                                // answers as a hub; needs a hub's certificate
#pragma once
#include <deque>
#include <functional>
#include <set>

#include "base/drain.h"
#include "node/identity/own_identity.h"
#include "node/messaging/channels/channels.h"
#include "node/sockets.h"
#include "proto/control/fragment.h"
#include "proto/control/hello.h"
#include "proto/control/registration.h"
#include "proto/wg/device.h"

namespace ginnel::node {

class Impostor {
 public:
  struct Target {
    crypto::SessionPublic key;
    Endpoint at;
  };
  Impostor(const OwnIdentity& identity, const Target& target, Instant now, Wall wall)
      : target_(target), device_({}, identity.session.clone(), Rng::from_seed(66), now, wall) {
    wg::PeerConfig config;
    config.timing = wg::Timing::kOwnNode;
    if (identity.preshared) config.preshared = identity.preshared->clone();
    peer_ = *device_.add_peer(now, target.key, std::move(config));
    device_.set_endpoint(now, peer_, kSocket, target.at);
    device_.begin_handshake(now, peer_);
  }

  template <control::FrameBody Body>
  void say(const Body& body) {
    ByteVector frame(2048);
    frame.resize(control::write_frame(body, frame));
    frames_.push_back(std::move(frame));
  }
  void say(control::FrameType type, ConstBytes body) {
    ByteVector frame(control::kFrameHeaderBytes + body.size());
    frame.resize(control::write_frame(type, body, frame));
    frames_.push_back(std::move(frame));
  }
  void say_packet(ByteVector frames) { frames_.push_back(std::move(frames)); }
  template <control::ControlBody Body>
  void say(const Body& body) {
    const ByteVector bytes = control::message_bytes(body);
    say(Body::kControlType, ConstBytes(bytes).subspan(control::kControlHeaderBytes));
  }
  void say(control::ControlType type, ConstBytes body) {
    messages_.emplace_back(type, to_vector(body));
  }
  // Sends a HELLO with this chain.
  void present(ConstBytes chain, std::uint64_t epoch) {
    epoch_ = epoch;
    chain_ = to_vector(chain);
    say(hello(false));
  }

  // Sees each frame that comes.
  std::function<void(const control::Frame&)> on_frame;

  // From now on it answers the target's HELLOs, REGISTERs and heartbeats as a hub does.
  void serve() { serves_ = true; }

  bool heard(control::FrameType type) const { return heard_.contains(type); }
  std::size_t times_heard(control::ControlType type) const { return heard_control_.count(type); }
  const std::vector<control::RefusedCode>& refusals() const { return refusals_; }
  // True: the target's HELLO has arrived, so control messages can be sent.
  bool has_lanes() const { return channels_ != nullptr; }
  // True: everything that was sent is acknowledged, and nothing waits.
  bool is_done() const {
    return frames_.empty() && messages_.empty() && (!channels_ || channels_->outstanding() == 0);
  }

  void receive(Instant now, const Endpoint& from, Bytes bytes) {
    const auto opened = device_.open(now, kSocket, from, bytes);
    if (!opened) return;
    control::FrameReader frames(opened->plaintext);
    while (const auto frame = frames.next()) hear(now, *frame);
  }
  void timeout(Instant now) {
    device_.handle_timeout(now);
    if (channels_) channels_->handle_timeout(now);
  }
  std::optional<Instant> pump(Instant now, auto& outbox) {
    const auto next = drain(device_, now, outbox, [](wg::Device::Event) {});
    if (!device_.current_key_pair(peer_)) return next;
    for (; !frames_.empty(); frames_.pop_front()) seal(now, frames_.front(), outbox);
    if (!channels_) return next;
    while (!messages_.empty() &&
           channels_->send_control(messages_.front().first, messages_.front().second)) {
      messages_.pop_front();
    }
    ByteVector frame(1168);
    while (const std::size_t size = channels_->poll_frame(now, frame)) {
      seal(now, ConstBytes(frame).first(size), outbox);
    }
    return earlier(next, channels_->next_timeout());
  }

 private:
  void hear(Instant now, const control::Frame& frame) {
    using control::FrameType;
    heard_.insert(frame.type);
    if (on_frame) on_frame(frame);
    if (frame.type == FrameType::kFragment) return hear_part(now, frame.body);
    if (const auto refused = control::parse_refused(frame.body);
        refused && frame.type == FrameType::kRefused) {
      refusals_.push_back(refused->code);
    }
    if (const auto hello = control::parse_hello(frame.body);
        hello && frame.type == FrameType::kHello && !channels_ && epoch_ != 0) {
      channels_ = std::make_unique<Channels>(
          Channels::Options{.own_epoch = epoch_, .peer_epoch = hello->epoch}, budget_);
    }
    if (serves_) serve(frame);
    if (!channels_ || (frame.type != FrameType::kKcp && frame.type != FrameType::kKcpBack)) return;
    (void)channels_->handle_kcp(now, frame.type, frame.body);
    while (const auto event = channels_->poll_event()) {
      const auto* control = std::get_if<ControlArrived>(&*event);
      if (control) heard_control_.insert(control->type);
    }
  }
  void hear_part(Instant now, ConstBytes body) {
    const auto part = control::parse_fragment(body);
    const auto whole = part ? fragments_.add(now, *part) : std::nullopt;
    if (!whole) return;
    control::FrameReader frames(*whole);
    while (const auto frame = frames.next()) hear(now, *frame);
  }
  control::Hello hello(bool is_answer) const {
    control::Hello out;
    out.epoch = epoch_;
    out.holds_your_certificate = is_answer;
    out.wants_answer = !is_answer;
    out.chain = chain_;
    return out;
  }
  void serve(const control::Frame& frame) {
    using control::FrameType;
    if (frame.type == FrameType::kHello) {
      const auto theirs = control::parse_hello(frame.body);
      if (theirs && theirs->wants_answer) say(hello(true));
    } else if (frame.type == FrameType::kRegister) {
      const auto message = control::parse_register(frame.body);
      if (message) say(control::Registered{message->sequence, 5, {}, target_.at, 1000, epoch_, 0});
    } else if (frame.type == FrameType::kHeartbeat) {
      const auto heartbeat = control::parse_heartbeat(frame.body);
      if (heartbeat) say(control::HeartbeatAck{*heartbeat, target_.at, 0});
    }
  }
  void seal(Instant now, ConstBytes plaintext, auto& outbox) {
    const auto size = device_.seal(now, peer_, plaintext, outbox.slot());
    if (size) outbox.commit({.path = kSocket, .to = target_.at, .size = *size});
  }

  Target target_;
  wg::Device device_;
  wg::PeerHandle peer_;
  std::uint64_t epoch_ = 0;
  ByteVector chain_;
  bool serves_ = false;
  std::deque<ByteVector> frames_;
  std::deque<std::pair<control::ControlType, ByteVector>> messages_;
  Budget budget_{std::size_t{1} << 20, 0};
  std::unique_ptr<Channels> channels_;
  control::Reassembler fragments_;
  std::set<control::FrameType> heard_;
  std::multiset<control::ControlType> heard_control_;
  std::vector<control::RefusedCode> refusals_;
};

}  // namespace ginnel::node
