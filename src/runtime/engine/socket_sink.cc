#include "runtime/engine/socket_sink.h"

#include "dataplane/sealed_batch.h"
#include "io/clock.h"
#include "node/core/sockets.h"
#include "proto/stun/wire.h"

namespace ginnel::runtime {
namespace {

// Returns the key under which a punched socket may replace the main one.
std::optional<Endpoint> punched_key_of(const Transmit& transmit, ConstBytes datagram) {
  if (transmit.path == node::kTrialSocket) return node::kTrialSocketKey;
  if (transmit.path != kSocket || stun::is_stun(datagram, stun::Accept::kWithCookie))
    return std::nullopt;
  return transmit.to;
}

}  // namespace

SocketSink::SocketSink(io::UdpSocket& main, io::UdpSocket* probe,
                       tcp_transport::TcpConnectionPool* tcp, const io::PunchedSockets* punched)
    : memory_(kMemoryBytes), main_{&main}, probe_{probe}, tcp_(tcp), punched_(punched) {}

std::span<std::byte> SocketSink::slot() {
  const bool full = group_count_ == kGroupsMax || memory_.size() - used_ < kSlotBytes;
  if (full && !flush()) return {};
  return Bytes(memory_).subspan(used_, kSlotBytes);
}

bool SocketSink::can_append(const SocketQueue& queue, const Transmit& transmit) const {
  const io::Outgoing& group = group_.message;
  const std::size_t size = group.bytes.size();
  return group_.queue == &queue && transmit.segment_size == 0 && group.to == transmit.to &&
         group.source == transmit.source && group.ttl == transmit.ttl &&
         group.ecn == transmit.ecn && transmit.size <= group.segment_size &&
         size % group.segment_size == 0 && size / group.segment_size < io::kSegmentsMax &&
         size + transmit.size <= dataplane::kMessageBytesMax;
}

void SocketSink::commit(const Transmit& transmit) {
  SocketQueue& udp = transmit.path == node::kProbeSocket ? probe_ : main_;
  if (!udp.socket) return;
  SocketQueue& queue = transmit.path == kTcp ? tcp_queue_ : udp;
  const ConstBytes datagram = ConstBytes(memory_).subspan(used_, transmit.size);
  used_ += transmit.size;
  const auto punched_key = punched_key_of(transmit, datagram);
  if (can_append(queue, transmit) && punched_key == group_.punched_key) {
    ConstBytes& group = group_.message.bytes;
    group = {group.data(), group.size() + datagram.size()};
    return;
  }
  close_group();
  ++group_count_;
  group_ = {&queue,
            {.to = transmit.to,
             .source = transmit.source,
             .bytes = datagram,
             .segment_size = transmit.segment_size == 0 ? transmit.size : transmit.segment_size,
             .ttl = transmit.ttl,
             .ecn = transmit.ecn},
            punched_key};
}

void SocketSink::close_group() {
  const bool may_be_punched = punched_ && group_.queue && group_.punched_key;
  if (const auto socket = may_be_punched ? punched_->find(*group_.punched_key) : nullptr) {
    punched_batch_.add(group_.message);
    socket->send(punched_batch_);
    dropped_ += punched_batch_.pending().size();
    punched_batch_.clear();  // one peer's full socket must not hold up the others
  } else if (group_.queue && group_.punched_key != node::kTrialSocketKey) {
    group_.queue->batch.add(group_.message);
  }
  group_.queue = nullptr;
}

bool SocketSink::flush(SocketQueue& queue) {
  if (!queue.socket || queue.batch.empty()) return true;
  return !queue.socket->send(queue.batch).would_block;
}

bool SocketSink::flush() {
  close_group();
  if (tcp_ && !tcp_queue_.batch.empty()) tcp_->send(io::now(), tcp_queue_.batch.pending());
  tcp_queue_.batch.clear();
  const bool main_flushed = flush(main_);
  const bool probe_flushed = flush(probe_);
  if (!main_flushed || !probe_flushed) return false;
  used_ = group_count_ = 0;
  return true;
}

}  // namespace ginnel::runtime
