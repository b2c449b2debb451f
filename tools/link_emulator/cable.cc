#include "tools/link_emulator/cable.h"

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
// Packets that the device keeps for us: 60 ms at 1 Gbit/s. Its own default is 500, which a
// disturbance of 6 ms fills.
constexpr int kDeviceQueuePackets = 5000;
// So many packets are read before those that are due are looked for again.
constexpr int kReadsAtOnce = 16;

Result<void, Error> enlarge_queue(const std::string& device) {
  const io::Fd socket(::socket(AF_INET, SOCK_DGRAM | SOCK_CLOEXEC, 0));
  ifreq request{};
  std::memcpy(request.ifr_name, device.data(),
              std::min(device.size(), sizeof request.ifr_name - 1));
  request.ifr_qlen = kDeviceQueuePackets;
  if (!socket || ::ioctl(socket.get(), SIOCSIFTXQLEN, &request) != 0) {
    return Fail(io::system_error(errno, Errc::kInternal, "set the queue of " + device));
  }
  return {};
}

}  // namespace

Result<std::unique_ptr<io::Tun>, Error> open_end(const io::InterfaceAddress& address) {
  auto tun = io::Tun::open({.name = "wan", .offloads = false});
  if (!tun) return tun;
  const auto netlink = io::Netlink::open();
  if (!netlink) return Fail(netlink.error());
  if (auto done = enlarge_queue((*tun)->name()); !done) return Fail(done.error());
  const auto done = (*tun)->configure(**netlink, {.mtu_bytes = kMtuBytes, .addresses = {address}});
  if (!done) return Fail(done.error());
  return tun;
}

bool Cable::is_later(const Flying& a, const Flying& b) {
  return a.at != b.at ? a.at > b.at : a.serial > b.serial;
}

bool Cable::run(Instant until, int interrupt_fd) {
  ::prctl(PR_SET_TIMERSLACK, 1);  // the default lets the kernel wake us 50 us late
  bool interrupted = false;
  while (!interrupted && io::now() < until) {
    deliver_due();
    const bool more_forth = read_some(0);
    const bool more_back = read_some(1);
    const bool more = more_forth || more_back;
    interrupted = wait(more ? Instant{} : until, interrupt_fd);
  }
  return interrupted;
}

// True: `interrupt_fd` is readable.
bool Cable::wait(Instant until, int interrupt_fd) {
  if (!flying_.empty()) until = std::min(until, flying_.front().at);
  const auto left = std::max(until - io::now(), Nanoseconds{0}).count();
  const timespec time = io::to_timespec(Nanoseconds(left));
  std::array<pollfd, 3> wanted{
      {{ends_[0]->fd(), POLLIN, 0}, {ends_[1]->fd(), POLLIN, 0}, {interrupt_fd, POLLIN, 0}}};
  return ::ppoll(wanted.data(), wanted.size(), &time, nullptr) > 0 && wanted[2].revents != 0;
}

// False: the device has no packet more.
bool Cable::read_some(std::size_t way) {
  for (int i = 0; i < kReadsAtOnce; ++i) {
    const io::TunResult got = ends_[way]->read(buffer_);
    if (got.status != io::TunStatus::kDone) return false;
    const ConstBytes packet = ConstBytes(buffer_).first(got.size);
    keep(ways_[way].offer(io::now(), got.size - io::kVnetHeaderBytes), way, packet);
  }
  return true;
}

void Cable::keep(const Fate& fate, std::size_t way, ConstBytes packet) {
  if (fate.copies == 0) return;
  if (flying_.size() >= kFlyingMax) {
    ++faults_.dropped;
    return;
  }
  if (free_.empty()) {
    free_.push_back(packets_.size());
    packets_.emplace_back();
  }
  const std::size_t place = free_.back();
  free_.pop_back();
  packets_[place].assign(packet.begin(), packet.end());
  flying_.push_back({fate.at, serial_++, place, static_cast<std::uint8_t>(way),
                     static_cast<std::uint8_t>(fate.copies)});
  std::ranges::push_heap(flying_, is_later);
}

void Cable::deliver_due() {
  while (!flying_.empty()) {
    const Nanoseconds late = io::now() - flying_.front().at;
    if (late < Nanoseconds{0}) return;
    std::ranges::pop_heap(flying_, is_later);
    const Flying packet = flying_.back();
    flying_.pop_back();
    faults_.late.add(late);
    const std::array<ConstBytes, 1> parts{packets_[packet.place]};
    for (int i = 0; i < packet.copies; ++i) {
      const auto wrote = ends_[1U - packet.way]->write(parts);
      if (wrote.status != io::TunStatus::kDone) ++faults_.dropped;
    }
    free_.push_back(packet.place);
  }
}

}  // namespace ginnel::emulator
