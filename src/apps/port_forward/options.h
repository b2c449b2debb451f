// What `ginnel forward` and `ginnel serve` add to the library's port forwarding: their log, an
// allow list and a timeout that suits the path. The results refer to `node` and `log`, and call
// `node`, so they must not be used on its I/O thread.
#pragma once
#include <ostream>

#include "api/sockets/port_forwarder.h"
#include "api/sockets/port_service.h"
#include "base/peer_spec.h"

namespace ginnel::apps {

api::PortForwarder::Options forward_options(Node& node, std::ostream& log, const api::PeerPort& to,
                                            bool is_service = false);
// An empty `allow` allows all peers.
api::PortService::Options serve_options(Node& node, std::ostream& log, const Endpoint& to,
                                        std::vector<PeerSpec> allow);

}  // namespace ginnel::apps
