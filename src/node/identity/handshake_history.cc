#include "node/identity/handshake_history.h"

#include <algorithm>

#include "base/reader.h"
#include "base/writer.h"

namespace ginnel::node {
namespace {

constexpr std::uint8_t kVersion = 1;
constexpr std::size_t kFixedBytes = 1 + wireguard::kTimestampBytes;
constexpr std::size_t kEntryBytes = crypto::kKeyBytes + wireguard::kTimestampBytes;
// What a row of the journal costs besides its entries. Histories this small have no journal.
constexpr std::size_t kRowOverheadEntries = 16;

// The names sort by age, after that of the snapshot.
std::string journal_row_name(std::size_t index) {
  std::array<std::byte, 4> number;
  Writer(number).u32be(static_cast<std::uint32_t>(index));
  return kHandshakeRowPrefix + ('/' + to_hex(number));
}

}  // namespace

HandshakeHistory::HandshakeHistory(const StoredRecords& rows) {
  for (const auto& [name, bytes] : rows) {
    (void)read(bytes);
    if (name != kHandshakeRowPrefix) journal_.push_back(name);
  }
}

bool HandshakeHistory::read(ConstBytes row) {
  const bool is_complete =
      row.size() >= kFixedBytes && (row.size() - kFixedBytes) % kEntryBytes == 0;
  Reader r(row);
  if (!is_complete || r.u8() != kVersion) return false;
  last_sent_.bytes = r.array<wireguard::kTimestampBytes>();
  while (r.remaining() > 0) {
    const auto key = crypto::SessionPublic::from(r.take(crypto::kKeyBytes));
    set(key.value(), {r.array<wireguard::kTimestampBytes>()});
  }
  return true;
}

ByteVector HandshakeHistory::write(const std::vector<crypto::SessionPublic>& keys) const {
  ByteVector out(kFixedBytes + keys.size() * kEntryBytes);
  Writer w(out);
  w.u8(kVersion).array(last_sent_.bytes);
  for (const crypto::SessionPublic& key : keys) w.put(key.bytes()).array(max_accepted(key).bytes);
  return out;
}

StoredRecords HandshakeHistory::take_unsaved() {
  std::vector<crypto::SessionPublic> keys(unsaved_.begin(), unsaved_.end());
  unsaved_.clear();
  if (const std::size_t cost = keys.size() + kRowOverheadEntries; cost <= journal_capacity_) {
    journal_capacity_ -= cost;
    journal_.push_back(journal_row_name(journal_.size()));
    return {{journal_.back(), write(keys)}};
  }
  keys.clear();
  for (const auto& [key, timestamp] : max_accepted_) keys.push_back(key);
  journal_capacity_ = keys.size();
  StoredRecords out{{kHandshakeRowPrefix, write(keys)}};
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

bool HandshakeHistory::take_dirty() {
  const bool due = due_.has_value();
  due_.reset();
  return due;
}

}  // namespace ginnel::node
