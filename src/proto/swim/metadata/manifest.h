// Lists the versions of a store's shared entries, without their keys or values. A replica that
// persists it can take its entries back from untrusted members after a restart, without also
// accepting those that were deleted long ago. Not thread-safe.
#pragma once
#include "proto/swim/metadata/store.h"

namespace ginnel::swim::metadata {

class Manifest {
 public:
  // Format: {key_hash u64le, time u64le}*. parse() ignores an incomplete pair.
  static Manifest parse(ConstBytes stored);
  ByteVector write() const;

  // Returns true if anything changed. Must be called more often than tombstones expire. Keys that
  // `store` has yet to recover stay listed, unless the list would exceed kEntriesMax.
  bool update(const Store& store);
  bool contains(const Key& key, std::uint64_t time) const;

 private:
  std::map<std::uint64_t, std::uint64_t> times_;  // by the key's hash
};

}  // namespace ginnel::swim::metadata
