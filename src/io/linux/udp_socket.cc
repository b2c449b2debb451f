// sendmmsg stops at the first failure. That message is retried segment by segment to send what it
// can and report the error, and then batching resumes. EIO disables GSO permanently.
#include "io/udp_socket.h"

#include <linux/errqueue.h>
#include <linux/sock_diag.h>
#include <netinet/udp.h>

#include <algorithm>
#include <cstring>

#include "io/linux/reuse_port.h"
#include "io/linux/udp_control.h"
#include "io/sockets/native.h"

namespace ginnel::io {

struct NativeBatch {
  struct alignas(cmsghdr) Control {
    std::array<std::byte, 128> bytes;
  };
  explicit NativeBatch(std::size_t size)
      : headers(size), iovecs(size), names(size), controls(size) {}

  std::vector<mmsghdr> headers;
  std::vector<iovec> iovecs;
  std::vector<SocketAddress> names;
  std::vector<Control> controls;
};

namespace {

// With IP_RECVERR, any ICMP error also fails the socket's next call, whatever its destination. A
// send that has failed in this way must be repeated, or a forged error would drop a datagram, and
// a forged "fragmentation needed" would lower another peer's MTU.
constexpr int kAttemptsWithIcmpErrors = 4;

bool is_port_unreachable(msghdr& header) {
  for (cmsghdr* item = CMSG_FIRSTHDR(&header); item; item = CMSG_NXTHDR(&header, item)) {
    const bool is_error = (item->cmsg_level == IPPROTO_IP && item->cmsg_type == IP_RECVERR) ||
                          (item->cmsg_level == IPPROTO_IPV6 && item->cmsg_type == IPV6_RECVERR);
    if (!is_error || item->cmsg_len < CMSG_LEN(sizeof(sock_extended_err))) continue;
    sock_extended_err error{};
    std::memcpy(&error, CMSG_DATA(item), sizeof error);
    return error.ee_errno == ECONNREFUSED;
  }
  return false;
}

// The FORCE options may exceed rmem_max and wmem_max, and need CAP_NET_ADMIN.
void set_buffers(int fd, const UdpOptions& options) {
  const int bytes = options.buffer_bytes;
  const int requested =
      static_cast<int>(std::min<std::size_t>(options.receive_buffer_bytes, INT32_MAX));
  const int receive_bytes = requested > 0 ? requested : bytes;
  if (!set_option(fd, SOL_SOCKET, SO_RCVBUFFORCE, receive_bytes))
    set_option(fd, SOL_SOCKET, SO_RCVBUF, receive_bytes);
  if (!set_option(fd, SOL_SOCKET, SO_SNDBUFFORCE, bytes))
    set_option(fd, SOL_SOCKET, SO_SNDBUF, bytes);
}

// These also apply to IPv4 traffic on an AF_INET6 socket. PROBE sets DF but ignores the kernel's
// path MTU, because we do our own discovery. DO sets DF and enforces it.
void set_v4_options(int fd, const UdpOptions& options) {
  const int df_mode = options.obey_path_mtu ? IP_PMTUDISC_DO : IP_PMTUDISC_PROBE;
  set_option(fd, IPPROTO_IP, IP_MTU_DISCOVER, options.fragment ? IP_PMTUDISC_DONT : df_mode);
  set_option(fd, IPPROTO_IP, IP_RECVTOS, 1);
}

void set_v6_options(int fd, const UdpOptions& options) {
  const int df_mode = options.obey_path_mtu ? IPV6_PMTUDISC_DO : IPV6_PMTUDISC_PROBE;
  set_option(fd, IPPROTO_IPV6, IPV6_MTU_DISCOVER, options.fragment ? IPV6_PMTUDISC_DONT : df_mode);
  set_option(fd, IPPROTO_IPV6, IPV6_RECVTCLASS, 1);
  set_option(fd, IPPROTO_IPV6, IPV6_RECVPKTINFO, 1);  // for IPv4 packets too, v4-mapped
}

void prepare_header(NativeBatch& native, std::size_t i, const Outgoing& message,
                    sa_family_t family) {
  msghdr& header = native.headers[i].msg_hdr;
  native.iovecs[i] = {const_cast<std::byte*>(message.bytes.data()), message.bytes.size()};
  header = {};
  header.msg_name = &native.names[i];
  header.msg_namelen = to_socket_address(message.to, family, native.names[i]);
  header.msg_iov = &native.iovecs[i];
  header.msg_iovlen = 1;
  header.msg_control = native.controls[i].bytes.data();
  header.msg_controllen = write_control(message, family, true, native.controls[i].bytes);
}

std::uint32_t memory_info(int fd, std::size_t index) {
  std::array<std::uint32_t, SK_MEMINFO_VARS> info{};
  socklen_t size = sizeof info;
  (void)::getsockopt(fd, SOL_SOCKET, SO_MEMINFO, info.data(), &size);
  return info[index];
}

}  // namespace

NativeBatchPtr make_native_batch(std::size_t messages) {
  return {new NativeBatch(messages), [](NativeBatch* batch) { delete batch; }};
}

void UdpSocket::add_queues(const UdpOptions& options) {
  std::vector<int> descriptors{fd()};
  while (queues() < options.queues) {
    Fd other = open_socket(family_, SOCK_DGRAM);
    if (!other) break;
    set_option(fd(), SOL_SOCKET, SO_REUSEPORT, 1);
    set_option(other.get(), SOL_SOCKET, SO_REUSEPORT, 1);
    std::unique_ptr<UdpSocket> added(new UdpSocket(std::move(other), family_));
    added->set_options(options);
    if (!added->bind_to(local_)) break;
    descriptors.push_back(added->fd());
    other_queues_.push_back(std::move(added));
  }
  reserve_port_for(descriptors, family_ == AF_INET6);
}

void UdpSocket::set_options(const UdpOptions& options) {
  egress_ = options.egress;
  set_buffers(fd(), options);
  set_v4_options(fd(), options);
  if (options.broadcast) {
    set_option(fd(), SOL_SOCKET, SO_BROADCAST, 1);
    set_option(fd(), SOL_SOCKET, SO_REUSEADDR, 1);
  }
  if (family_ == AF_INET6) {
    set_v6_options(fd(), options);
    set_option(fd(), IPPROTO_IPV6, IPV6_V6ONLY, options.bind.address == Address{} ? 0 : 1);
  } else {
    set_option(fd(), IPPROTO_IP, IP_PKTINFO, 1);
  }
  has_icmp_errors_ = options.icmp_errors;
  if (has_icmp_errors_) set_option(fd(), IPPROTO_IP, IP_RECVERR, 1);
  if (has_icmp_errors_ && family_ == AF_INET6) set_option(fd(), IPPROTO_IPV6, IPV6_RECVERR, 1);
  gro_ = options.gro && set_option(fd(), SOL_UDP, UDP_GRO, 1);
  gso_ = set_option(fd(), SOL_UDP, UDP_SEGMENT, 0);  // probe for support (Linux 4.18)
}

std::span<const Received> UdpSocket::receive(ReceiveBatch& batch) {
  NativeBatch& native = *batch.native_;
  for (std::size_t i = 0; i < batch.slots_; ++i) {
    native.iovecs[i] = {batch.slot(i).data(), batch.slot_bytes_};
    msghdr& header = native.headers[i].msg_hdr;
    header = {};
    header.msg_name = &native.names[i];
    header.msg_namelen = sizeof native.names[i];
    header.msg_iov = &native.iovecs[i];
    header.msg_iovlen = 1;
    header.msg_control = native.controls[i].bytes.data();
    header.msg_controllen = native.controls[i].bytes.size();
  }
  batch.received_.clear();
  int count = -1;
  for (int attempt = 0; count < 0 && attempt < kAttemptsWithIcmpErrors; ++attempt) {
    count =
        ::recvmmsg(fd(), native.headers.data(), static_cast<unsigned>(batch.slots_), 0, nullptr);
    if (count < 0 && errno == EAGAIN) break;
  }
  for (std::size_t i = 0; count > 0 && i < static_cast<std::size_t>(count); ++i) {
    mmsghdr& header = native.headers[i];
    if ((header.msg_hdr.msg_flags & MSG_TRUNC) != 0) {
      ++truncated_;
      continue;
    }
    Received received;
    received.from = to_endpoint(native.names[i]);
    received.bytes = batch.slot(i).first(header.msg_len);
    read_control(header.msg_hdr, received);
    batch.received_.push_back(received);
  }
  return batch.received_;
}

void UdpSocket::read_errors(const PortUnreachable& report) const {
  constexpr int kErrorsPerCallMax = 64;
  for (int i = 0; i < kErrorsPerCallMax; ++i) {
    alignas(cmsghdr) std::array<std::byte, 256> control;
    std::array<std::byte, 16> quote;
    SocketAddress name{};
    iovec vector{quote.data(), quote.size()};
    msghdr header{};
    header.msg_name = &name;
    header.msg_namelen = sizeof name;
    header.msg_iov = &vector;
    header.msg_iovlen = 1;
    header.msg_control = control.data();
    header.msg_controllen = control.size();
    const ssize_t size = ::recvmsg(fd(), &header, MSG_ERRQUEUE);
    if (size < 0) return;
    if (is_port_unreachable(header))
      report(to_endpoint(name), ConstBytes(quote).first(static_cast<std::size_t>(size)));
  }
}

bool UdpSocket::send_some(SendBatch& batch) {
  const bool use_gso = gso();
  unsigned count = 0;
  for (Outgoing message : batch.pending()) {
    const bool is_segmented =
        message.segment_size != 0 && message.bytes.size() > message.segment_size;
    if (is_segmented && (!use_gso || (count == 0 && batch.offset_ > 0))) break;
    if (!steer(message)) break;
    prepare_header(*batch.native_, count++, message, family_);
  }
  const int sent = count == 0 ? 0 : ::sendmmsg(fd(), batch.native_->headers.data(), count, 0);
  if (sent > 0) {
    batch.first_ += static_cast<std::size_t>(sent);
    return true;
  }
  if (sent < 0 && errno == EAGAIN) return false;
  // IP_RECVERR also reveals a drop by the interface's queue, which is ordinary congestion.
  if (sent < 0 && errno == ENOBUFS && has_icmp_errors_) {
    ++batch.first_;
    return true;
  }
  // EIO: the outgoing device has no checksum offload, which the kernel needs for segmentation.
  if (sent < 0 && errno == EIO) disable_gso();
  return send_by_segment(batch);
}

int UdpSocket::send_one(Outgoing message) const {
  if (!steer(message)) return EHOSTUNREACH;
  alignas(cmsghdr) std::array<std::byte, 128> control;
  SocketAddress name;
  iovec vector{const_cast<std::byte*>(message.bytes.data()), message.bytes.size()};
  msghdr header{};
  header.msg_name = &name;
  header.msg_namelen = to_socket_address(message.to, family_, name);
  header.msg_iov = &vector;
  header.msg_iovlen = 1;
  header.msg_control = control.data();
  header.msg_controllen = write_control(message, family_, false, control);
  for (int attempt = 1; ::sendmsg(fd(), &header, 0) < 0; ++attempt) {
    if (!has_icmp_errors_ || errno == EAGAIN || attempt == kAttemptsWithIcmpErrors) return errno;
    if (errno == ENOBUFS) break;
  }
  return 0;
}

std::uint32_t UdpSocket::drops() const {
  std::uint32_t total = memory_info(fd(), SK_MEMINFO_DROPS);
  for (const auto& other : other_queues_) total += other->drops();
  return total;
}

}  // namespace ginnel::io
