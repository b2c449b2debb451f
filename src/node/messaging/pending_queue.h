// Messages that wait for name resolution, a KCP stream or window space, in one FIFO queue for each
// peer and channel. Only the head of each queue is retried, so a long backlog costs no time.
#pragma once
#include <functional>
#include <map>
#include <set>

#include "base/per_peer_quota.h"
#include "base/timers.h"
#include "node/messaging/channels/kcp_send_stream.h"

namespace ginnel::node {

// Limit on waiting bytes. Batches are exempt, because their creator limits them.
inline constexpr std::size_t kPendingBytesMax = std::size_t{64} << 20;
// Per-peer limit, so that an unresponsive peer cannot starve the others. It is large enough for a
// maximum-size message.
inline constexpr std::size_t kPendingBytesPerPeerMax = kPendingBytesMax / 4;

struct PendingMessage {
  std::string peer_text;
  KcpStreamKey kcp_stream;
  ByteVector data;
  std::optional<Instant> deadline;  // unset for acknowledged sends and replies
  std::uint64_t reply_to = 0;       // request ID if this is a reply
  BatchPtr batch = {};              // replaces `data`
  std::string peer_key = {};        // the same for all names of a known peer
};

class PendingQueue {
 public:
  enum class Outcome : std::uint8_t { kDone, kChannelBlocked, kPeerBlocked };
  using Dispatch = std::function<Outcome(std::uint64_t sequence, const PendingMessage&)>;

  // `sequence` determines the order.
  void push(std::uint64_t sequence, PendingMessage message);
  std::optional<PendingMessage> take(std::uint64_t sequence);
  // Merges the queues of names that `key_of` now maps to another key.
  void regroup(const std::function<std::string(const std::string&)>& key_of);
  // Offers each peer's channels, longest-waiting first, and removes the messages that are done.
  void drain(const Dispatch& dispatch);

  bool empty() const { return messages_.empty(); }
  bool contains(std::string_view peer_key, const KcpStreamKey& kcp_stream) const;
  const std::map<std::uint64_t, PendingMessage>& messages() const { return messages_; }
  std::vector<std::uint64_t> sequences_of(std::string_view peer_key) const;
  std::size_t replies_to(std::string_view peer_key) const;
  // By PendingMessage::peer_text.
  const PerPeerQuota<std::string>& bytes() const { return bytes_; }
  std::optional<std::uint64_t> take_expired(Instant now) { return deadlines_.take_expired(now); }
  std::optional<Instant> next_timeout() const { return deadlines_.next(); }

 private:
  struct PeerQueues {
    std::map<KcpStreamKey, std::set<std::uint64_t>> channels;  // none is empty
    std::set<std::uint64_t> heads;
    std::size_t replies = 0;
  };
  std::vector<std::string> peer_keys() const;
  std::optional<std::uint64_t> head_after(const std::string& peer_key,
                                          std::uint64_t sequence) const;
  Outcome drain_channel(const std::string& peer_key, std::uint64_t head, const Dispatch& dispatch);

  std::map<std::uint64_t, PendingMessage> messages_;
  std::map<std::string, PeerQueues, std::less<>> peers_;
  DeadlineQueue<std::uint64_t> deadlines_;
  PerPeerQuota<std::string> bytes_{
      {.total = kPendingBytesMax, .per_owner = kPendingBytesPerPeerMax}};
};

}  // namespace ginnel::node
