// Prevents routing loops: accepted routes and exit nodes apply only to packets without this fwmark.
#pragma once
#include <sys/socket.h>

#include <cstdint>

namespace ginnel::io {

// Avoids the bits used by Kubernetes, Calico, Cilium and Tailscale.
inline constexpr std::uint32_t kUnderlayMark = 0x67;
inline constexpr std::uint32_t kUnderlayMarkMask = 0xff;

// Call before connect() or listen() on every underlay socket. Failure is ignored: without
// CAP_NET_ADMIN there is no tunnel either.
inline void mark_as_underlay(int socket) {
  (void)::setsockopt(socket, SOL_SOCKET, SO_MARK, &kUnderlayMark, sizeof kUnderlayMark);
}

// Returns 0 if mark_as_underlay() has failed.
inline std::uint32_t mark_of(int socket) {
  std::uint32_t mark = 0;
  socklen_t size = sizeof mark;
  (void)::getsockopt(socket, SOL_SOCKET, SO_MARK, &mark, &size);
  return mark;
}

// The range of routing table numbers for accepted routes.
inline constexpr std::uint32_t kFirstOverlayTable = 770'000'000;
inline constexpr std::uint32_t kOverlayTables = 10'000'000;
inline bool is_overlay_table(std::uint32_t table) {
  return table >= kFirstOverlayTable && table < kFirstOverlayTable + kOverlayTables;
}

}  // namespace ginnel::io
