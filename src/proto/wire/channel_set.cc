#include "proto/wire/channel_set.h"

#include <bit>
#include <set>

#include "crypto/siphash.h"

namespace ginnel::wire {
namespace {

constexpr std::size_t kSetWordBytes = sizeof(std::uint64_t);
static_assert(kChannelBytesMax == 64, "each prefix length is one bit of a word");

std::uint64_t hash_channel(const ChannelName& channel, std::string_view suffix = {}) {
  std::array<std::byte, 1 + kChannelBytesMax> buffer{};
  Writer w(buffer);
  w.u8(static_cast<std::uint8_t>(channel.kind)).put(bytes_of(channel.name));
  w.put(bytes_of(suffix));
  return crypto::siphash({}, w.written());
}

std::uint64_t hash_channel_prefix(const ChannelName& channel, std::size_t length) {
  return hash_channel({channel.kind, channel.name.substr(0, length)}, "*");
}

bool contains_channel_hash(ConstBytes hashes, std::uint64_t hash) {
  while (hashes.size() >= kSetWordBytes) {
    const std::size_t middle = hashes.size() / kSetWordBytes / 2 * kSetWordBytes;
    const std::uint64_t found = Reader(hashes.subspan(middle)).u64le();
    if (found == hash) return true;
    hashes = found < hash ? hashes.subspan(middle + kSetWordBytes) : hashes.first(middle);
  }
  return false;
}

// Names longer than `name_bytes_max` become patterns of that length, including the `*`.
ByteVector encode_channel_set(const std::vector<ChannelName>& channels,
                              std::size_t name_bytes_max) {
  std::uint64_t prefix_lengths = 0;
  std::set<std::uint64_t> hashes;
  for (const ChannelName& channel : channels) {
    if (channel.name.size() > name_bytes_max || channel.name.ends_with('*')) {
      const std::size_t length = std::min(channel.name.size(), name_bytes_max) - 1;
      prefix_lengths |= std::uint64_t{1} << length;
      hashes.insert(hash_channel_prefix(channel, length));
    } else {
      hashes.insert(hash_channel(channel));
    }
  }
  ByteVector out((1 + hashes.size()) * kSetWordBytes);
  Writer w(out);
  w.u64le(prefix_lengths);
  for (const std::uint64_t hash : hashes) w.u64le(hash);
  return out;
}

}  // namespace

ByteVector make_channel_set(const std::vector<ChannelName>& channels) {
  if (channels.empty()) return {};
  // This ends at the latest with one-byte names, of which there are 256 per kind.
  for (std::size_t name_bytes_max = kChannelBytesMax;; name_bytes_max /= 2) {
    ByteVector set = encode_channel_set(channels, name_bytes_max);
    if (set.size() <= kChannelSetBytesMax) return set;
  }
}

bool is_channel_set(ConstBytes set) {
  if (set.empty()) return true;
  if (set.size() % kSetWordBytes != 0 || set.size() > kChannelSetBytesMax) return false;
  Reader r(set.subspan(kSetWordBytes));
  std::uint64_t previous = r.u64le();
  while (r.ok() && r.remaining() > 0) {
    const std::uint64_t hash = r.u64le();
    if (hash <= std::exchange(previous, hash)) return false;
  }
  return r.ok();
}

std::uint64_t hash_of_channel(const ChannelName& channel) { return hash_channel(channel); }

std::vector<std::uint64_t> hashes_in(ConstBytes set) {
  std::vector<std::uint64_t> out;
  for (std::size_t at = kSetWordBytes; at < set.size(); at += kSetWordBytes)
    out.push_back(Reader(set.subspan(at)).u64le());
  return out;
}

std::vector<std::uint64_t> hashes_matching(const ChannelName& channel) {
  std::vector<std::uint64_t> out{hash_channel(channel)};
  for (std::size_t length = 0; length <= channel.name.size() && length < kChannelBytesMax; ++length)
    out.push_back(hash_channel_prefix(channel, length));
  return out;
}

ChannelMatcher::ChannelMatcher(const ChannelName& channel)
    : channel_(channel), hash_(hash_channel(channel)) {}

bool ChannelMatcher::matches(ConstBytes set) {
  if (set.size() < kSetWordBytes) return false;
  const ConstBytes hashes = set.subspan(kSetWordBytes);
  for (std::uint64_t lengths = Reader(set).u64le(); lengths != 0; lengths &= lengths - 1) {
    const auto length = static_cast<std::size_t>(std::countr_zero(lengths));
    if (length > channel_.name.size()) break;
    std::optional<std::uint64_t>& hash = prefix_hashes_[length];
    if (!hash) hash = hash_channel_prefix(channel_, length);
    if (contains_channel_hash(hashes, *hash)) return true;
  }
  return contains_channel_hash(hashes, hash_);
}

}  // namespace ginnel::wire
