// A TUN device with segmentation offloads: one call moves a GSO packet of up to 64 KiB, for about
// six times the throughput.
//
// Each queue has a single reader; any thread may write. Neither allocates. The device is removed
// when its last queue closes, unless it is persistent.
#pragma once
#include <ginnel/error.h>

#include <memory>
#include <span>
#include <vector>

#include "io/fd.h"
#include "io/linux/netlink.h"

namespace ginnel::io {

// Each packet is prefixed by a struct virtio_net_hdr in host byte order (linux/virtio_net.h).
inline constexpr std::size_t kVnetHeaderBytes = 10;
inline constexpr std::size_t kTunPacketBytesMax = 65535;
// Buffer size required by read().
inline constexpr std::size_t kTunBufferBytes = kVnetHeaderBytes + kTunPacketBytesMax;
// Enough iovecs for 64 segments, and well below UIO_MAXIOV.
inline constexpr std::size_t kTunPartsMax = 160;

struct TunOptions {
  std::string name = "ginnel%d";  // the kernel substitutes a free number for %d
  std::size_t queues = 1;
  // If false, all packets are checksummed and within the MTU.
  bool offloads = true;
  // Attaches to a persistent multi-queue device, which must have no other user.
  bool rejoin = false;
};
// The offloads in effect. VIRTIO_NET_HDR_F_NEEDS_CSUM occurs only with `checksum`.
struct TunOffloads {
  bool checksum = false;
  bool tcp = false;  // TSO, both families
  bool udp = false;  // USO, both families (Linux 6.2)
};

enum class TunStatus : std::uint8_t {
  kOk,
  kWouldBlock,
  kRejected,  // dropped: malformed, or the device is down
  kDeviceRemoved,
};
struct TunResult {
  TunStatus status = TunStatus::kWouldBlock;
  std::size_t size = 0;  // bytes, header included
};

// TCP's initial window on routes through the device, in segments. It equals the tunnel's own, and
// saves almost two round trips over Linux's 10.
inline constexpr std::uint32_t kTunInitialCwnd = 32;

struct TunSetup {
  std::uint32_t mtu_bytes = 1392;
  std::vector<InterfaceAddress> addresses{};  // `index` is ignored
  std::vector<Route> routes{};                // `index` is ignored
};

class Tun {
 public:
  // Errors: kPermission, kNoTun (no /dev/net/tun, or the name is invalid or in use).
  static Result<std::unique_ptr<Tun>, Error> open(const TunOptions& options);
  // Takes over a device from a descriptor that has outlived the process that opened it, and
  // discards the packets that wait there. Errors: as open().
  static Result<std::unique_ptr<Tun>, Error> adopt(Fd descriptor, std::size_t queues);
  // A substitute that needs no privileges: each end reads the packets written to the other.
  // Supports only read(), write() and fd(), while both ends are open. Errors: kInternal.
  using Pair = std::pair<std::unique_ptr<Tun>, std::unique_ptr<Tun>>;
  static Result<Pair, Error> open_socket_pair();
  // Takes an end of such a pair that this process has inherited.
  static std::unique_ptr<Tun> adopt_socket(Fd socket);
  Tun(const Tun&) = delete;

  // Queue 0 is this object. The kernel assigns a flow to the queue that last wrote one of its
  // packets, or else by hash, so every queue needs a reader.
  std::size_t queues() const { return 1 + other_queues_.size(); }
  const Tun& queue(std::size_t i) const { return i == 0 ? *this : *other_queues_[i - 1]; }
  // Closes a multi-queue device to other users, as open() does. Returns false on failure, or if the
  // device has queues besides ours.
  [[nodiscard]] bool make_exclusive() const;
  // Makes the device outlive its queues, closed to other users. Returns false on failure.
  [[nodiscard]] bool make_persistent() const;

  // Sets the MTU, addresses and routes and brings the link up. Skips IPv6 if it is disabled. Does
  // not roll back on failure.
  Result<void, Error> configure(Netlink& netlink, const TunSetup& setup) const;
  // Applies kTunInitialCwnd to the routes that the kernel has added for the device's addresses.
  // Best effort; configure() calls it.
  void raise_initial_cwnd(Netlink& netlink) const;

  // Reads one header and packet into a buffer of kTunBufferBytes. Never blocks.
  TunResult read(Bytes buffer) const;
  // Gathers up to kTunPartsMax parts, starting with the header, into one packet.
  TunResult write(std::span<const ConstBytes> parts) const;

  int fd() const { return fd_.get(); }
  const Fd& descriptor() const { return fd_; }
  const std::string& name() const { return name_; }
  InterfaceIndex index() const { return index_; }
  const TunOffloads& offloads() const { return offloads_; }

 private:
  Tun(Fd fd, std::string name) : fd_(std::move(fd)), name_(std::move(name)) {}
  static Result<std::unique_ptr<Tun>, Error> attach(const TunOptions& options, int flags);
  Result<void, Error> add_queues(std::size_t total, bool offloads);
  void negotiate_offloads();

  Fd fd_;
  std::string name_;
  InterfaceIndex index_;
  TunOffloads offloads_;
  std::vector<std::unique_ptr<Tun>> other_queues_;
};

}  // namespace ginnel::io
