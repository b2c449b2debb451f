// Prevents routing loops: accepted routes and exit nodes apply only to packets without this fwmark.
#pragma once
#include <cstdint>

namespace ginnel::io {

// Avoids the bits used by Kubernetes, Calico, Cilium and Tailscale.
inline constexpr std::uint32_t kUnderlayMark = 0x67;
inline constexpr std::uint32_t kUnderlayMarkMask = 0xff;

// Call before connect() or listen() on every underlay socket. Failure is ignored: without
// CAP_NET_ADMIN, or on Windows, there is no tunnel either.
void mark_as_underlay(int socket);

// Returns 0 if mark_as_underlay() has failed.
std::uint32_t mark_of(int socket);

// The range of routing table numbers for accepted routes.
inline constexpr std::uint32_t kFirstOverlayTable = 770'000'000;
inline constexpr std::uint32_t kOverlayTables = 10'000'000;
inline bool is_overlay_table(std::uint32_t table) {
  return table >= kFirstOverlayTable && table < kFirstOverlayTable + kOverlayTables;
}

}  // namespace ginnel::io
