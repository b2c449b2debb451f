// What a backend provides: an ordered map of rows with conditional transactions. Store builds
// everything else on it. Here, revisions are sequence numbers, without a generation.
//
// Calls may block. An instance is used by one thread.
#pragma once
#include <functional>

#include "proto/kv/messages.h"

namespace ginnel::kv {

// The keys in [begin, end), in bytewise order.
struct Range {
  std::string begin;
  std::string end;

  static Range of(const std::string& key) { return {key, key + '\0'}; }
  bool contains(const std::string& key) const { return begin <= key && key < end; }
};

// The rows that hold the applications' keys.
inline constexpr char kDataBegin[] = "k";
inline constexpr char kDataEnd[] = "l";  // not used as a key

class Storage {
 public:
  struct Query {
    std::vector<std::string> keys{};
    std::optional<Range> range{};
    std::size_t limit = SIZE_MAX;  // of the rows in `range`; not 0
  };
  // The rows at one instant.
  struct View {
    std::uint64_t sequence = 0;  // of the latest commit
    Entries found{};             // one for each of `keys`; a missing row has revision 0
    Entries page{};              // the first rows in `range`; at least one, if there is one
    bool has_more = false;
    std::size_t page_bytes = 0;

    // Returns false, and sets `has_more`, if the page is full.
    bool append(Entry row, std::size_t limit) {
      has_more = page.size() >= limit || page_bytes >= kPageBytes;
      if (has_more) return false;
      page_bytes += page.emplace_back(std::move(row)).cost();
      return true;
    }
  };
  struct Transaction {
    std::vector<std::pair<std::string, std::uint64_t>> unchanged{};  // keys and their revisions
    Entries puts{};
    std::vector<Range> erasures{};  // disjoint from `puts`
    bool needs_quota = false;

    void require(const Entry& row) { unchanged.emplace_back(row.key, row.revision); }
  };
  // Receives the changes to data rows that lead up to `sequence`.
  using Observer = std::function<void(Entries changes, std::uint64_t sequence)>;

  virtual ~Storage() = default;

  // Linearizable. Storage that does not exist is empty. Errors: kUnavailable.
  virtual Result<View, Response> read(const Query& query) = 0;
  // Returns the revision of the rows written. Errors: kConflict (a row has changed), kUnavailable,
  // kFull (it may have been applied, but will not be later), kUnknown.
  virtual Result<std::uint64_t, Response> commit(const Transaction& transaction) = 0;
  // Makes the commits since the previous call durable. No result may be revealed before. Errors:
  // kFull and kUnavailable (they were all undone), kUnknown.
  virtual Result<void, Response> sync() { return {}; }

  // Whether others commit to the same rows, so that only watch() sees all changes.
  virtual bool is_shared() const { return false; }
  // Reports the commits after `sequence` for a few seconds, starting with a possibly empty list.
  // Errors: kGap, kUnavailable.
  virtual Result<void, Response> watch(std::uint64_t /*sequence*/, const Observer&) { return {}; }
};

}  // namespace ginnel::kv
