#include "gossip/udp_datagrams.h"

namespace ginnel::gossip {
namespace {

constexpr std::size_t kReceiveSlots = 8;
// Limits batches per event loop iteration, so that timers still run during a flood.
constexpr int kBatchesPerTurn = 32;

}  // namespace

UdpDatagrams::UdpDatagrams(io::EventLoop& loop, std::unique_ptr<io::UdpSocket> socket,
                           Handlers handlers)
    : loop_(loop),
      socket_(std::move(socket)),
      handlers_(std::move(handlers)),
      memory_(std::make_unique_for_overwrite<std::byte[]>(kSlots * kSlotBytes)),
      in_(kReceiveSlots) {}

Result<void, Error> UdpDatagrams::watch() {
  return loop_.watch(socket_->fd(), {.read = true}, [this](io::Ready) { receive(); });
}

std::span<std::byte> UdpDatagrams::slot() {
  if (used_ == kSlots && !send()) return {};
  return {memory_.get() + used_ * kSlotBytes, kSlotBytes};
}

void UdpDatagrams::commit(const Transmit& transmit) {
  out_.add({.to = transmit.to,
            .source = transmit.source,
            .bytes = {memory_.get() + used_ * kSlotBytes, transmit.size}});
  ++used_;
  ++stats_.sent;
  stats_.sent_bytes += transmit.size;
}

// Returns false if the socket would block.
bool UdpDatagrams::send() {
  if (!out_.empty()) {
    const io::SendReport report = socket_->send(out_);
    stats_.failed += report.failures.size();
    if (report.would_block) return false;
  }
  used_ = 0;
  return true;
}

void UdpDatagrams::flush() {
  const bool sent = send();
  loop_.set_interest(socket_->fd(), {.read = true, .write = !sent});
}

void UdpDatagrams::receive() {
  for (int round = 0; round < kBatchesPerTurn; ++round) {
    const auto received = socket_->receive(in_);
    if (received.empty()) return;
    for (const io::Received& datagram : received) {
      ++stats_.received;
      stats_.received_bytes += datagram.bytes.size();
      handlers_.on_datagram(datagram.from, datagram.bytes);
    }
  }
}

}  // namespace ginnel::gossip
