// The union of several Tombstones records.
#pragma once
#include <map>
#include "proto/records/record.h"

namespace ginnel::records {

// The node or WireGuard client that `record` is about, if a tombstone can replace its kind.
std::optional<Id> replaceable_subject(const Record& record);

class TombstoneIndex {
 public:
  void add(const Record& tombstones);

  bool contains(const Id& id) const { return ids_.contains(id); }
  bool retires(std::string_view name) const { return names_.contains(name); }
  // Whether the record's signer has listed its version, and the tombstones take away as much.
  bool replaces(const Record& record) const;
  // How many versions the mark's signer has listed, up to that of the mark.
  std::uint32_t count_replaced(const Watermark& mark) const;

 private:
  std::set<Id> ids_;
  std::set<std::string, std::less<>> names_;
  std::map<Key, std::vector<std::uint64_t>> versions_;  // sorted and unique
};

}  // namespace ginnel::records
