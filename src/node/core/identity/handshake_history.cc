#include "node/core/identity/handshake_history.h"

#include <algorithm>
#include <utility>

#include "base/reader.h"
#include "base/writer.h"
#include "proto/records/codec.h"

namespace ginnel::node {
namespace {

struct HandshakeRow {
  using Bytes = decltype(wireguard::Timestamp::bytes);
  Bytes last_sent{};
  std::map<crypto::SessionPublic, Bytes> max_accepted{};  // zero to forget a peer
  static auto fields(auto& x) { return std::tie(x.last_sent, x.max_accepted); }
};

// What a row of the journal costs besides its entries. Histories this small have no journal.
constexpr std::size_t kRowOverheadEntries = 16;

// The names sort by age, after that of the snapshot.
std::string journal_row_name(std::size_t index) {
  std::array<std::byte, 4> number;
  Writer(number).u32be(static_cast<std::uint32_t>(index));
  return kHandshakeRowPrefix + ('/' + to_hex(number));
}

}  // namespace

HandshakeHistory::HandshakeHistory(const Rows& rows) {
  for (const auto& [name, bytes] : rows) {
    (void)read(bytes);
    if (name != kHandshakeRowPrefix) journal_.push_back(name);
  }
}

bool HandshakeHistory::read(ConstBytes bytes) {
  const auto row = records::decode<HandshakeRow>(bytes);
  if (!row) return false;
  last_sent_ = {row->last_sent};
  for (const auto& [key, timestamp] : row->max_accepted) set(key, {timestamp});
  return true;
}

HandshakeHistory::Rows HandshakeHistory::take_unsaved() {
  HandshakeRow row{last_sent_.bytes};
  const std::set<crypto::SessionPublic> keys = std::exchange(unsaved_, {});
  if (const std::size_t cost = keys.size() + kRowOverheadEntries; cost <= journal_capacity_) {
    journal_capacity_ -= cost;
    journal_.push_back(journal_row_name(journal_.size()));
    for (const crypto::SessionPublic& key : keys) row.max_accepted[key] = max_accepted(key).bytes;
    return {{journal_.back(), records::encode(row)}};
  }
  for (const auto& [key, timestamp] : max_accepted_) row.max_accepted[key] = timestamp.bytes;
  journal_capacity_ = max_accepted_.size();
  Rows out{{kHandshakeRowPrefix, records::encode(row)}};
  for (const std::string& name : std::exchange(journal_, {})) out[name] = {};
  return out;
}

wireguard::Timestamp HandshakeHistory::max_accepted(const crypto::SessionPublic& key) const {
  const auto it = max_accepted_.find(key);
  return it == max_accepted_.end() ? wireguard::Timestamp{} : it->second;
}

void HandshakeHistory::record_sent(Instant now, const wireguard::Timestamp& timestamp) {
  if (timestamp <= last_sent_) return;
  last_sent_ = timestamp;
  mark_dirty(now);
}

void HandshakeHistory::record_accepted(Instant now, const crypto::SessionPublic& key,
                                       const wireguard::Timestamp& timestamp) {
  if (timestamp == max_accepted(key)) return;
  set(key, timestamp);
  unsaved_.insert(key);
  mark_dirty(now);
}

void HandshakeHistory::set(const crypto::SessionPublic& key,
                           const wireguard::Timestamp& timestamp) {
  if (timestamp == wireguard::Timestamp{}) return void(max_accepted_.erase(key));
  if (!max_accepted_.contains(key) && max_accepted_.size() >= kHandshakeHistoryMax) {
    max_accepted_.erase(std::ranges::min_element(max_accepted_, {},
                                                 [](const auto& entry) { return entry.second; }));
  }
  max_accepted_[key] = timestamp;
}

void HandshakeHistory::mark_dirty(Instant now) {
  if (!due_) due_ = stored_at_ ? std::max(now, *stored_at_ + kStoreInterval) : now;
}

bool HandshakeHistory::take_due(Instant now) {
  if (!due_ || *due_ > now) return false;
  stored_at_ = now;
  due_.reset();
  return true;
}

}  // namespace ginnel::node
