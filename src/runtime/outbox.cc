#include "runtime/outbox.h"

#include "io/clock.h"
#include "node/forward/sealed_batch.h"
#include "node/sockets.h"

namespace ginnel::runtime {

SocketOutbox::SocketOutbox(io::UdpSocket& main, io::UdpSocket* probe, carrier::Bundles* tcp)
    : memory_(kMemoryBytes), main_{&main}, probe_{probe}, tcp_(tcp) {}

std::span<std::byte> SocketOutbox::slot() {
  const bool full = runs_ == kRunsMax || memory_.size() - used_ < kSlotBytes;
  if (full && !flush()) return {};
  return Bytes(memory_).subspan(used_, kSlotBytes);
}

bool SocketOutbox::joins(const Lane& lane, const Transmit& transmit) const {
  const io::Outgoing& run = run_.message;
  const std::size_t size = run.bytes.size();
  return run_.lane == &lane && transmit.segment_size == 0 && run.to == transmit.to &&
         run.source == transmit.source && run.ttl == transmit.ttl && run.ecn == transmit.ecn &&
         transmit.size <= run.segment_size && size % run.segment_size == 0 &&
         size / run.segment_size < io::kSegmentsMax &&
         size + transmit.size <= forward::kMessageBytesMax;
}

void SocketOutbox::commit(const Transmit& transmit) {
  Lane& udp = transmit.path == node::kProbeSocket ? probe_ : main_;
  if (!udp.socket) return;
  Lane& lane = transmit.path == kTcp ? by_tcp_ : udp;
  const ConstBytes datagram = ConstBytes(memory_).subspan(used_, transmit.size);
  used_ += transmit.size;
  if (joins(lane, transmit)) {
    ConstBytes& run = run_.message.bytes;
    run = {run.data(), run.size() + datagram.size()};
    return;
  }
  close_run();
  ++runs_;
  run_ = {&lane,
          {.to = transmit.to,
           .source = transmit.source,
           .bytes = datagram,
           .segment_size = transmit.segment_size == 0 ? transmit.size : transmit.segment_size,
           .ttl = transmit.ttl,
           .ecn = transmit.ecn}};
}

void SocketOutbox::close_run() {
  if (run_.lane) run_.lane->batch.add(run_.message);
  run_.lane = nullptr;
}

bool SocketOutbox::flush(Lane& lane) {
  if (!lane.socket || lane.batch.empty()) return true;
  return !lane.socket->send(lane.batch).would_block;
}

bool SocketOutbox::flush() {
  close_run();
  if (tcp_ && !by_tcp_.batch.empty()) tcp_->send(io::now(), by_tcp_.batch.pending());
  by_tcp_.batch.clear();
  const bool main_flushed = flush(main_);
  const bool probe_flushed = flush(probe_);
  if (!main_flushed || !probe_flushed) return false;
  used_ = runs_ = 0;
  return true;
}

}  // namespace ginnel::runtime
