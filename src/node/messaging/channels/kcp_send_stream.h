// The sending end of a KCP stream.
//
// Data that does not fit in KCP's buffer is queued here; together they form the channel's send
// window. Each message is retained until fully acknowledged so that it can be reported as
// undelivered, so data inside KCP is stored twice.
#pragma once
#include <algorithm>
#include <list>
#include <optional>
#include <string>
#include <vector>

#include "node/messaging/channels/budget.h"
#include "node/messaging/channels/lazy_kcp.h"
#include "node/messaging/channels/outgoing_batch.h"
#include "proto/wire/kcp_stream.h"

namespace ginnel::node {

// A stream with more outstanding bytes is bulk. Sparse streams have priority and may exceed cwnd,
// so small messages do not wait behind large ones.
inline constexpr std::size_t kSparseBytesMax = std::size_t{64} << 10;

// Charged per message in addition to its size.
inline constexpr std::size_t kQueueEntryOverheadBytes = 96;

using KcpStreamKind = wire::KcpStreamOpen::Kind;
// Identifies a KCP stream by its purpose.
struct KcpStreamKey {
  KcpStreamKind kind = KcpStreamKind::kMessages;
  std::string channel;
  std::uint64_t stream = 0;  // byte streams only
  bool is_stream() const { return wire::KcpStreamOpen::is_stream(kind); }
  friend auto operator<=>(const KcpStreamKey&, const KcpStreamKey&) = default;
};

struct UnackedMessage {
  std::uint64_t id = 0;
  ByteVector data;
  bool sent = false;       // sent at least in part, so it may have arrived
  std::uint64_t call = 0;  // of its batch, if any; `data` is then a part of that batch
};

class KcpSendStream {
 public:
  // `preamble` is sent before any message and is not charged to the budget.
  KcpSendStream(std::uint32_t number, KcpStreamKey key, ConstBytes preamble, PeerBudget& budget);
  ~KcpSendStream() { budget_.release_send(charged_); }
  KcpSendStream(const KcpSendStream&) = delete;
  KcpSendStream& operator=(const KcpSendStream&) = delete;

  std::uint32_t number() const { return number_; }
  const KcpStreamKey& key() const { return key_; }
  LazyKcp& kcp() { return kcp_; }
  const LazyKcp& kcp() const { return kcp_; }

  // Sizes the window as a multiple of the BDP, since each loss costs another RTT.
  void set_bdp(std::size_t bdp_bytes, bool is_lossy);
  // Packet size to use while bulk. Sparse streams keep kBaseKcpPacketBytes, so an undetected MTU
  // drop does not stall them.
  void set_bulk_packet_bytes(std::size_t bytes) {
    bulk_packet_bytes_ = static_cast<std::uint16_t>(bytes);
  }
  bool is_bulk() const { return outstanding_ > kSparseBytesMax; }
  // An empty stream accepts a message of any valid size; otherwise it must fit the window.
  bool can_accept(std::size_t bytes) const;
  // Returns false if the budget is exhausted.
  bool push(ConstBytes header, ConstBytes data);
  bool push(const BatchPtr& batch);
  // Feeds queued data to KCP and releases the budget of acknowledged messages.
  void pump();

  // Unacknowledged bytes, including message headers.
  std::size_t outstanding() const { return outstanding_; }
  // Unacknowledged bytes, excluding message headers.
  std::size_t outstanding_data() const;
  // The largest message that fits the window. An empty stream accepts larger ones.
  std::size_t capacity() const;
  // No further message will be pushed.
  void close() { closed_ = true; }
  bool is_drained() const { return closed_ && outstanding_ == 0; }
  // Records a failed send. take_writable() returns true once when `bytes` would fit.
  void mark_blocked(std::size_t bytes) { blocked_ = std::min(blocked_.value_or(bytes), bytes); }
  bool take_writable();
  bool is_blocked() const { return blocked_.has_value(); }
  bool is_idle() const { return outstanding_ == 0 && !is_blocked(); }
  // Returns the unacknowledged messages in send order. The stream is unusable afterwards.
  std::vector<UnackedMessage> take_unacked();

 private:
  struct QueuedMessage {
    std::size_t header_bytes = 0;
    std::uint64_t begin = 0;  // stream offset
    ByteVector bytes;
    BatchPtr batch = {};  // replaces `bytes`
    ConstBytes view() const { return batch ? *batch->bytes : bytes; }
    std::uint64_t end() const { return begin + view().size(); }
  };
  std::size_t window() const;  // the limit of outstanding_
  std::size_t guaranteed_bytes() const;
  std::size_t budget_available() const;  // for one more message
  bool charge(std::size_t cost);
  void commit(std::size_t size);
  void feed_kcp();

  const std::uint32_t number_;
  const KcpStreamKey key_;
  PeerBudget& budget_;
  LazyKcp kcp_;
  std::list<QueuedMessage> queued_;                          // not fully acknowledged
  std::list<QueuedMessage>::iterator next_ = queued_.end();  // first not fully passed to KCP
  std::uint64_t kcp_offset_;            // bytes passed to KCP, with the preamble
  std::uint64_t write_offset_;          // >= kcp_offset_
  std::size_t outstanding_ = 0;         // as of the last pump()
  std::size_t charged_ = 0;             // budget held by queued_
  std::optional<std::size_t> blocked_;  // size of the smallest blocked message
  std::uint32_t path_window_ = 0;       // from set_bdp()
  std::uint16_t bulk_packet_bytes_ = kBaseKcpPacketBytes;
  bool closed_ = false;
};

}  // namespace ginnel::node
