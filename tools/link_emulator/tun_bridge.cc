#include "tools/link_emulator/tun_bridge.h"

#include <net/if.h>
#include <poll.h>
#include <sys/ioctl.h>
#include <sys/prctl.h>
#include <sys/socket.h>

#include <algorithm>
#include <cerrno>
#include <cstring>

#include "io/clock.h"
#include "io/system_error.h"

namespace ginnel::emulator {
namespace {

constexpr std::uint32_t kMtuBytes = 1500;
// Holds 60 ms of traffic at 1 Gbit/s. The default of 500 packets overflows after a 6 ms stall.
constexpr int kDeviceQueuePackets = 5000;
// Number of packets to read before checking for due deliveries.
constexpr int kReadBatch = 16;

Result<void, Error> enlarge_queue(const std::string& device) {
  const io::Fd socket(::socket(AF_INET, SOCK_DGRAM | SOCK_CLOEXEC, 0));
  ifreq request{};
  std::memcpy(request.ifr_name, device.data(),
              std::min(device.size(), sizeof request.ifr_name - 1));
  request.ifr_qlen = kDeviceQueuePackets;
  if (!socket || ::ioctl(socket.get(), SIOCSIFTXQLEN, &request) != 0) {
    return Fail(io::system_error(errno, Errc::kInternal, "set txqueuelen of " + device));
  }
  return {};
}

}  // namespace

Result<std::unique_ptr<io::Tun>, Error> open_tun(const io::InterfaceAddress& address,
                                                 const std::string& name) {
  auto tun = io::Tun::open({.name = name, .offloads = false});
  if (!tun) return tun;
  const auto netlink = io::Netlink::open();
  if (!netlink) return Fail(netlink.error());
  if (auto result = enlarge_queue((*tun)->name()); !result) return Fail(result.error());
  const auto result =
      (*tun)->configure(**netlink, {.mtu_bytes = kMtuBytes, .addresses = {address}});
  if (!result) return Fail(result.error());
  return tun;
}

bool TunBridge::is_later(const InFlightPacket& a, const InFlightPacket& b) {
  return a.at != b.at ? a.at > b.at : a.sequence > b.sequence;
}

bool TunBridge::run(Instant until, int interrupt_fd) {
  ::prctl(PR_SET_TIMERSLACK, 1);  // the default lets the kernel wake us 50 us late
  bool interrupted = false;
  while (!interrupted && io::now() < until) {
    deliver_due();
    const bool more_forward = read_some(0);
    const bool more_reverse = read_some(1);
    const bool more = more_forward || more_reverse;
    interrupted = wait(more ? Instant{} : until, interrupt_fd);
  }
  return interrupted;
}

// Returns true if `interrupt_fd` is readable.
bool TunBridge::wait(Instant until, int interrupt_fd) {
  if (!in_flight_.empty()) until = std::min(until, in_flight_.front().at);
  const auto left = std::max(until - io::now(), Nanoseconds{0}).count();
  const timespec time = io::to_timespec(Nanoseconds(left));
  std::array<pollfd, 3> fds{
      {{ends_[0]->fd(), POLLIN, 0}, {ends_[1]->fd(), POLLIN, 0}, {interrupt_fd, POLLIN, 0}}};
  return ::ppoll(fds.data(), fds.size(), &time, nullptr) > 0 && fds[2].revents != 0;
}

// Returns false once the device is drained.
bool TunBridge::read_some(std::size_t direction) {
  for (int i = 0; i < kReadBatch; ++i) {
    const io::TunResult got = ends_[direction]->read(buffer_);
    if (got.status != io::TunStatus::kOk) return false;
    const ConstBytes packet = ConstBytes(buffer_).first(got.size);
    enqueue(directions_[direction].submit(io::now(), got.size - io::kVnetHeaderBytes), direction,
            packet);
  }
  return true;
}

void TunBridge::enqueue(const Verdict& verdict, std::size_t direction, ConstBytes packet) {
  if (verdict.copies == 0) return;
  if (in_flight_.size() >= kInFlightMax) {
    ++faults_.dropped;
    return;
  }
  if (free_.empty()) {
    free_.push_back(packets_.size());
    packets_.emplace_back();
  }
  const std::size_t slot = free_.back();
  free_.pop_back();
  packets_[slot].assign(packet.begin(), packet.end());
  in_flight_.push_back({verdict.at, sequence_++, slot, static_cast<std::uint8_t>(direction),
                        static_cast<std::uint8_t>(verdict.copies)});
  std::ranges::push_heap(in_flight_, is_later);
}

void TunBridge::deliver_due() {
  while (!in_flight_.empty()) {
    const Nanoseconds lateness = io::now() - in_flight_.front().at;
    if (lateness < Nanoseconds{0}) return;
    std::ranges::pop_heap(in_flight_, is_later);
    const InFlightPacket packet = in_flight_.back();
    in_flight_.pop_back();
    faults_.lateness.add(lateness);
    const std::array<ConstBytes, 1> parts{packets_[packet.slot]};
    for (int i = 0; i < packet.copies; ++i) {
      const auto wrote = ends_[1U - packet.direction]->write(parts);
      if (wrote.status != io::TunStatus::kOk) ++faults_.dropped;
    }
    free_.push_back(packet.slot);
  }
}

}  // namespace ginnel::emulator
