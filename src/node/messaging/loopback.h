// The queues for messages and requests that a node sends to itself.
#pragma once
#include <list>
#include <map>

#include "node/messaging/channels/channels.h"

namespace ginnel::node {

class Loopback {
 public:
  explicit Loopback(MemoryBudget& budget) : budget_(budget) {}

  // Accepts the whole batch, or returns false if the channel's window or the budget is full.
  bool push(const KcpStreamKey& key, ConstBytes batch) {
    const auto it = queues_.find(key);
    if (it != queues_.end() && it->second.bytes >= kChannelWindowBytes) return false;
    const std::size_t bytes = batch.size() + wire::count_messages(batch) * kQueueEntryOverheadBytes;
    if (!budget_.try_charge_receive(bytes)) return false;
    Queue& queue = queues_[key];
    queue.bytes += bytes;
    while (const auto message = wire::pop_message(batch)) {
      queue.messages.push_back({message->id, to_vector(message->data)});
    }
    return true;
  }
  std::optional<std::uint64_t> peek(const KcpStreamKey& key) const {
    const auto it = queues_.find(key);
    return it == queues_.end() ? std::nullopt : std::optional(it->second.messages.front().id);
  }
  // Removes the first message, or the one with `id`.
  std::optional<ReceivedMessage> take(const KcpStreamKey& key,
                                      std::optional<std::uint64_t> id = {}) {
    const auto it = queues_.find(key);
    if (it == queues_.end()) return std::nullopt;
    auto& messages = it->second.messages;
    const auto found =
        id ? std::ranges::find(messages, *id, &ReceivedMessage::id) : messages.begin();
    if (found == messages.end()) return std::nullopt;
    ReceivedMessage out = std::move(*found);
    messages.erase(found);
    const std::size_t bytes =
        wire::kMessageHeaderBytes + out.data.size() + kQueueEntryOverheadBytes;
    budget_.release_receive(bytes);
    it->second.bytes -= bytes;
    if (messages.empty()) queues_.erase(it);
    if (out.id == wire::kPublishedMessageId) out.id = 0;
    return out;
  }
  std::vector<KcpStreamKey> readable() const {
    std::vector<KcpStreamKey> out;
    for (const auto& [key, queue] : queues_) out.push_back(key);
    return out;
  }

 private:
  struct Queue {
    std::list<ReceivedMessage> messages;  // never empty
    std::size_t bytes = 0;
  };
  PeerBudget budget_;
  std::map<KcpStreamKey, Queue> queues_;
};

}  // namespace ginnel::node
