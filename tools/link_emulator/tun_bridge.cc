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

// Returns how many of the leading segments arrive as one batch, or are all dropped.
std::size_t count_together(std::span<const Verdict> verdicts) {
  const Verdict& first = verdicts.front();
  std::size_t count = 1;
  for (; count < verdicts.size(); ++count) {
    const Verdict& next = verdicts[count];
    const bool is_in_order = next.at >= verdicts[count - 1].at;
    const bool is_close = next.at - first.at <= TunBridge::kBatchSpanMax;
    // Duplicating a batch would also reorder its segments.
    if (next.copies != first.copies || next.copies > 1 || !is_in_order || !is_close) break;
  }
  return count;
}

}  // namespace

Result<std::unique_ptr<io::Tun>, Error> open_tun(const io::InterfaceAddress& address,
                                                 const std::string& name, bool offloads) {
  auto tun = io::Tun::open({.name = name, .offloads = offloads});
  if (!tun) return tun;
  const auto netlink = io::Netlink::open();
  if (!netlink) return Fail(netlink.error());
  if (auto result = enlarge_queue((*tun)->name()); !result) return Fail(result.error());
  const auto result =
      (*tun)->configure(**netlink, {.mtu_bytes = kMtuBytes, .addresses = {address}});
  if (!result) return Fail(result.error());
  return tun;
}

TunBridge::TunBridge(Ends ends, std::array<LinkModel, 2> directions)
    : ends_(std::move(ends)),
      directions_(std::move(directions)),
      buffer_(io::kTunBufferBytes),
      coalescer_({.tcp = true, .udp = true}) {}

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
    ++calls_[direction].reads;
    submit(direction, ConstBytes(buffer_).first(got.size));
  }
  return true;
}

void TunBridge::submit(std::size_t direction, ConstBytes read) {
  const auto batch = dataplane::TunPacket::parse(read);
  if (!batch) {
    ++faults_.dropped;
    return;
  }
  const Instant now = io::now();
  verdicts_.clear();
  for (std::size_t i = 0; i < batch->segments(); ++i) {
    verdicts_.push_back(directions_[direction].submit(now, batch->segment_bytes(i)));
  }
  for (std::size_t first = 0, count = 0; first < verdicts_.size(); first += count) {
    count = count_together(std::span(verdicts_).subspan(first));
    const Verdict& last = verdicts_[first + count - 1];
    if (last.copies == 0) continue;
    if (count == verdicts_.size()) {
      enqueue(std::span(&read, 1), count, last, direction);
    } else {
      enqueue_part(*batch, first, count, last, direction);
    }
  }
}

// Makes a smaller batch of `count` segments, by splitting them off and joining them again.
void TunBridge::enqueue_part(const dataplane::TunPacket& batch, std::size_t first,
                             std::size_t count, const Verdict& verdict, std::size_t direction) {
  const std::size_t stride = batch.segment_bytes(0);
  segments_.resize(count * stride);
  for (std::size_t i = 0; i < count; ++i) {
    const Bytes space = Bytes(segments_).subspan(i * stride, stride);
    const Bytes segment = space.first(batch.write_segment(first + i, space));
    const auto ip = dataplane::IpPacket::parse(segment);
    if (ip && !coalescer_.full()) {
      coalescer_.add(segment, *ip);
    } else {
      ++faults_.dropped;
    }
  }
  const std::size_t writes = coalescer_.finish();
  for (std::size_t i = 0; i < writes; ++i) {
    enqueue(coalescer_.parts(i), count / writes, verdict, direction);
  }
  coalescer_.clear();
}

void TunBridge::enqueue(std::span<const ConstBytes> parts, std::size_t segments,
                        const Verdict& verdict, std::size_t direction) {
  if (segments_in_flight_ + segments > kInFlightMax) {
    faults_.dropped += segments;
    return;
  }
  ByteVector bytes;
  for (const ConstBytes part : parts) bytes.insert(bytes.end(), part.begin(), part.end());
  segments_in_flight_ += segments;
  in_flight_.push_back(
      {verdict.at, sequence_++, std::move(bytes), segments, direction, verdict.copies});
  std::ranges::push_heap(in_flight_, is_later);
}

void TunBridge::deliver_due() {
  while (!in_flight_.empty()) {
    const Nanoseconds lateness = io::now() - in_flight_.front().at;
    if (lateness < Nanoseconds{0}) return;
    std::ranges::pop_heap(in_flight_, is_later);
    const InFlightPacket packet = std::move(in_flight_.back());
    in_flight_.pop_back();
    segments_in_flight_ -= packet.segments;
    faults_.lateness.add(lateness);
    const std::array<ConstBytes, 1> parts{packet.bytes};
    for (int i = 0; i < packet.copies; ++i) {
      ++calls_[packet.direction].writes;
      const auto wrote = ends_[1 - packet.direction]->write(parts);
      if (wrote.status != io::TunStatus::kOk) faults_.dropped += packet.segments;
    }
  }
}

}  // namespace ginnel::emulator
