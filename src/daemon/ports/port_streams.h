// Connects the TCP switch to the node's streams: those that it opens to members and to the programs
// of this node, and those that arrive for ports.serve or for a server of the host. The node applies
// the access rules to them, and this class validates their addresses as the dataplane would. See
// docs/design/ports.md. Event loop thread only.
#pragma once
#include "daemon/ports/published_ports.h"
#include "daemon/tcp_switch/proxy_handshake.h"
#include "daemon/tcp_switch/stream_pipe.h"
#include "daemon/tcp_switch/tcp_switch.h"
#include "node/messaging/streams.h"
#include "proto/wire/port_stream.h"
#include "runtime/engine/engine.h"

namespace ginnel::daemon {

class PortStreams {
 public:
  // All arguments outlive this object.
  PortStreams(runtime::Engine& engine, tcp_switch::TcpSwitch& tcp_switch,
              const PublishedPorts& ports, bool is_userspace);
  PortStreams(const PortStreams&) = delete;

  // Connects `pipe` to `to`, or fails it.
  void open(const Endpoint& to, std::shared_ptr<tcp_switch::StreamPipe> pipe);
  // Likewise for a connection from `source` to a published port of this node.
  void open_published(const Address& source, const Endpoint& to,
                      std::shared_ptr<tcp_switch::StreamPipe> pipe);
  // Returns true if the event was consumed.
  bool handle(const node::Event& event);

 private:
  using State = tcp_switch::StreamPipe::State;
  struct Entry {
    std::shared_ptr<tcp_switch::StreamPipe> pipe;
    std::vector<Address> peer_addresses{};  // by which the host knows the peer
    std::size_t offered_bytes = 0;          // as early data, which stays in the pipe
    bool is_finished = false;               // closed for writing
  };

  std::vector<Address> addresses_of(const Id& peer, wire::PortChannel::Via via) const;
  bool has_lost_address(const Id& peer, const Entry& entry) const;
  void offer_early_data(std::uint64_t call);
  bool handle_opened(const node::StreamOpened& opened);
  bool handle_incoming(const node::StreamIncoming& incoming);
  void add(const node::StreamId& id, Entry entry);
  bool advance(const node::StreamId& id);
  void receive(const node::StreamId& id, State& state);
  void transmit(const node::StreamId& id, Entry& entry, State& state);

  runtime::Engine& engine_;
  tcp_switch::TcpSwitch& tcp_switch_;
  const PublishedPorts& ports_;
  const bool is_userspace_;
  node::Streams& streams_;
  std::map<std::uint64_t, Entry> opening_;  // by call
  std::map<node::StreamId, Entry> entries_;
};

}  // namespace ginnel::daemon
