// Subscriber discovery (docs/protocol.md, section 9.4).
//
//   CHANNEL_LIST    owner Id, chain blob16, channel set
//   CHANNEL_SYNC    sequence u32le
//   CHANNEL_SYNCED  sequence u32le, partial u8
//
// A channel set is either empty or: prefix lengths u64le, one or more ascending hashes u64le.
#pragma once
#include <vector>

#include "crypto/hash.h"
#include "proto/wire/control_message.h"
#include "proto/wire/fields.h"
#include "proto/wire/kcp_stream.h"

namespace ginnel::wire {

// See make_channel_set() for what happens beyond this.
inline constexpr std::size_t kChannelHashesMax = 24'576;
inline constexpr std::size_t kChannelSetBytesMax = (1 + kChannelHashesMax) * sizeof(std::uint64_t);

struct ChannelName {
  KcpStreamOpen::Kind kind{};
  std::string_view name;  // in a set, a trailing `*` makes it a prefix pattern
};

// If there are too many channels, long names are replaced with prefix patterns. The set then
// matches additional channels, but never misses one.
ByteVector make_channel_set(const std::vector<ChannelName>& channels);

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

// The views are borrowed.
struct ChannelList {
  static constexpr ControlType kControlType = ControlType::kChannelList;
  static constexpr std::size_t kBytesMax =
      kIdBytes + 2 + kCertificateBytesMax + kChannelSetBytesMax;

  Id owner;
  ConstBytes chain;  // the owner's, unparsed; empty if the owner sends it, or the set is empty
  ConstBytes set;
};
// Errors: kTooShort, kTooLong, kBadField (the Id, or a malformed or unsorted set).
Result<ChannelList, Drop> parse_channel_list(ConstBytes body);
void encode(const ChannelList& list, Writer& w);
// Unlike to_bytes(), does not allocate kBytesMax.
ByteVector encode_channel_list(const ChannelList& list);

struct ChannelSync {
  static constexpr ControlType kControlType = ControlType::kChannelSync;
  static constexpr std::size_t kBytesMax = 4;

  std::uint32_t sequence = 0;
};
Result<ChannelSync, Drop> parse_channel_sync(ConstBytes body);
void encode(const ChannelSync& sync, Writer& w);

struct ChannelSynced {
  static constexpr ControlType kControlType = ControlType::kChannelSynced;
  static constexpr std::size_t kBytesMax = 5;

  std::uint32_t sequence = 0;
  bool is_partial = false;  // another hub has subscribers that the sender lacks
};
Result<ChannelSynced, Drop> parse_channel_synced(ConstBytes body);
void encode(const ChannelSynced& synced, Writer& w);

}  // namespace ginnel::wire
