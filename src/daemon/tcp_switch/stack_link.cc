#include "daemon/tcp_switch/stack_link.h"

#include <sys/uio.h>
#include <unistd.h>

#include <cerrno>

namespace ginnel::tcp_switch {
namespace {

// After this many, other descriptors get their turn.
constexpr int kMessagesPerTurn = 64;
// Room in the backlog for control messages, and for the connections that are about to be refused.
constexpr std::size_t kSpareWindows = 512;

// Callers act on the reason, so only those that a TcpStack reports are passed on.
int reset_reason(std::uint64_t value) {
  for (const int reason : {EACCES, EADDRNOTAVAIL, ECONNREFUSED, ECONNRESET, EHOSTUNREACH,
                           ENETUNREACH, ENOBUFS, ENOMEM, ETIMEDOUT}) {
    if (value == static_cast<std::uint64_t>(reason)) return reason;
  }
  return ECONNABORTED;
}

}  // namespace

void StackLink::attach(io::Fd socket) {
  socket_ = std::move(socket);
  buffer_.resize(sizeof(LinkMessage) + kWindowBytes);
  send_backlog();
}

void StackLink::reset() {
  for (const auto& [id, connection] : std::exchange(connections_, {})) {
    connection->fail(ECONNABORTED);
    connection->wake();
  }
  *this = StackLink();
}

std::unique_ptr<LinkConnection> StackLink::open(std::uint64_t id) {
  if (connections_.contains(id)) return nullptr;
  auto out = std::make_unique<LinkConnection>(*this, id);
  connections_[id] = out.get();
  return out;
}

void StackLink::send(const LinkMessage& message, ConstBytes payload) {
  const ConstBytes header = std::as_bytes(std::span(&message, 1));
  if (backlog_.empty() && try_send(header, payload)) return;
  ByteVector& queued = backlog_.emplace_back(header.size() + payload.size());
  dataplane::copy_bytes(header, queued);
  dataplane::copy_bytes(payload, Bytes(queued).subspan(header.size()));
  backlog_bytes_ += queued.size();
  const std::size_t windows = limit_ + kSpareWindows;
  if (backlog_bytes_ > windows * kWindowBytes) has_failed_ = true;
}

// A closed socket is detected by reading, so that the last messages from it are not lost.
bool StackLink::try_send(ConstBytes head, ConstBytes tail) {
  const iovec parts[] = {{const_cast<std::byte*>(head.data()), head.size()},
                         {const_cast<std::byte*>(tail.data()), tail.size()}};
  return socket_ && ::writev(fd(), parts, 2) > 0;
}

void StackLink::send_backlog() {
  while (has_backlog() && try_send(backlog_.front(), {})) {
    backlog_bytes_ -= backlog_.front().size();
    backlog_.pop_front();
  }
}

void StackLink::handle_ready(const Handler& handler) {
  send_backlog();
  for (int i = 0; i < kMessagesPerTurn && !has_failed_; ++i) {
    const ssize_t size = ::read(fd(), buffer_.data(), buffer_.size());
    if (size < 0) return;  // even ECONNRESET is followed by the remaining messages and end of file
    if (!dispatch(ConstBytes(buffer_).first(size), handler)) has_failed_ = true;
  }
}

bool StackLink::dispatch(ConstBytes bytes, const Handler& handler) {
  LinkMessage message;
  if (bytes.size() < sizeof message) return false;
  std::memcpy(&message, bytes.data(), sizeof message);
  const ConstBytes payload = bytes.subspan(sizeof message);
  if (message.type > LinkMessage::Type::kReset) return handler(message, payload);
  const auto found = connections_.find(message.id);
  if (found == connections_.end()) return true;  // this end has closed it in the meantime
  return found->second->handle_message(message, payload);
}

LinkConnection::~LinkConnection() {
  if (error_ != 0) return;
  const bool is_complete = has_sent_fin_ && received_.has_ended() && received_.is_empty();
  if (!is_complete) send(LinkMessage::Type::kReset, ECONNRESET);
  link_.connections_.erase(id_);
}

void LinkConnection::confirm() {
  is_connecting_ = false;
  send(LinkMessage::Type::kConnected);
}

void LinkConnection::abort(int reason) {
  send(LinkMessage::Type::kReset, reason);
  fail(reason);
}

Connection::IoResult LinkConnection::read(Bytes out) {
  const IoResult result = received_.read(out);
  unreported_bytes_ += result.size;
  if (unreported_bytes_ >= StackLink::kWindowBytes / 4)
    send(LinkMessage::Type::kWindowUpdate, std::exchange(unreported_bytes_, 0));
  return result;
}

Connection::IoResult LinkConnection::write(ConstBytes bytes) {
  if (error_ != 0) return {Status::kFailed};
  const std::size_t size = std::min(bytes.size(), send_window_);
  if (size == 0) return {Status::kWouldBlock};
  send_window_ -= size;
  send(LinkMessage::Type::kData, 0, bytes.first(size));
  return {Status::kOk, size};
}

void LinkConnection::shutdown_write() {
  has_sent_fin_ = true;
  send(LinkMessage::Type::kFin);
}

bool LinkConnection::handle_message(const LinkMessage& message, ConstBytes payload) {
  using enum LinkMessage::Type;
  switch (message.type) {
    case kConnected: is_connecting_ = false; break;
    case kData:
      if (received_.size() + payload.size() > StackLink::kWindowBytes) return false;
      received_.push(payload);
      break;
    case kWindowUpdate:
      if (message.value > StackLink::kWindowBytes - send_window_) return false;
      send_window_ += static_cast<std::size_t>(message.value);
      break;
    case kFin: received_.end = Status::kEof; break;
    case kReset:
      if (message.value == 0) return false;
      fail(reset_reason(message.value));
      break;
    default: return false;
  }
  wake();
  return true;
}

// After a failure, the id may belong to a connection of the next process.
void LinkConnection::send(LinkMessage::Type type, std::uint64_t value, ConstBytes payload) {
  if (error_ == 0) link_.send({.type = type, .id = id_, .value = value}, payload);
}

void LinkConnection::fail(int reason) {
  link_.connections_.erase(id_);
  error_ = reason;
  is_connecting_ = false;
  if (!received_.has_ended()) received_.end = Status::kFailed;
}

}  // namespace ginnel::tcp_switch
