// The reply to a request on node::kEndpointsChannel: lines of "public ADDR:PORT" or "lan
// ADDR:PORT".
#pragma once
#include <ginnel/types.h>

#include "base/bytes.h"

namespace ginnel::node {
class LocalEndpoints;
}

namespace ginnel::broker {

std::string describe_endpoints(const node::LocalEndpoints& local);
// Skips unknown and malformed lines.
PeerEndpoints parse_endpoints(ConstBytes reply);

}  // namespace ginnel::broker
