// Simulates swim::Agent members, including the Serf layer and shared data, on a flat network with
// delay and datagram loss. Deterministic and single-threaded. See gossip_net.h for fault injection
// with plain SWIM.
//
//   AgentNet net({.seed = 1, .loss = 0.05});
//   net.add(config); net.add(config);
//   net.join(1, 0);
//   net.on_event([&](std::uint32_t member, const swim::AgentEvent& event) { … });
//   net.run_for(15s);
#pragma once
#include <functional>
#include <map>
#include <memory>

#include "base/drain.h"
#include "proto/swim/agent.h"
#include "sim/world/event_queue.h"

namespace ginnel::sim {

class AgentNet {
 public:
  struct Options {
    std::uint64_t seed = 1;
    double loss = 0;  // datagram loss probability
    Nanoseconds delay_min = 200us;
    Nanoseconds delay_max = 800us;
  };
  using OnEvent = std::function<void(std::uint32_t, const swim::AgentEvent&)>;
  using OnDatagram = std::function<void(ConstBytes)>;

  explicit AgentNet(const Options& options);
  AgentNet(const AgentNet&) = delete;
  AgentNet& operator=(const AgentNet&) = delete;

  // Starts a member and returns its index, which determines its name and address.
  std::uint32_t add(swim::AgentConfig config);
  void join(std::uint32_t member, std::uint32_t via);
  // Calls the agent, then sends its output.
  void with_agent(std::uint32_t member, const std::function<void(swim::Agent&)>& action);
  void on_event(OnEvent handler) { on_event_ = std::move(handler); }
  void on_datagram(OnDatagram handler) { on_datagram_ = std::move(handler); }  // called on send

  void run_for(Nanoseconds duration);

  Instant now() const { return now_; }
  std::uint32_t size() const { return static_cast<std::uint32_t>(nodes_.size()); }
  const swim::Agent& agent(std::uint32_t i) const { return nodes_[i]->agent; }
  Rng& rng() { return rng_; }

 private:
  using StreamId = swim::StreamId;
  struct Packet {
    enum class Kind : std::uint8_t { kDatagram, kOpen, kData, kClose } kind = Kind::kDatagram;
    std::uint32_t from = 0;
    std::uint32_t to = 0;
    StreamId stream;  // the sender's ID for the stream
    ByteVector bytes;
  };
  struct Node {
    Node(const swim::AgentConfig& config, Rng rng) : agent(config, std::move(rng)) {}
    swim::Agent agent;
    std::optional<Instant> wake;  // time of the current wake event
  };
  struct Sink {  // for drain()
    AgentNet& net;
    std::uint32_t from;
    Bytes slot() { return net.buffer_; }
    void commit(const Transmit& t) { net.send_datagram(from, t); }
  };

  static Endpoint endpoint_of(std::uint32_t i);
  std::optional<std::uint32_t> member_at(const Endpoint& endpoint) const;
  void wake(std::uint32_t member);
  void drain_member(std::uint32_t member);
  void handle_event(std::uint32_t member, const swim::AgentEvent& event);
  void send_datagram(std::uint32_t from, const Transmit& transmit);
  void send(Packet packet, Nanoseconds delay);
  void deliver(Packet packet);
  void deliver_on_stream(Packet& packet);

  Options options_;
  Rng rng_;
  Instant now_;
  EventQueue queue_;
  std::vector<Packet> packets_;  // indexed by Event::subject
  std::vector<std::uint32_t> free_packets_;
  std::vector<std::unique_ptr<Node>> nodes_;
  // The other end of each open stream, by (member, its StreamId).
  std::map<std::pair<std::uint32_t, StreamId>, std::pair<std::uint32_t, StreamId>> streams_;
  ByteVector buffer_;
  OnEvent on_event_;
  OnDatagram on_datagram_;
};

}  // namespace ginnel::sim
