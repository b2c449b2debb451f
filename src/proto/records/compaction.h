// Plans the tombstones and summaries that an admin's machine signs. See retention.h.
#pragma once
#include "proto/records/retention.h"

namespace ginnel::records {

// A view of one machine's chain. Signing a record makes it stale.
class Compactor {
 public:
  // `head` is the record that this machine has last signed with the key `admin`, or null. Borrows
  // `authority`.
  Compactor(const Authority& authority, const Collector& collector, const Key& admin,
            const RecordPtr& head, Wall wall);

  // Each returns what to sign next, if anything. The `former` nodes and clients get tombstones, as
  // do those that have left or that this chain has revoked.
  std::vector<Tombstones> plan_tombstones(const std::vector<Lapse>& former) const;
  std::vector<Summary> plan_summary() const;

  // How many records of the chain a removal would have to list.
  std::size_t length() const { return own_.size(); }
  // Whether the key has records outside the chain.
  bool has_fork() const { return !foreign_.empty(); }

 private:
  const Authority& authority_;
  Wall wall_;
  std::uint64_t head_version_;
  std::set<Hash> chain_;
  Horizon horizon_;
  std::vector<RecordPtr> own_, foreign_;  // the retained records inside and outside the chain
};

}  // namespace ginnel::records
