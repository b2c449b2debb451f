// Keeps other programs of the same user from taking the datagrams of an SO_REUSEPORT group.
#pragma once
#include <linux/filter.h>
#include <sys/socket.h>

#include <cstdint>
#include <iterator>
#include <span>

namespace ginnel::io {

/// `sockets` are the group's UDP sockets, in the order in which they were bound. Best effort.
inline void reserve_port_for(std::span<const int> sockets, bool is_ipv6) {
  if (sockets.size() < 2) return;
  // A socket that joins the group later gets an index that this program never returns.
  constexpr auto kIpHeader = static_cast<std::uint32_t>(SKF_NET_OFF);
  sock_filter steer_by_source[] = {
      {BPF_LD | BPF_W | BPF_ABS, 0, 0, kIpHeader + 20},  // IPv4: ports; IPv6: end of the source
      {BPF_MISC | BPF_TAX, 0, 0, 0},
      {BPF_LD | BPF_B | BPF_ABS, 0, 0, kIpHeader},
      {BPF_JMP | BPF_JGE | BPF_K, 2, 0, 6 << 4},
      {BPF_LD | BPF_W | BPF_ABS, 0, 0, kIpHeader + 12},  // IPv4: source
      {BPF_JMP | BPF_JA, 0, 0, 1},
      {BPF_LD | BPF_W | BPF_ABS, 0, 0, kIpHeader + 40},  // IPv6: ports
      {BPF_ALU | BPF_XOR | BPF_X, 0, 0, 0},
      {BPF_ALU | BPF_MUL | BPF_K, 0, 0, 0x9e37'79b1},  // Fibonacci hashing
      {BPF_ALU | BPF_RSH | BPF_K, 0, 0, 24},
      {BPF_ALU | BPF_MOD | BPF_K, 0, 0, static_cast<std::uint32_t>(sockets.size())},
      {BPF_RET | BPF_A, 0, 0, 0}};
  const sock_fprog program{std::size(steer_by_source), steer_by_source};
  ::setsockopt(sockets.front(), SOL_SOCKET, SO_ATTACH_REUSEPORT_CBPF, &program, sizeof program);

  // A socket with another family or address would take precedence over the group. A member without
  // the option makes its bind() fail. It must not be the member that lookups find first.
  const int off = 0;
  ::setsockopt(is_ipv6 ? sockets.back() : sockets.front(), SOL_SOCKET, SO_REUSEPORT, &off,
               sizeof off);
}

}  // namespace ginnel::io
