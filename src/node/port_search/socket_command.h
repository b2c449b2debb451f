// What a port search asks of the driver, which must execute the commands in order.
#pragma once
#include <variant>

#include "proto/port_search/search.h"

namespace ginnel::node {

// Turns a search socket into a punched socket: from now on it carries all kSocket datagrams to
// `flow.remote`, and whatever it receives counts as received on kSocket.
struct KeepSocket {
  port_search::Flow flow;
};
struct CloseSearchSockets {};
struct ClosePunchedSocket {
  Endpoint remote;
};

// A Datagram is sent from a search socket, which is opened on first use.
using SocketCommand =
    std::variant<port_search::Datagram, KeepSocket, CloseSearchSockets, ClosePunchedSocket>;

}  // namespace ginnel::node
