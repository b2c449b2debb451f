// Connects the TCP switch to the node's streams, for ports of other members and for the published
// ports of this node. The node applies the access rules to them, and this class validates their
// addresses as the dataplane would. See docs/design/ports.md. Event loop thread only.
#pragma once
#include "daemon/tcp_switch/proxy_handshake.h"
#include "daemon/tcp_switch/stream_pipe.h"
#include "daemon/tcp_switch/tcp_switch.h"
#include "node/messaging/streams.h"
#include "runtime/engine/engine.h"

namespace ginnel::daemon {

class PortStreams {
 public:
  // Further connections use packets if they can. The limit per peer leaves streams to applications.
  static constexpr std::size_t kStreamsMax = 512;
  static constexpr std::size_t kStreamsPerPeerMax = 128;

  PortStreams(runtime::Engine& engine, const std::unique_ptr<tcp_switch::TcpSwitch>& tcp_switch,
              bool is_userspace);
  PortStreams(const PortStreams&) = delete;

  // Connects `pipe` to `to`, or fails it.
  void open(const Endpoint& to, std::shared_ptr<tcp_switch::StreamPipe> pipe);
  // Likewise for a connection from `source` to a published port of this node.
  void open_published(const Address& source, const Endpoint& to,
                      std::shared_ptr<tcp_switch::StreamPipe> pipe);
  // Returns the node that holds the address, which may be this one.
  std::optional<Id> node_at(const Address& address) const;
  // Returns true if the event was consumed.
  bool handle(const node::Event& event);

 private:
  // The connections that share a limit. The TCP switch limits the others.
  enum class Pool : std::uint8_t { kNone, kPeers, kPrograms };
  using State = tcp_switch::StreamPipe::State;
  struct Entry {
    std::shared_ptr<tcp_switch::StreamPipe> pipe;
    Id peer;
    Address own_address{}, peer_address{};  // unset for a local stream
    Pool pool = Pool::kNone;
    Id remote{};  // for the limits: the node at the other end, and the port of the server
    std::uint16_t port = 0;
    std::size_t offered_bytes = 0;  // as early data, which stays in the pipe
    bool is_finished = false;       // closed for writing
  };

  bool has_capacity(Pool pool, const Id& remote, std::uint16_t port) const;
  bool owns_addresses(const Entry& entry) const;
  void offer_early_data(std::uint64_t call);
  bool handle_opened(const node::StreamOpened& opened);
  bool handle_incoming(const node::StreamIncoming& incoming);
  void connect_for_program(const node::StreamId& id, const Id& host, std::uint16_t port);
  void add(const node::StreamId& id, Entry entry);
  bool advance(const node::StreamId& id);
  void receive(const node::StreamId& id, State& state);
  void transmit(const node::StreamId& id, Entry& entry, State& state);

  runtime::Engine& engine_;
  const std::unique_ptr<tcp_switch::TcpSwitch>& tcp_switch_;  // set after this is constructed
  const bool is_userspace_;
  node::Streams& streams_;
  std::map<std::uint64_t, Entry> opening_;  // by call
  std::map<node::StreamId, Entry> entries_;
};

}  // namespace ginnel::daemon
