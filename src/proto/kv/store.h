// Executes operations on a Storage, with optimistic concurrency: read, decide, and commit if what
// was read is unchanged. Several instances can therefore share one etcd cluster. The rows are:
//
//   a                   the Head
//   f GROUP KEY-HASH    the fencing token of a deleted key
//   g GROUP             FenceFloors: a summary of the group's expired `f` rows
//   k KEY               fencing token and value
//   r SINCE ID-HASH     a completion record: the result of a write, for its duplicates
#pragma once
#include "proto/kv/storage.h"

namespace ginnel::kv {

// How many revisions completion records and `f` rows are kept for.
inline constexpr std::uint64_t kRetention = 100'000;

// The writes in (after, changes.revision], or the reason why they are unknown.
struct Feed {
  Revision after = 0;
  Response changes;
};

class Store {
 public:
  struct Batch {
    std::vector<Response> responses;
    std::optional<Feed> feed;  // unless the storage is shared
  };

  // `storage` must outlive the store.
  Store(Storage& storage, std::uint32_t generation, std::uint64_t retention = kRetention)
      : storage_(storage), base_(generation * kSequenceLimit), retention_(retention) {}

  // Executes the operations in order, and syncs once. On a shared storage, they must form a Group,
  // whose reads precede its writes. ChangeLog answers Changes instead.
  Batch execute(std::span<const Operation> operations);
  Response execute(const Operation& operation) {
    return std::move(execute(std::span(&operation, 1)).responses.front());
  }
  // Reports the changes to a shared storage for a few seconds, from where the previous call ended.
  Status follow(const std::function<void(Feed)>& sink);
  // Returns the rows for a backup. The storage must show one state until it is synced.
  Result<Entries, Response> dump_all();

 private:
  enum class Phase : std::uint8_t { kLoading, kServing, kStopped };
  struct Head {
    Phase phase = Phase::kLoading;
    std::uint64_t pages = 0;    // loaded so far
    std::uint64_t horizon = 0;  // completion records with an earlier SINCE have been erased
    static auto fields(auto& x) { return std::tie(x.phase, x.pages, x.horizon); }
  };
  struct Snapshot : Storage::View {
    Head head;
    Entry head_row;
  };
  struct Decision {
    Response response;
    bool needs_commit = false;  // which supplies the revision
  };
  enum class Needs : std::uint8_t { kNothing, kData, kService };
  // An error with the status kConflict means that the attempt has lost a race.
  using Outcome = Result<Response, Response>;

  std::vector<Response> execute_and_sync(std::span<const Operation> operations);
  Response execute_unsynced(const Operation& operation);
  std::vector<Response> execute_group(std::span<const Operation> operations);
  Result<Snapshot, Response> read(Storage::Query query, Needs needs = Needs::kService);
  Outcome commit(const Snapshot& seen, Storage::Transaction transaction);
  Outcome commit_head(const Snapshot& changed, Storage::Transaction transaction = {});
  Outcome present(Entries rows, std::uint64_t sequence, bool has_more = false) const;

  Outcome attempt(const Probe&);
  Outcome attempt(const Get& get);
  Outcome attempt(const Scan& scan);
  Outcome attempt(const Changes&) { return failure(Status::kGap); }
  Outcome attempt(const Write& write);
  Outcome attempt(const ResetFence& reset);
  Outcome attempt(const Inspect&);
  Outcome attempt(const Stop&);
  Outcome attempt(const Dump& dump);
  Outcome attempt(const Load& load);
  Result<std::vector<Response>, Response> attempt_group(std::span<const Operation> operations);
  Decision decide(const Write& write, std::span<const Entry> found, const Snapshot& seen,
                  Storage::Transaction& transaction) const;
  Outcome conclude(const Write& write, Status verdict, const Outcome& committed);
  std::optional<Response> check_id(const Write& write, const Snapshot& seen) const;
  Outcome replay(const Write& write, const Entry& row) const;
  Outcome resolve_full(const Response& full, const Write& write);
  void expire_completions(Snapshot seen);
  void expire_tombstones();

  Storage& storage_;
  const Revision base_;
  const std::uint64_t retention_;
  Entries journal_;        // the writes of the current batch
  Revision followed_ = 0;  // 0 if unknown
  std::uint64_t deletions_ = 0;
  std::string sweep_after_;
};

}  // namespace ginnel::kv
