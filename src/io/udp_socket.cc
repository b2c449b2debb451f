// sendmmsg stops at the first failure. That message is retried segment by segment to send what it
// can and report the error, and then batching resumes. EIO disables GSO permanently.
#include "io/udp_socket.h"

#include <linux/sock_diag.h>
#include <netinet/udp.h>

#include <algorithm>
#include <cerrno>

#include "base/assert.h"
#include "io/linux/udp_control.h"
#include "io/port_owner.h"
#include "io/system_error.h"

namespace ginnel::io {
namespace {

bool set_option(const Fd& fd, int level, int option, int value) {
  return ::setsockopt(fd.get(), level, option, &value, sizeof value) == 0;
}

// The FORCE options may exceed rmem_max and wmem_max, and need CAP_NET_ADMIN.
void set_buffers(const Fd& fd, const UdpOptions& options) {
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
void set_v4_options(const Fd& fd, const UdpOptions& options) {
  const int df_mode = options.obey_path_mtu ? IP_PMTUDISC_DO : IP_PMTUDISC_PROBE;
  set_option(fd, IPPROTO_IP, IP_MTU_DISCOVER, options.fragment ? IP_PMTUDISC_DONT : df_mode);
  set_option(fd, IPPROTO_IP, IP_RECVTOS, 1);
}

void set_v6_options(const Fd& fd, const UdpOptions& options) {
  const int df_mode = options.obey_path_mtu ? IPV6_PMTUDISC_DO : IPV6_PMTUDISC_PROBE;
  set_option(fd, IPPROTO_IPV6, IPV6_MTU_DISCOVER, options.fragment ? IPV6_PMTUDISC_DONT : df_mode);
  set_option(fd, IPPROTO_IPV6, IPV6_RECVTCLASS, 1);
  set_option(fd, IPPROTO_IPV6, IPV6_RECVPKTINFO, 1);  // for IPv4 packets too, v4-mapped
}

Error udp_bind_error(int error_number, const Endpoint& local) {
  const std::string operation = "listen on udp://" + local.text();
  if (error_number == EADDRINUSE) {
    const auto owner = port_owner(Transport::kUdp, local);
    return {Errc::kPortBusy,
            operation + ": port " + std::to_string(local.port) + " is in use" +
                (owner ? " by " + owner->text() : std::string()),
            "ginnel config set node.listen PORT, or stop that program"};
  }
  if (error_number == EADDRNOTAVAIL) {
    return {Errc::kConfigValue, operation + ": address is not assigned to any local interface",
            "use a local address in node.listen, or omit the address"};
  }
  Error error = system_error(error_number, Errc::kInternal, operation);
  if (error_number == EACCES) error.hint = "ports below 1024 need root or CAP_NET_BIND_SERVICE";
  return error;
}

SendError to_send_error(int error_number) {
  switch (error_number) {
    case EMSGSIZE: return SendError::kTooBig;
    case ENETUNREACH:
    case EHOSTUNREACH:
    case EAFNOSUPPORT:
    case EADDRNOTAVAIL: return SendError::kNoRoute;
    case EPERM:
    case EACCES: return SendError::kDenied;
    default: return SendError::kOther;
  }
}

// True for the errors that the kernel returns when no interface has the source address any more,
// for example after roaming: ENETUNREACH for IPv4 and EINVAL for IPv6 (seen on Linux 6.18).
bool may_be_stale_source(int error_number) {
  return error_number == EINVAL || error_number == ENETUNREACH || error_number == EADDRNOTAVAIL;
}

bool is_queue_full(int error_number) {
  return error_number == EAGAIN || error_number == EWOULDBLOCK;
}

}  // namespace

Result<std::unique_ptr<UdpSocket>, Error> UdpSocket::open(const UdpOptions& options) {
  const bool dual_stack = options.bind.address == Address{};
  sa_family_t family = options.bind.address.is_v4() ? AF_INET : AF_INET6;
  Fd fd(::socket(family, SOCK_DGRAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0));
  if (!fd && errno == EAFNOSUPPORT && dual_stack) {  // a kernel without IPv6
    family = AF_INET;
    fd = Fd(::socket(family, SOCK_DGRAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0));
  }
  if (!fd) return Fail(system_error(errno, Errc::kInternal, "open a UDP socket"));
  std::unique_ptr<UdpSocket> socket(new UdpSocket(std::move(fd), family));
  socket->set_options(options);
  Endpoint local = options.bind;
  if (dual_stack && family == AF_INET) local.address = Address::v4(0);
  if (auto bound = socket->bind_to(local); !bound) return Fail(bound.error());
  while (socket->queues() < options.queues) {
    if (!socket->add_queue(options)) break;
  }
  return socket;
}

bool UdpSocket::add_queue(const UdpOptions& options) {
  Fd other(::socket(family_, SOCK_DGRAM | SOCK_CLOEXEC | SOCK_NONBLOCK, 0));
  if (!other) return false;
  set_option(fd_, SOL_SOCKET, SO_REUSEPORT, 1);
  set_option(other, SOL_SOCKET, SO_REUSEPORT, 1);
  std::unique_ptr<UdpSocket> added(new UdpSocket(std::move(other), family_));
  added->set_options(options);
  if (!added->bind_to(local_)) return false;
  other_queues_.push_back(std::move(added));
  return true;
}

void UdpSocket::set_options(const UdpOptions& options) {
  egress_ = options.egress;
  set_buffers(fd_, options);
  set_v4_options(fd_, options);
  if (options.broadcast) {
    set_option(fd_, SOL_SOCKET, SO_BROADCAST, 1);
    set_option(fd_, SOL_SOCKET, SO_REUSEADDR, 1);
  }
  if (family_ == AF_INET6) {
    set_v6_options(fd_, options);
    set_option(fd_, IPPROTO_IPV6, IPV6_V6ONLY, options.bind.address == Address{} ? 0 : 1);
  } else {
    set_option(fd_, IPPROTO_IP, IP_PKTINFO, 1);
  }
  gro_ = options.gro && set_option(fd_, SOL_UDP, UDP_GRO, 1);
  gso_ = set_option(fd_, SOL_UDP, UDP_SEGMENT, 0);  // probe for support (Linux 4.18)
}

Result<void, Error> UdpSocket::bind_to(const Endpoint& local) {
  SocketAddress name{};
  socklen_t size = to_socket_address(local, family_, name);
  if (::bind(fd_.get(), &name.any, size) != 0) return Fail(udp_bind_error(errno, local));
  size = sizeof name;
  if (::getsockname(fd_.get(), &name.any, &size) != 0) return Fail(udp_bind_error(errno, local));
  local_ = to_endpoint(name);
  return {};
}

std::span<const Received> UdpSocket::receive(ReceiveBatch& batch) {
  for (std::size_t i = 0; i < batch.headers_.size(); ++i) {
    batch.iovecs_[i] = {batch.slot(i).data(), batch.slot_bytes_};
    msghdr& header = batch.headers_[i].msg_hdr;
    header = {};
    header.msg_name = &batch.names_[i];
    header.msg_namelen = sizeof batch.names_[i];
    header.msg_iov = &batch.iovecs_[i];
    header.msg_iovlen = 1;
    header.msg_control = batch.controls_[i].bytes.data();
    header.msg_controllen = batch.controls_[i].bytes.size();
  }
  batch.received_.clear();
  const int count = ::recvmmsg(fd_.get(), batch.headers_.data(),
                               static_cast<unsigned>(batch.headers_.size()), 0, nullptr);
  for (std::size_t i = 0; count > 0 && i < static_cast<std::size_t>(count); ++i) {
    mmsghdr& header = batch.headers_[i];
    if ((header.msg_hdr.msg_flags & MSG_TRUNC) != 0) {
      ++truncated_;
      continue;
    }
    Received received;
    received.from = to_endpoint(batch.names_[i]);
    received.bytes = batch.slot(i).first(header.msg_len);
    read_control(header.msg_hdr, received);
    batch.received_.push_back(received);
  }
  return batch.received_;
}

// Returns false if no uplink may carry the message.
bool UdpSocket::steer(Outgoing& message) const {
  if (!egress_) return true;
  const auto egress = egress_->resolve(message.to.address, message.source);
  if (!egress) return false;
  message.source = egress->source;
  message.interface = egress->interface;
  return true;
}

bool UdpSocket::prepare(SendBatch& batch, std::size_t i) const {
  Outgoing message = batch.messages_[i];
  if (!steer(message)) return false;
  msghdr& header = batch.headers_[i].msg_hdr;
  batch.iovecs_[i] = {const_cast<std::byte*>(message.bytes.data()), message.bytes.size()};
  header = {};
  header.msg_name = &batch.names_[i];
  header.msg_namelen = to_socket_address(message.to, family_, batch.names_[i]);
  header.msg_iov = &batch.iovecs_[i];
  header.msg_iovlen = 1;
  header.msg_control = batch.controls_[i].bytes.data();
  header.msg_controllen = write_control(message, family_, true, batch.controls_[i].bytes);
  return true;
}

// Prepares the messages for one sendmmsg. Returns 0 if the first one must be sent by segment.
std::size_t UdpSocket::prepare_messages(SendBatch& batch) const {
  const bool use_gso = gso();
  std::size_t end = batch.first_;
  while (end < batch.messages_.size()) {
    const Outgoing& message = batch.messages_[end];
    const bool is_segmented =
        message.segment_size != 0 && message.bytes.size() > message.segment_size;
    if (is_segmented && (!use_gso || (end == batch.first_ && batch.offset_ > 0))) break;
    if (!prepare(batch, end)) break;
    ++end;
  }
  return end - batch.first_;
}

SendReport UdpSocket::send(SendBatch& batch) {
  batch.failures_.clear();
  const std::size_t before = batch.first_;
  bool writable = true;
  while (writable && !batch.empty()) {
    const std::size_t count = prepare_messages(batch);
    const int sent = count == 0 ? 0
                                : ::sendmmsg(fd_.get(), batch.headers_.data() + batch.first_,
                                             static_cast<unsigned>(count), 0);
    if (sent > 0) {
      batch.first_ += static_cast<std::size_t>(sent);
    } else if (sent < 0 && is_queue_full(errno)) {
      writable = false;
    } else {
      // EIO: the outgoing device has no checksum offload, which the kernel needs for segmentation.
      if (sent < 0 && errno == EIO) disable_gso();
      writable = send_by_segment(batch);
    }
  }
  SendReport report{batch.first_ - before, !writable, batch.failures_};
  if (batch.empty()) batch.clear();
  return report;
}

// Returns 0 or an errno value.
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
  return ::sendmsg(fd_.get(), &header, 0) < 0 ? errno : 0;
}

// Sends the first message from offset_, one datagram per call. Returns false if the socket would
// block.
bool UdpSocket::send_by_segment(SendBatch& batch) {
  const Outgoing& message = batch.messages_[batch.first_];
  bool reported = false;
  const auto report = [&](const Outgoing& datagram, SendError reason, int error_number) {
    if (reported) return;
    batch.failures_.push_back(
        {message.to, message.source, datagram.bytes.size(), reason, error_number});
    reported = true;
  };
  Outgoing datagram = message;
  while (batch.offset_ < message.bytes.size() || message.bytes.empty()) {
    const ConstBytes rest = message.bytes.subspan(batch.offset_);
    const std::size_t size = message.segment_size == 0 ? rest.size() : message.segment_size;
    datagram.bytes = rest.first(std::min(size, rest.size()));
    int error_number = send_one(datagram);
    if (may_be_stale_source(error_number) && !datagram.source.is_unspecified()) {
      const int first_error = error_number;
      datagram.source = {};
      error_number = send_one(datagram);
      if (error_number == 0) report(datagram, SendError::kSourceGone, first_error);
    }
    if (is_queue_full(error_number)) return false;
    if (error_number != 0) report(datagram, to_send_error(error_number), error_number);
    batch.offset_ += datagram.bytes.size();
    if (message.bytes.empty()) break;
  }
  ++batch.first_;
  batch.offset_ = 0;
  return true;
}

std::uint32_t UdpSocket::drops() const { return memory_info(SK_MEMINFO_DROPS); }
std::uint32_t UdpSocket::backlog_bytes() const { return memory_info(SK_MEMINFO_RMEM_ALLOC); }

std::uint32_t UdpSocket::memory_info(std::size_t index) const {
  std::array<std::uint32_t, SK_MEMINFO_VARS> info{};
  socklen_t size = sizeof info;
  (void)::getsockopt(fd(), SOL_SOCKET, SO_MEMINFO, info.data(), &size);
  std::uint32_t total = info[index];
  for (const auto& other : other_queues_) total += other->memory_info(index);
  return total;
}

}  // namespace ginnel::io
