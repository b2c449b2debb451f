// The channels on which a node listens (docs/protocol.md, section 9.4). A set is either empty or:
// prefix lengths u64le, one or more ascending hashes u64le.
#pragma once
#include <vector>

#include "proto/wire/fields.h"
#include "proto/wire/kcp_stream.h"

namespace ginnel::wire {

// See make_channel_set() for what happens beyond this.
inline constexpr std::size_t kChannelHashesMax = 24'576;
inline constexpr std::size_t kChannelSetBytesMax = (1 + kChannelHashesMax) * sizeof(std::uint64_t);

// A channel of messages is also listed with this kind if it has a consumer, not only observers.
inline constexpr KcpStreamOpen::Kind kConsumedKind{0x80};

struct ChannelName {
  KcpStreamOpen::Kind kind{};
  std::string_view name;  // in a set, a trailing `*` makes it a prefix pattern
};

// If there are too many channels, long names are replaced with prefix patterns. The set then
// matches additional channels, but never misses one.
ByteVector make_channel_set(const std::vector<ChannelName>& channels);
bool is_channel_set(ConstBytes set);
std::uint64_t hash_of_channel(const ChannelName& channel);
std::vector<std::uint64_t> hashes_in(ConstBytes set);
// The hashes of which a set that matches `channel` contains at least one. The name's own is first.
std::vector<std::uint64_t> hashes_matching(const ChannelName& channel);

// Looks up one channel in many sets, hashing each of its prefixes at most once. Borrows the name.
class ChannelMatcher {
 public:
  explicit ChannelMatcher(const ChannelName& channel);
  bool matches(ConstBytes set);

 private:
  ChannelName channel_;
  std::uint64_t hash_;
  std::array<std::optional<std::uint64_t>, kChannelBytesMax> prefix_hashes_;  // by length
};

}  // namespace ginnel::wire
