// Shares the process's descriptors among its connections, and keeps a quarter for its other work.
// The limit is read each time and never changed, since it belongs to the application.
#pragma once
#include <ginnel/error.h>

#include "base/fair_share.h"
#include "io/linux/descriptor_limit.h"

namespace ginnel::api {

// Whether one more connection may be made. `with_peer` of the port's `on_port` connections are with
// the same peer. `promised` connections are yet to get their descriptors.
inline bool has_descriptor_share(std::size_t with_peer, std::size_t on_port,
                                 std::size_t promised = 0) {
  constexpr std::size_t kPerConnection = 2;  // the node's end, and the application's
  const ShareUsage usage{.of_peer_on_port = with_peer, .of_peer = with_peer, .of_port = on_port};
  return io::spare_descriptors() > kPerConnection * (left_for_others(usage) + promised);
}

inline Error descriptor_limit_error(std::size_t connections) {
  return {Errc::kLimit,
          "this process has reached its connection limit: " + std::to_string(connections) +
              " connections have used their share of its file descriptors",
          "raise the limit on open files (RLIMIT_NOFILE)"};
}

}  // namespace ginnel::api
