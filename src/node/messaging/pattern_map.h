// Maps subscribed channel names to values. As in access rules, a name that ends in `*` matches all
// channels that start with the rest of it. Byte streams and reserved channels match only exactly.
#pragma once
#include <map>

#include "node/channels/kcp_send_stream.h"
#include "node/core/reserved_channels.h"

namespace ginnel::node {

template <class Value>
class PatternMap {
 public:
  Value& operator[](const KcpStreamKey& pattern) {
    const auto [it, is_new] = entries_.try_emplace(pattern);
    if (is_new && pattern.channel.ends_with('*')) ++prefixes_;
    return it->second;
  }
  void erase(const KcpStreamKey& pattern) {
    if (entries_.erase(pattern) != 0 && pattern.channel.ends_with('*')) --prefixes_;
  }
  const std::map<KcpStreamKey, Value>& entries() const { return entries_; }

  // Visits the exact match first, and then the prefixes, from longest to shortest.
  void for_each_match(const KcpStreamKey& key, const auto& visit) const {
    if (const auto it = entries_.find(key); it != entries_.end()) visit(it->second);
    if (prefixes_ == 0 || key.is_stream() || is_reserved_channel(key.channel)) return;
    KcpStreamKey pattern = key;
    for (std::size_t length = key.channel.size() + 1; length-- > 0;) {
      pattern.channel.resize(length);
      pattern.channel += '*';
      const auto it = entries_.find(pattern);
      if (it != entries_.end() && pattern != key) visit(it->second);
    }
  }
  bool matches(const KcpStreamKey& key) const {
    bool found = false;
    for_each_match(key, [&](const Value&) { found = true; });
    return found;
  }

 private:
  std::map<KcpStreamKey, Value> entries_;
  std::size_t prefixes_ = 0;
};

}  // namespace ginnel::node
