// Simulates thousands of SWIM members on a flat, lossless network. Members can be killed, stalled
// or partitioned. Deterministic and single-threaded.
//
//   GossipNet net({.seed = 1});
//   for (int i = 0; i < 128; ++i) net.add(config);       // n0, n1, ...
//   net.join(1, 0);
//   net.run_for(15s);
//   net.stall(5, 2s);
//   net.run_for(60s);
//   for (const MemberEvent& event : net.take_events()) ...
#pragma once
#include <map>
#include <memory>
#include <set>

#include "base/drain.h"
#include "proto/swim/swim.h"
#include "sim/world/event_queue.h"

namespace ginnel::sim {

// A state change of `subject`, as seen by `observer`.
struct MemberEvent {
  enum class Kind : std::uint8_t { kJoined, kSuspected, kCleared, kFailed };
  Instant at;
  std::uint32_t observer = 0;
  std::uint32_t subject = 0;
  Kind kind = Kind::kJoined;
};

// Traffic since the last take_traffic().
struct GossipTraffic {
  std::uint64_t datagrams = 0;
  std::uint64_t datagram_bytes = 0;
  std::uint64_t streams = 0;
  std::uint64_t stream_bytes = 0;
};

class GossipNet {
 public:
  struct Options {
    std::uint64_t seed = 1;
    Nanoseconds delay_min = 200us;  // drawn per datagram, so reordering occurs
    Nanoseconds delay_max = 800us;
  };
  // Receive queue limit of a paused member. Further datagrams are dropped.
  static constexpr std::size_t kBacklogMax = 8192;

  explicit GossipNet(const Options& options);
  GossipNet(const GossipNet&) = delete;
  GossipNet& operator=(const GossipNet&) = delete;

  // Starts a member and returns its index, which determines its name and address.
  std::uint32_t add(swim::Config config);
  void join(std::uint32_t member, std::uint32_t via);
  void kill(std::uint32_t member);
  // Stops the process, like SIGSTOP. On resume, overdue timers fire before queued input is handled,
  // which is the worst case.
  void stall(std::uint32_t member, Nanoseconds duration);
  // Blocks I/O while timers keep running, as in the Lifeguard paper.
  void block(std::uint32_t member, Nanoseconds duration);
  // Partitions members by group number. An empty vector heals the partition.
  void set_groups(std::vector<std::uint8_t> group_of) { group_of_ = std::move(group_of); }

  void run_until(Instant end);
  void run_for(Nanoseconds duration) { run_until(now_ + duration); }

  Instant now() const { return now_; }
  std::uint32_t size() const { return static_cast<std::uint32_t>(nodes_.size()); }
  swim::Swim& member(std::uint32_t i) { return nodes_[i]->swim; }
  bool is_killed(std::uint32_t i) const { return nodes_[i]->killed; }
  // Returns true if every running member sees exactly `alive` live members.
  bool all_see(std::size_t alive) const;
  std::vector<MemberEvent> take_events() { return std::exchange(events_, {}); }
  GossipTraffic take_traffic() { return std::exchange(traffic_, {}); }

 private:
  using StreamId = swim::StreamId;
  struct Packet {
    enum class Kind : std::uint8_t { kDatagram, kOpen, kData, kClose } kind = Kind::kDatagram;
    std::uint32_t from = 0;
    std::uint32_t to = 0;
    StreamId stream;  // the sender's ID for the stream
    ByteVector bytes;
  };
  struct StreamEndpoint {
    std::uint32_t member = 0;
    StreamId stream;
  };
  struct Node {
    Node(const swim::Config& config, Rng rng) : swim(config, std::move(rng)) {}
    swim::Swim swim;
    std::optional<Instant> wake;          // time of the current wake event
    std::optional<Instant> paused_until;  // stalled or blocked
    bool timers_run = true;               // whether timers fire while paused
    bool killed = false;
    std::vector<Packet> inbound;   // queued while paused
    std::vector<Packet> outbound;  // stream packets queued while blocked
  };
  // Implements the DatagramSink concept for drain().
  struct Sink {
    GossipNet& net;
    std::uint32_t from;
    bool open;
    Bytes slot() { return open ? Bytes(net.buffer_) : Bytes(); }
    void commit(const Transmit& t) { net.send_datagram(from, t); }
  };

  static Endpoint endpoint_of(std::uint32_t i);
  static std::optional<std::uint32_t> member_at(const Endpoint& endpoint);
  void pause(std::uint32_t member, Nanoseconds duration, bool timers_run);
  void resume(std::uint32_t member);
  void wake(std::uint32_t member);
  void drain_node(std::uint32_t member);
  void handle_event(std::uint32_t member, const swim::Event& event);
  void record_event(std::uint32_t observer, const std::string& name, MemberEvent::Kind kind);
  void send_datagram(std::uint32_t from, const Transmit& transmit);
  void send(Packet packet, Nanoseconds delay);
  void send_stream(std::uint32_t from, Packet packet);
  void deliver(Packet packet);
  void handle(Packet packet);
  void handle_stream(Packet& packet);
  bool can_reach(std::uint32_t a, std::uint32_t b) const {
    return group_of_.empty() || group_of_[a] == group_of_[b];
  }

  Options options_;
  Rng rng_;
  Instant now_;
  EventQueue queue_;
  std::vector<Packet> packets_;  // indexed by Event::subject
  std::vector<std::uint32_t> free_packets_;
  std::vector<std::unique_ptr<Node>> nodes_;
  std::vector<std::uint8_t> group_of_;
  // The other end of each open stream, by (member, its StreamId).
  std::map<std::pair<std::uint32_t, StreamId>, StreamEndpoint> streams_;
  ByteVector buffer_;
  std::vector<MemberEvent> events_;
  GossipTraffic traffic_;
};

}  // namespace ginnel::sim
