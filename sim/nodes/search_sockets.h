// The search sockets and punched sockets of a simulated node.
#pragma once
#include <map>

#include "node/paths/port_search/socket_command.h"
#include "sim/world/machine.h"

namespace ginnel::sim {

class SearchSockets {
 public:
  void execute(const node::SocketCommand& command, Machine& machine, SendBatch& batch);

  // Returns the index of the search socket that is bound to `path`, if any.
  std::optional<std::size_t> index_of(PathId path) const;
  // Translate between the node's kSocket and the punched sockets.
  PathId outbound(const Transmit& transmit, ConstBytes datagram) const;
  static PathId inbound(PathId path) { return path.value() >= kFirstPath ? kSocket : path; }

 private:
  static constexpr std::uint32_t kFirstPath = 1000;

  void send(const port_search::Datagram& datagram, Machine& machine, SendBatch& batch);

  std::map<std::size_t, PathId> searching_;
  std::map<Endpoint, PathId> punched_;
  std::uint32_t next_path_ = kFirstPath;
};

}  // namespace ginnel::sim
