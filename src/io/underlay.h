// Keeps the node's own packets out of its tunnel. Accepted routes and exit nodes apply only to
// packets without this firewall mark (docs/decisions/0115-routes-on-the-host.md).
#pragma once
#include <sys/socket.h>

#include <cstdint>

namespace ginnel::io {

// It has none of the bits that Kubernetes, Calico, Cilium and Tailscale test.
inline constexpr std::uint32_t kUnderlayMark = 0x67;

// Call it before connect() or listen(), for each socket that talks to hubs, proxies or peers. It
// fails without CAP_NET_ADMIN, but such a node has no tunnel either.
inline void mark_as_underlay(int socket) {
  (void)::setsockopt(socket, SOL_SOCKET, SO_MARK, &kUnderlayMark, sizeof kUnderlayMark);
}

// Each TUN device has a routing table for its accepted routes: this number plus its index.
inline constexpr std::uint32_t kFirstOverlayTable = 770'000'000;
inline bool is_overlay_table(std::uint32_t table) {
  constexpr std::uint32_t kTables = 10'000'000;
  return table >= kFirstOverlayTable && table < kFirstOverlayTable + kTables;
}

}  // namespace ginnel::io
