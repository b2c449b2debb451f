#include "io/udp_socket.h"

#include <ginnel/remedy.h>

#include <algorithm>
#include <cerrno>

#include "io/sockets/native.h"
#include "io/system_error.h"

namespace ginnel::io {
namespace {

Error udp_bind_error(int error_number, const Endpoint& local) {
  const std::string operation = "listen on udp://" + local.text();
  if (error_number == EADDRINUSE) {
    const auto owner = describe_port_owner(SOCK_DGRAM, local);
    return {Errc::kPortBusy,
            operation + ": port " + std::to_string(local.port) + " is in use" +
                (owner ? " by " + *owner : std::string()),
            Remedy::kChangeListenPort};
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

}  // namespace

Result<std::unique_ptr<UdpSocket>, Error> UdpSocket::open(const UdpOptions& options) {
  const bool dual_stack = options.bind.address == Address{};
  sa_family_t family = options.bind.address.is_v4() ? AF_INET : AF_INET6;
  Fd fd = open_socket(family, SOCK_DGRAM);
  if (!fd && errno == EAFNOSUPPORT && dual_stack) {  // a kernel without IPv6
    family = AF_INET;
    fd = open_socket(family, SOCK_DGRAM);
  }
  if (!fd) return Fail(system_error(errno, Errc::kInternal, "open a UDP socket"));
  std::unique_ptr<UdpSocket> socket(new UdpSocket(std::move(fd), family));
  socket->set_options(options);
  Endpoint local = options.bind;
  if (dual_stack && family == AF_INET) local.address = Address::v4(0);
  if (auto bound = socket->bind_to(local); !bound) return Fail(bound.error());
  socket->add_queues(options);
  return socket;
}

Result<void, Error> UdpSocket::bind_to(const Endpoint& local) {
  if (!bind_socket(fd(), family_, local)) return Fail(udp_bind_error(errno, local));
  local_ = local_endpoint(fd());
  return {};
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

SendReport UdpSocket::send(SendBatch& batch) {
  batch.failures_.clear();
  const std::size_t before = batch.first_;
  bool writable = true;
  while (writable && !batch.empty()) writable = send_some(batch);
  SendReport report{batch.first_ - before, !writable, batch.failures_};
  if (batch.empty()) batch.clear();
  return report;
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
    if (error_number == EAGAIN) return false;
    if (error_number != 0) report(datagram, to_send_error(error_number), error_number);
    batch.offset_ += datagram.bytes.size();
    if (message.bytes.empty()) break;
  }
  ++batch.first_;
  batch.offset_ = 0;
  return true;
}

}  // namespace ginnel::io
