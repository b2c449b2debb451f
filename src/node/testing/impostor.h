// A scriptable peer that completes a handshake, then sends arbitrary frames and control messages.
//
//   Impostor mallory(identity, {target_key, target_endpoint}, now, wall);
//   mallory.send_hello(identity.chain, epoch);  // queued until the handshake completes
//   mallory.send(wire::Goodbye{});
#pragma once
#include <deque>
#include <functional>
#include <set>

#include "base/drain.h"
#include "node/core/identity/local_identity.h"
#include "node/core/sockets.h"
#include "node/testing/channels_path.h"
#include "node/testing/forgery.h"
#include "proto/directory/messages.h"
#include "proto/wire/fragment.h"
#include "proto/wire/hello.h"
#include "proto/wire/registration.h"
#include "proto/wireguard/device.h"

namespace ginnel::node {

class Impostor {
 public:
  struct Target {
    crypto::SessionPublic key;
    Endpoint endpoint;
  };
  Impostor(const LocalIdentity& identity, const Target& target, Instant now, Wall wall)
      : target_(target), device_({}, identity.session.clone(), Rng::from_seed(66), now, wall) {
    wireguard::PeerConfig config;
    config.timing = wireguard::Timing::kGinnel;
    if (identity.preshared) config.preshared = identity.preshared->clone();
    peer_ = *device_.add_peer(now, target.key, std::move(config));
    device_.set_endpoint(now, peer_, kSocket, target.endpoint);
    device_.start_handshake(now, peer_);
  }

  template <wire::FrameBody Body>
  void send(const Body& body) {
    ByteVector frame(2048);
    frame.resize(wire::write_frame(body, frame));
    frames_.push_back(std::move(frame));
  }
  void send(wire::FrameType type, ConstBytes body) {
    ByteVector frame(wire::kFrameHeaderBytes + body.size());
    frame.resize(wire::write_frame(type, body, frame));
    frames_.push_back(std::move(frame));
  }
  void send_packet(ByteVector frames) { frames_.push_back(std::move(frames)); }
  template <class Body>
    requires requires { Body::kControlType; }
  void send(const Body& body) {
    send(Body::kControlType, wire::to_bytes(body));
  }
  void send(wire::ControlType type, ConstBytes body) {
    messages_.emplace_back(type, to_vector(body));
  }
  void send(const directory::Update& update) {
    send(wire::ControlType::kDirectory, directory::encode(update));
  }
  void send(const directory::Watch& watch) {
    send(wire::ControlType::kWatch, directory::encode(watch));
  }
  void send(const directory::Profile& profile) {
    send(wire::ControlType::kProfile, directory::encode(profile));
  }
  void send_records(const std::vector<records::RecordPtr>& list) {
    send(wire::ControlType::kRecords, forgery::transfer(list));
  }
  // A target without records accepts no certificate until it knows the first hub.
  void send_proof_of(const LocalIdentity& hub) {
    send(wire::FrameType::kProof, records::encode_records(forgery::certificate_of(hub).list()));
  }
  void send_hello(ConstBytes chain, std::uint64_t epoch) {
    epoch_ = epoch;
    chain_ = to_vector(chain);
    send(hello(false));
  }

  void start_handshake(Instant now) { device_.start_handshake(now, peer_); }
  // The target's next HELLO opens new KCP streams.
  void reset_streams() { channels_.reset(); }

  // For callers that assemble their own packets for send_packet().
  auto take_frames() { return std::exchange(frames_, {}); }
  auto take_control_messages() { return std::exchange(messages_, {}); }
  Channels* channels() { return channels_.get(); }
  ByteVector poll_streams(Instant now) {
    return channels_ ? path_.poll(now, *channels_) : ByteVector();
  }

  // Called for every received frame.
  std::function<void(const wire::Frame&)> on_frame;
  std::function<void(wire::ControlType, ConstBytes)> on_control;

  // Answers HELLO, SYNC, REGISTER and HEARTBEAT like a hub. Requires a hub certificate.
  void act_as_hub() { acts_as_hub_ = true; }

  bool received(wire::FrameType type) const { return received_.contains(type); }
  std::size_t count_received(wire::ControlType type) const { return received_control_.count(type); }
  const std::vector<wire::RejectCode>& rejections() const { return rejections_; }
  // Returns true once the target's HELLO has arrived, so that control messages can be sent.
  bool has_streams() const { return channels_ != nullptr; }
  // Returns true once everything has been sent and acknowledged.
  bool is_done() const {
    return frames_.empty() && messages_.empty() && (!channels_ || channels_->outstanding() == 0);
  }

  void receive(Instant now, const Endpoint& from, Bytes bytes) {
    const auto opened = device_.open(now, kSocket, from, bytes);
    if (!opened) return;
    wire::FrameReader frames(opened->plaintext);
    while (const auto frame = frames.next()) handle_frame(now, *frame);
  }
  void timeout(Instant now) {
    device_.handle_timeout(now);
    if (channels_) channels_->handle_timeout(now);
  }
  std::optional<Instant> pump(Instant now, auto& sink) {
    const auto next = drain(device_, now, sink, [](wireguard::Device::Event) {});
    if (!device_.current_key_pair(peer_)) return next;
    for (; !frames_.empty(); frames_.pop_front()) seal(now, frames_.front(), sink);
    if (!channels_) return next;
    while (!messages_.empty() &&
           channels_->send_control(messages_.front().first, messages_.front().second)) {
      messages_.pop_front();
    }
    for (ByteVector packet; !(packet = path_.poll(now, *channels_)).empty();)
      seal(now, packet, sink);
    return earlier(next, earlier(path_.next_timeout(now), channels_->next_timeout()));
  }

 private:
  void handle_frame(Instant now, const wire::Frame& frame) {
    using wire::FrameType;
    received_.insert(frame.type);
    if (on_frame) on_frame(frame);
    if (frame.type == FrameType::kFragment) return handle_fragment(now, frame.body);
    if (const auto rejected = wire::parse<wire::Rejected>(frame.body);
        rejected && frame.type == FrameType::kRejected) {
      rejections_.push_back(rejected->code);
    }
    if (const auto hello = wire::parse_hello(frame.body);
        hello && frame.type == FrameType::kHello && !channels_ && epoch_ != 0) {
      channels_ = std::make_unique<Channels>(
          Channels::Options{.own_epoch = epoch_, .peer_epoch = hello->epoch}, budget_);
    }
    if (acts_as_hub_) act_as_hub(frame);
    if (!channels_) return;
    (void)path_.handle_frame(now, *channels_, frame);
    while (const auto event = channels_->poll_event()) {
      const auto* control = std::get_if<ControlArrived>(&*event);
      if (!control) continue;
      received_control_.insert(control->type);
      if (on_control) on_control(control->type, control->body);
      if (acts_as_hub_ && control->type == wire::ControlType::kRecords) answer_sync(control->body);
    }
  }
  // A new node registers only once it has synced.
  void answer_sync(ConstBytes body) {
    using namespace records::message;
    const auto message = records::decode<Message>(body);
    if (message && std::holds_alternative<Sync>(*message))
      send(wire::ControlType::kRecords, records::encode(Message(Have{{}, true})));
  }
  void handle_fragment(Instant now, ConstBytes body) {
    const auto fragment = wire::parse<wire::Fragment>(body);
    const auto reassembled = fragment ? fragments_.add(now, *fragment) : std::nullopt;
    if (!reassembled) return;
    wire::FrameReader frames(*reassembled);
    while (const auto frame = frames.next()) handle_frame(now, *frame);
  }
  wire::Hello hello(bool is_reply) const {
    wire::Hello out;
    out.epoch = epoch_;
    out.certificate_accepted = is_reply;
    out.reply_requested = !is_reply;
    out.chain = chain_;
    return out;
  }
  void act_as_hub(const wire::Frame& frame) {
    using wire::FrameType;
    if (frame.type == FrameType::kHello) {
      const auto remote = wire::parse_hello(frame.body);
      if (remote && remote->reply_requested) send(hello(true));
    } else if (frame.type == FrameType::kRegister) {
      const auto message = wire::parse<wire::Register>(frame.body);
      if (message)
        send(wire::Registered{message->sequence, 5, {}, target_.endpoint, 1000, epoch_, 0});
    } else if (frame.type == FrameType::kHeartbeat) {
      const auto heartbeat = wire::parse<wire::Heartbeat>(frame.body);
      if (heartbeat) send(wire::HeartbeatAck{*heartbeat, target_.endpoint, 0});
    }
  }
  void seal(Instant now, ConstBytes plaintext, auto& sink) {
    const auto size = device_.seal(now, peer_, plaintext, sink.slot());
    if (size) sink.commit({.path = kSocket, .to = target_.endpoint, .size = *size});
  }

  Target target_;
  wireguard::Device device_;
  wireguard::PeerHandle peer_;
  std::uint64_t epoch_ = 0;
  ByteVector chain_;
  bool acts_as_hub_ = false;
  std::deque<ByteVector> frames_;
  std::deque<std::pair<wire::ControlType, ByteVector>> messages_;
  MemoryBudget budget_{std::size_t{1} << 20, 0};
  std::unique_ptr<Channels> channels_;
  ChannelsPath path_;
  wire::Reassembler fragments_;
  std::set<wire::FrameType> received_;
  std::multiset<wire::ControlType> received_control_;
  std::vector<wire::RejectCode> rejections_;
};

}  // namespace ginnel::node
