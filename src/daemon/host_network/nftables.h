// Loads tables of the inet family by running nft(8), and queries the kernel over netlink. All calls
// block. Not thread-safe.
#pragma once
#include <ginnel/error.h>

#include <map>
#include <set>
#include <string>

#include "base/bytes.h"
#include "io/linux/child_process.h"

namespace ginnel::daemon {

// Packet counts by name.
using NftCounters = std::map<std::string, std::uint64_t>;

// A table that remains until load() deletes it, in this or another process.
class PersistentTable {
 public:
  // With kHeld, a detached nft process owns a copy that `nft flush ruleset` skips, so the rules
  // must tolerate running twice. Before Linux 5.12, there is no copy.
  enum class Copy : std::uint8_t { kNone, kHeld };

  explicit PersistentTable(std::string name, Copy copy = Copy::kHeld)
      : name_(std::move(name)), copy_(copy) {}

  // Replaces the contents atomically, unless they are already in place. An empty body deletes the
  // table. Errors: kPermission (nft is missing or failed).
  Result<void, Error> load(const std::string& body);
  // Returns true if another program deleted the table or its copy, or added or deleted rules.
  bool is_damaged() const;
  // Returns true if the table should have a copy that outlives this process, but has none.
  bool lacks_copy() const { return lacks_copy_; }
  // These two include the copy.
  bool has_rules() const;
  NftCounters counters() const;
  // The counters named drop_REASON, by reason, including those of earlier contents.
  NftCounters drops() const;
  const std::string& name() const { return name_; }

 private:
  Result<void, Error> replace_copy(const std::string& body);

  std::string name_;
  Copy copy_;
  std::optional<std::uint32_t> holder_;  // the netlink port of the copy's process
  std::optional<std::string> body_;      // unknown at first
  bool lacks_copy_ = false;
  std::size_t rules_ = 0;
  NftCounters earlier_drops_;
};

// A table with `flags owner`, held by an idle nft process. No other program can change it, not even
// with `nft flush ruleset`, and it disappears with this object or with the thread that loaded it.
class OwnedTable {
 public:
  explicit OwnedTable(std::string prefix) : prefix_(std::move(prefix)) {}
  ~OwnedTable();
  OwnedTable(const OwnedTable&) = delete;

  // Keeps the previous contents until the new ones are in place. Errors: kPermission (nft is
  // missing or failed, or the kernel is older than 5.12).
  Result<void, Error> load(const std::string& body);
  bool was_loaded() const { return owner_.has_value(); }
  // Returns true if the nft process was killed.
  bool is_damaged() const;
  // See PersistentTable::drops().
  NftCounters drops() const;
  // Changes with the contents.
  std::string name() const { return prefix_ + "_" + std::to_string(generation_); }

 private:
  std::string prefix_;
  std::uint64_t generation_ = 0;
  std::string body_;
  std::optional<io::ChildProcess> owner_;
  NftCounters earlier_drops_;
};

// Turns this process into the nft process for a PersistentTable's copy. Standard error must be the
// daemon's connection to ginnel-nft.socket. Returns only on failure.
Error exec_table_holder();

bool is_nft_installed();
// Returns the packet counts of a table's named counters.
NftCounters read_counters(const std::string& table);
// Returns the keys of a set. Each field of a concatenation is padded to four bytes.
std::set<ByteVector> read_set(const std::string& table, const std::string& set);

struct NftChain {
  std::string family, table, name;
};
enum class NftHook : std::uint8_t { kInput = 1, kForward = 2 };
// Lists the base chains of all ip, ip6 and inet tables.
std::vector<NftChain> chains_at(NftHook hook);

}  // namespace ginnel::daemon
