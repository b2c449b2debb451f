#include "node/routing/wg_clients/hub_moves.h"

#include "proto/records/codec.h"

namespace ginnel::node {

void HubMoves::load(ConstBytes stored) {
  entries_ = records::decode<decltype(entries_)>(stored).value_or(decltype(entries_)());
  saved_ = records::encode(entries_);
}

void HubMoves::observe(std::vector<records::RecordPtr> list) {
  std::erase_if(list,
                [](const auto& record) { return !record->template get_if<records::HubInfo>(); });
  std::ranges::sort(list, {}, &records::Record::version);
  std::erase_if(entries_, [&](const auto& entry) {
    return std::ranges::count(list, entry.first, &records::Record::signer) == 0;
  });
  for (const records::RecordPtr& record : list) {
    const auto& info = record->as<records::HubInfo>();
    Entry& entry = entries_.try_emplace(record->signer, Entry{"", info.session}).first->second;
    // A restore can leave several versions of a record.
    if (record->version < std::max(entry.endpoint_since, entry.key_since)) continue;
    if (std::exchange(entry.key, info.session) != info.session) entry.key_since = record->version;
    if (info.hosts.empty() || std::ranges::count(info.hosts, entry.endpoint) > 0) continue;
    if (!entry.endpoint.empty()) entry.endpoint_since = record->version;
    entry.endpoint = info.hosts.front();
  }
}

std::optional<ByteVector> HubMoves::take_unsaved() {
  ByteVector row = records::encode(entries_);
  if (row == saved_) return std::nullopt;
  return saved_ = std::move(row);
}

const HubMoves::Entry* HubMoves::find(const records::Key& identity) const {
  const auto found = entries_.find(identity);
  return found == entries_.end() ? nullptr : &found->second;
}

}  // namespace ginnel::node
