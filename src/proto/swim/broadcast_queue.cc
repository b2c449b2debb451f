#include "proto/swim/broadcast_queue.h"

namespace ginnel::swim {

void BroadcastQueue::erase(std::map<Key, Entry>::iterator it) {
  if (it->second.subject != by_subject_.end()) by_subject_.erase(it->second.subject);
  messages_.erase(it);
}

void BroadcastQueue::add(std::string_view subject, ByteVector message) {
  if (const auto old = by_subject_.find(subject); old != by_subject_.end()) {
    erase(messages_.find(old->second));
  }
  if (messages_.size() == kMessagesMax) erase(std::prev(messages_.end()));
  const Key key{0, inverse(message.size()), ~++added_};
  const auto place = subject.empty() ? by_subject_.end() : by_subject_.emplace(subject, key).first;
  messages_.emplace(key, Entry{place, std::move(message)});
}

std::size_t BroadcastQueue::take(std::size_t budget_bytes, std::size_t overhead_bytes,
                                 std::vector<ByteVector>& out) {
  // Put back afterwards, so that no message is in a packet twice. Map nodes are moved, so nothing
  // is allocated.
  std::vector<std::map<Key, Entry>::node_type> taken;
  auto it = messages_.begin();
  while (it != messages_.end() && budget_bytes > overhead_bytes) {
    const std::size_t room = budget_bytes - overhead_bytes;
    if (it->second.message.size() > room) {
      // Takes the first message that fits among those sent equally often, else goes on to the next
      // group.
      it = messages_.lower_bound({it->first.transmits, inverse(room), 0});
      continue;
    }
    budget_bytes -= it->second.message.size() + overhead_bytes;
    out.push_back(it->second.message);
    taken.push_back(messages_.extract(it++));
  }
  for (auto& node : taken) {
    ++node.key().transmits;
    const Subjects::iterator subject = node.mapped().subject;
    if (subject != by_subject_.end()) subject->second = node.key();
    messages_.insert(std::move(node));
  }
  return budget_bytes;
}

void BroadcastQueue::drop_sent(std::uint32_t transmit_limit) {
  auto it = messages_.lower_bound({transmit_limit, 0, 0});
  while (it != messages_.end()) erase(it++);
}

}  // namespace ginnel::swim
