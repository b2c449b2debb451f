// The highly available backend of the key-value store. Rows are keys under a prefix, and sequence
// numbers are etcd's revisions. Every commit also writes the key kv::kDataEnd, which tells reads
// and watches the store's own latest revision, whatever else is in the cluster.
#pragma once
#include <nlohmann/json_fwd.hpp>

#include "daemon/etcd/transport.h"
#include "proto/kv/storage.h"

namespace ginnel::etcd {

class Storage final : public kv::Storage {
 public:
  enum class Reads : std::uint8_t { kLatest, kSnapshot };

  // If `transport` is an error, every call reports it.
  Storage(Result<std::unique_ptr<Transport>, Error> transport, std::string prefix, Reads reads)
      : transport_(std::move(transport)), prefix_(std::move(prefix)), reads_(reads) {}

  Result<View, kv::Response> read(const Query& query) override;
  Result<std::uint64_t, kv::Response> commit(const Transaction& transaction) override;
  bool is_shared() const override { return true; }
  Result<void, kv::Response> watch(std::uint64_t sequence, const Observer& observer) override;

 private:
  // etcd limits a range by count, not by size, so the count follows the size of the previous page.
  static constexpr std::size_t kRangeRowsMin = 8;
  static constexpr std::size_t kRangeRowsMax = 1024;

  Result<std::string, Error> call(const nlohmann::json& transaction);
  nlohmann::json to_json(const kv::Range& range) const;
  nlohmann::json to_json(const Query& query) const;
  std::optional<kv::Entry> parse_row(const nlohmann::json& key_value) const;
  std::optional<View> parse_view(const Query& query, const nlohmann::json& document) const;
  std::optional<kv::Entries> parse_events(const nlohmann::json& events,
                                          std::uint64_t& sequence) const;

  const Result<std::unique_ptr<Transport>, Error> transport_;
  const std::string prefix_;
  const Reads reads_;
  std::size_t range_rows_ = 128;
  // As of the latest read, or the first one of a snapshot.
  std::uint64_t sequence_ = 0;
  std::uint64_t cluster_revision_ = 0;
};

}  // namespace ginnel::etcd
