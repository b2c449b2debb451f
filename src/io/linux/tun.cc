#include "io/linux/tun.h"

#include <fcntl.h>
#include <linux/if_tun.h>
#include <net/if.h>
#include <sys/ioctl.h>
#include <sys/socket.h>
#include <sys/uio.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <cstring>

#include "base/assert.h"
#include "base/problem_ids.h"
#include "io/as_invoker.h"
#include "io/system_error.h"

namespace ginnel::io {
namespace {

// Copied from linux/if_tun.h in Linux 6.2, because Debian 12's headers are older than its
// backported kernels.
constexpr unsigned kTunUso4 = 0x20;
constexpr unsigned kTunUso6 = 0x40;
constexpr unsigned kTcp = TUN_F_CSUM | TUN_F_TSO4 | TUN_F_TSO6;
constexpr unsigned kUdp = kTunUso4 | kTunUso6;

constexpr const char* kDevice = "/dev/net/tun";

// After link repair fills a gap or the daemon has paused, TCP sends a whole window at once. The
// default of 500 packets would drop part of it, where nothing can repair the loss.
constexpr std::uint32_t kQueuePackets = 4096;

Fd open_clone_device() {
  const AsInvoker invoker;
  return Fd(::open(kDevice, O_RDWR | O_CLOEXEC | O_NONBLOCK));
}

Error open_error(int error_number) {
  Error error = system_error(error_number, Errc::kNoTun, std::string("open ") + kDevice);
  const bool missing = error_number == ENOENT || error_number == ENODEV || error_number == ENXIO;
  if (missing) {
    error.set_remedy(hints::kProvideTunDevice);
  }
  if (error.code == Errc::kPermission) error.hint = "run as root, or make the device readable";
  return error;
}

Error attach_error(int error_number, const std::string& name) {
  const std::string display_name = name.substr(0, name.find('%'));  // strip the "%d" pattern
  Error error = system_error(error_number, Errc::kNoTun, "create TUN device " + display_name);
  if (error.code == Errc::kPermission) {
    error.hint =
        "a TUN device needs root or CAP_NET_ADMIN (systemd: AmbientCapabilities=). Messaging works "
        "without TUN (tun.enable = \"no\")";
  } else if (error_number == EBUSY) {
    error.hint = "stop the program that is using the device";
  } else if (error_number == EINVAL) {
    error.hint = "the name is invalid or in use by a non-TUN interface";
  }
  return error;
}

bool is_would_block(int error_number) {
  return error_number == EAGAIN || error_number == EWOULDBLOCK;
}

TunResult tun_error_result(int error_number) {
  if (is_would_block(error_number) || error_number == EINTR) return {TunStatus::kWouldBlock, 0};
  // drivers/net/tun.c: EBADFD once the device is no longer attached to this descriptor.
  return {error_number == EBADFD ? TunStatus::kDeviceRemoved : TunStatus::kRejected, 0};
}

}  // namespace

Result<std::unique_ptr<Tun>, Error> Tun::open(const TunOptions& options) {
  if (options.queues == 1 && !options.rejoin) return attach(options, 0);
  // Without IFF_TUN_EXCL, we could join another process's device and take some of its packets.
  auto tun = attach(options, IFF_MULTI_QUEUE | (options.rejoin ? 0 : IFF_TUN_EXCL));
  if (!tun) return tun;
  if (auto added = (*tun)->add_queues(options.queues, options.offloads); !added)
    return Fail(added.error());
  return tun;
}

Result<std::unique_ptr<Tun>, Error> Tun::adopt(Fd descriptor, std::size_t queues) {
  ifreq request{};
  if (::ioctl(descriptor.get(), TUNGETIFF, &request) != 0) return Fail(open_error(errno));
  std::unique_ptr<Tun> tun(new Tun(std::move(descriptor), request.ifr_name));
  tun->index_ = InterfaceIndex(::if_nametoindex(tun->name_.c_str()));
  tun->negotiate_offloads();
  // A command that arrives seconds late can be worse than a lost one.
  ByteVector stale(kTunBufferBytes);
  for (std::uint32_t i = 0; i < kQueuePackets && tun->read(stale).status == TunStatus::kOk;) ++i;
  if ((request.ifr_flags & IFF_MULTI_QUEUE) == 0) return tun;
  if (auto added = tun->add_queues(queues, true); !added) return Fail(added.error());
  return tun;
}

Result<void, Error> Tun::add_queues(std::size_t total, bool offloads) {
  if (!make_exclusive()) return Fail(attach_error(EBUSY, name_));
  while (queues() < total) {
    auto next = attach({.name = name_, .offloads = offloads}, IFF_MULTI_QUEUE);
    if (!next) return Fail(next.error());
    other_queues_.push_back(*std::move(next));
  }
  return {};
}

// Any user may add a queue to a device that has no owner (tun_not_capable in drivers/net/tun.c),
// and then read and inject plaintext. A device cannot be created with an owner, so check afterward
// that nobody attached in between, or used the opportunity to change the owner.
bool Tun::make_exclusive() const {
  const uid_t self = ::geteuid();
  if (::ioctl(fd(), TUNSETOWNER, static_cast<unsigned long>(self)) != 0) return false;
  const auto netlink = Netlink::open();
  if (!netlink) return false;
  const TunUsers users = (*netlink)->tun_users(index_);
  return users.owner == self && users.queues == queues();
}

bool Tun::make_persistent() const {
  return ::ioctl(fd(), TUNSETOWNER, static_cast<unsigned long>(::geteuid())) == 0 &&
         ::ioctl(fd(), TUNSETPERSIST, 1ul) == 0;
}

Result<Tun::Pair, Error> Tun::open_socket_pair() {
  int fds[2];
  if (::socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC | SOCK_NONBLOCK, 0, fds) != 0)
    return Fail(system_error(errno, Errc::kInternal, "open a socket pair"));
  return Pair(adopt_socket(Fd(fds[0])), adopt_socket(Fd(fds[1])));
}

std::unique_ptr<Tun> Tun::adopt_socket(Fd socket) {
  const int buffer_bytes = 4 << 20;  // capped by net.core.wmem_max
  (void)::setsockopt(socket.get(), SOL_SOCKET, SO_SNDBUF, &buffer_bytes, sizeof buffer_bytes);
  return std::unique_ptr<Tun>(new Tun(std::move(socket), ""));
}

Result<std::unique_ptr<Tun>, Error> Tun::attach(const TunOptions& options, int flags) {
  ifreq request{};
  const std::string& name = options.name;
  if (name.empty() || name.size() >= sizeof request.ifr_name) {
    return Fail(attach_error(EINVAL, name));
  }
  Fd fd = open_clone_device();
  if (!fd) return Fail(open_error(errno));
  std::memcpy(request.ifr_name, name.data(), name.size());
  request.ifr_flags = static_cast<short>(IFF_TUN | IFF_NO_PI | IFF_VNET_HDR | flags);
  if (::ioctl(fd.get(), TUNSETIFF, &request) != 0) return Fail(attach_error(errno, name));
  const int header_bytes = kVnetHeaderBytes;
  if (::ioctl(fd.get(), TUNSETVNETHDRSZ, &header_bytes) != 0) {
    return Fail(attach_error(errno, name));
  }
  std::unique_ptr<Tun> tun(new Tun(std::move(fd), request.ifr_name));
  tun->index_ = InterfaceIndex(::if_nametoindex(tun->name_.c_str()));
  if (options.offloads) tun->negotiate_offloads();
  return tun;
}

// TUNSETOFFLOAD fails if any flag is unsupported, so try successively smaller sets.
void Tun::negotiate_offloads() {
  const auto accepted = [&](unsigned flags) {
    return ::ioctl(fd_.get(), TUNSETOFFLOAD, static_cast<unsigned long>(flags)) == 0;
  };
  if (accepted(kTcp | kUdp)) {
    offloads_ = {.checksum = true, .tcp = true, .udp = true};
  } else if (accepted(kTcp)) {
    offloads_ = {.checksum = true, .tcp = true, .udp = false};
  } else if (accepted(TUN_F_CSUM)) {
    offloads_ = {.checksum = true, .tcp = false, .udp = false};
  }
}

Result<void, Error> Tun::configure(Netlink& netlink, const TunSetup& setup) const {
  const bool v6 = has_ipv6(name_);
  if (auto result = netlink.disable_link_local(index_); !result) return result;
  auto result = netlink.set_link(index_, {.mtu_bytes = setup.mtu_bytes});
  if (!result) return result;
  (void)netlink.set_link(index_, {.queue_packets = kQueuePackets});
  for (InterfaceAddress address : setup.addresses) {
    if (!v6 && !address.address.is_v4()) continue;
    address.index = index_;
    if (result = netlink.add_address(address); !result) return result;
  }
  // Routes can only be added when the link is up.
  if (result = netlink.set_link(index_, {.up = true}); !result) return result;
  for (Route route : setup.routes) {
    if (!v6 && !route.target.address.is_v4()) continue;
    route.index = index_;
    if (result = netlink.add_route(route); !result) return result;
  }
  raise_initial_cwnd(netlink);
  return {};
}

void Tun::raise_initial_cwnd(Netlink& netlink) const {
  auto routes = netlink.routes();
  if (!routes) return;
  std::erase_if(*routes, [](const Route& route) { return route.table != kMainTable; });
  for (Route route : *routes) {
    if (route.index != index_ || route.protocol != kKernelProtocol) continue;
    // The kernel replaces the first route to the target, which might be another device's.
    if (std::ranges::count(*routes, route.target, &Route::target) > 1) continue;
    route.initial_cwnd = kTunInitialCwnd;
    (void)netlink.add_route(route);
  }
}

TunResult Tun::read(Bytes buffer) const {
  const ssize_t bytes_read = ::read(fd_.get(), buffer.data(), buffer.size());
  if (bytes_read < 0) return tun_error_result(errno);
  return {TunStatus::kOk, static_cast<std::size_t>(bytes_read)};
}

TunResult Tun::write(std::span<const ConstBytes> parts) const {
  GINNEL_ASSERT(parts.size() <= kTunPartsMax);
  std::array<iovec, kTunPartsMax> vectors;
  for (std::size_t i = 0; i < parts.size(); ++i) {
    vectors[i] = {const_cast<std::byte*>(parts[i].data()), parts[i].size()};
  }
  const ssize_t written = ::writev(fd_.get(), vectors.data(), static_cast<int>(parts.size()));
  if (written < 0) return tun_error_result(errno);
  return {TunStatus::kOk, static_cast<std::size_t>(written)};
}

}  // namespace ginnel::io
