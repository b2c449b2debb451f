// The backend of simulated hubs.
#pragma once
#include <map>

#include "proto/kv/storage.h"

namespace ginnel::kv {

class MemoryStorage : public Storage {
 public:
  Result<View, Response> read(const Query& query) override;
  Result<std::uint64_t, Response> commit(const Transaction& transaction) override;
  std::size_t row_count() const { return rows_.size(); }

 private:
  Entry find(const std::string& key) const;

  std::map<std::string, Entry> rows_;
  std::uint64_t sequence_ = 0;
};

}  // namespace ginnel::kv
