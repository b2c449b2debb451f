// Carries the gateway's connections between members over Ginnel streams. The node applies the
// access rules to them, and this class validates their addresses as the dataplane would. See
// docs/design/userspace.md. Event loop thread only.
#pragma once
#include "daemon/gateway/stream_pipe.h"
#include "node/messaging/streams.h"

namespace ginnel::daemon {

class Daemon;

class ProxyStreams {
 public:
  // Further connections use packets. The limit per peer leaves half of its streams to applications.
  static constexpr std::size_t kStreamsMax = 512;
  static constexpr std::size_t kStreamsPerPeerMax = 128;

  explicit ProxyStreams(Daemon& daemon);
  ProxyStreams(const ProxyStreams&) = delete;

  // Connects `pipe` to `to`, or fails it.
  void open(const Endpoint& to, std::shared_ptr<gateway::StreamPipe> pipe);
  // Returns true if the event was consumed.
  bool handle(const node::Event& event);

 private:
  using State = gateway::StreamPipe::State;
  struct Entry {
    std::shared_ptr<gateway::StreamPipe> pipe;
    Id peer;
    Address own_address, peer_address;
    bool is_finished = false;  // closed for writing
  };

  bool owns_addresses(const Entry& entry) const;
  bool handle_opened(const node::StreamOpened& opened);
  bool handle_incoming(const node::StreamIncoming& incoming);
  void add(const node::StreamId& id, Entry entry);
  bool advance(const node::StreamId& id);
  void receive(const node::StreamId& id, State& state);
  void transmit(const node::StreamId& id, Entry& entry, State& state);

  Daemon& daemon_;
  node::Streams& streams_;
  std::map<std::uint64_t, Entry> opening_;  // by call
  std::map<node::StreamId, Entry> entries_;
  PerPeerQuota<Id> quota_{{.total = kStreamsMax, .per_owner = kStreamsPerPeerMax}};
};

}  // namespace ginnel::daemon
