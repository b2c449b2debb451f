// What a port search asks of the driver, which must execute the commands in order.
#pragma once
#include <variant>

#include "node/core/sockets.h"
#include "proto/port_search/search.h"

namespace ginnel::node {

// Turns a search socket into a punched socket: from now on it carries all kSocket datagrams to
// `flow.remote`, and whatever it receives counts as received on kSocket. STUN is exempt, because
// it must discover the mapping of the main socket.
struct KeepSocket {
  port_search::Flow flow;
};
struct CloseSearchSockets {};
struct ClosePunchedSocket {
  Endpoint remote;
};
// Opens kTrialSocket, as the punched socket for kTrialSocketKey.
struct OpenTrialSocket {};
// Makes it the punched socket for `remote`.
struct KeepTrialSocket {
  Endpoint remote;
};

// A Datagram is sent from a search socket, which is opened on first use.
using SocketCommand = std::variant<port_search::Datagram, KeepSocket, CloseSearchSockets,
                                   ClosePunchedSocket, OpenTrialSocket, KeepTrialSocket>;

}  // namespace ginnel::node
