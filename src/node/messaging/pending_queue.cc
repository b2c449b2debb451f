#include "node/messaging/pending_queue.h"

namespace ginnel::node {

void PendingQueue::push(std::uint64_t sequence, PendingMessage message) {
  if (messages_.contains(sequence)) return;
  PeerQueues& peer = peers_[message.peer_key];
  auto& channel = peer.channels[message.kcp_stream];
  if (!channel.empty()) peer.heads.erase(*channel.begin());
  channel.insert(sequence);
  peer.heads.insert(*channel.begin());
  if (message.kcp_stream.kind == KcpStreamKind::kReplies) ++peer.replies;
  if (message.deadline) deadlines_.set(sequence, *message.deadline);
  bytes_.add(message.peer_text, message.data.size());
  messages_.emplace(sequence, std::move(message));
}

std::optional<PendingMessage> PendingQueue::take(std::uint64_t sequence) {
  auto entry = messages_.extract(sequence);
  if (entry.empty()) return std::nullopt;
  PendingMessage& message = entry.mapped();
  bytes_.remove(message.peer_text, message.data.size());
  deadlines_.stop(sequence);
  PeerQueues& peer = peers_.at(message.peer_key);
  if (message.kcp_stream.kind == KcpStreamKind::kReplies) --peer.replies;
  auto& channel = peer.channels.at(message.kcp_stream);
  channel.erase(sequence);
  peer.heads.erase(sequence);
  if (channel.empty()) {
    peer.channels.erase(message.kcp_stream);
  } else {
    peer.heads.insert(*channel.begin());
  }
  if (peer.channels.empty()) peers_.erase(message.peer_key);
  return std::move(message);
}

void PendingQueue::regroup(const std::function<std::string(const std::string&)>& key_of) {
  for (const std::string& old_key : peer_keys()) {
    const std::string new_key = key_of(old_key);
    if (new_key == old_key) continue;
    for (const std::uint64_t sequence : sequences_of(old_key)) {
      PendingMessage message = *take(sequence);
      message.peer_key = new_key;
      push(sequence, std::move(message));
    }
  }
}

void PendingQueue::drain(const Dispatch& dispatch) {
  for (const std::string& peer_key : peer_keys()) {
    auto head = head_after(peer_key, 0);
    while (head && drain_channel(peer_key, *head, dispatch) != Outcome::kPeerBlocked) {
      head = head_after(peer_key, *head);
    }
  }
}

PendingQueue::Outcome PendingQueue::drain_channel(const std::string& peer_key, std::uint64_t head,
                                                  const Dispatch& dispatch) {
  const KcpStreamKey kcp_stream = messages_.at(head).kcp_stream;
  while (contains(peer_key, kcp_stream)) {
    head = *peers_.at(peer_key).channels.at(kcp_stream).begin();
    const Outcome outcome = dispatch(head, messages_.at(head));
    if (outcome != Outcome::kDone) return outcome;
    take(head);
  }
  return Outcome::kDone;
}

std::optional<std::uint64_t> PendingQueue::head_after(const std::string& peer_key,
                                                      std::uint64_t sequence) const {
  const auto peer = peers_.find(peer_key);
  if (peer == peers_.end()) return std::nullopt;
  const auto head = peer->second.heads.upper_bound(sequence);
  return head == peer->second.heads.end() ? std::nullopt : std::optional(*head);
}

std::vector<std::string> PendingQueue::peer_keys() const {
  std::vector<std::string> out;
  for (const auto& [key, peer] : peers_) out.push_back(key);
  return out;
}

bool PendingQueue::contains(std::string_view peer_key, const KcpStreamKey& kcp_stream) const {
  const auto peer = peers_.find(peer_key);
  return peer != peers_.end() && peer->second.channels.contains(kcp_stream);
}

std::vector<std::uint64_t> PendingQueue::sequences_of(std::string_view peer_key) const {
  std::vector<std::uint64_t> out;
  const auto peer = peers_.find(peer_key);
  if (peer == peers_.end()) return out;
  for (const auto& [key, channel] : peer->second.channels)
    out.insert(out.end(), channel.begin(), channel.end());
  return out;
}

std::size_t PendingQueue::replies_to(std::string_view peer_key) const {
  const auto peer = peers_.find(peer_key);
  return peer == peers_.end() ? 0 : peer->second.replies;
}

}  // namespace ginnel::node
