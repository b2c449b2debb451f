// Loads tables by running nft(8), and queries the kernel over netlink. All calls
// block. Not thread-safe.
#pragma once
#include <ginnel/error.h>

#include <map>
#include <optional>
#include <string>
#include <vector>

#include "base/bytes.h"
#include "base/instant.h"
#include "io/fd.h"
#include "io/linux/child_process.h"

namespace ginnel::daemon {

// Packet counts by name.
using NftCounters = std::map<std::string, std::uint64_t>;

// How long a node that stops waits for nft. `ginnel down` and systemd give up after 10 s.
inline constexpr Nanoseconds kNftStopTimeout = 5s;

// At `deadline`, kills any nft that this process runs, and makes further loads fail. There is none
// by default, because during boot the network must not start before the kill switch. Thread-safe.
void set_nft_deadline(std::optional<Instant> deadline);

// A table that remains until load() deletes it, in this or another process.
class NftTable {
 public:
  explicit NftTable(std::string name, std::string family = "inet")
      : name_(std::move(name)), family_(std::move(family)) {}

  // Replaces the contents atomically, unless they are already in place. An empty body deletes the
  // table. Errors: kPermission (nft is missing or failed), kTimeout (see set_nft_deadline()).
  Result<void, Error> load(const std::string& body);
  // The input for `nft -f` that has the effect of load().
  std::string script(const std::string& body) const;
  // Returns true if another program has changed, replaced, deleted or created the table.
  bool is_damaged() const;
  bool has_rules() const;
  NftCounters counters() const;
  // The counters named drop_REASON, by reason, including those of earlier contents.
  NftCounters drops() const;
  const std::string& name() const { return name_; }
  // Changes whenever load() resets the counters.
  std::uint64_t version() const { return version_; }

 private:
  std::string name_, family_;
  std::optional<std::string> body_;  // unknown at first
  ByteVector snapshot_;              // the kernel's form of body_
  std::uint64_t version_ = 0;
  NftCounters earlier_drops_;
};

// A table that is deleted when this object or its process ends, even by SIGKILL.
class TransientNftTable {
 public:
  explicit TransientNftTable(NftTable table) : table_(std::move(table)) {}
  ~TransientNftTable() { (void)load(""); }
  TransientNftTable(const TransientNftTable&) = delete;

  // See NftTable::load().
  Result<void, Error> load(const std::string& body);

 private:
  Result<void, Error> start_remover();
  void stop_remover();

  NftTable table_;
  std::optional<io::ChildProcess> remover_;
  io::Fd remover_input_;
};

// Notices the changes that any program makes to the ruleset.
class NftMonitor {
 public:
  NftMonitor();
  // Readable after a change, until drain(). Negative without CAP_NET_ADMIN.
  int fd() const { return socket_.get(); }
  void drain() const;

 private:
  io::Fd socket_;
};

// Runs a program of /usr/sbin or /sbin with CAP_NET_ADMIN, and returns its output. Errors:
// kPermission (it is missing or failed), kTimeout (see set_nft_deadline()).
Result<std::string, Error> run_netfilter_program(const std::string& name,
                                                 std::vector<std::string> arguments,
                                                 const std::string& input);
bool is_netfilter_program_installed(const std::string& name);
inline bool is_nft_installed() { return is_netfilter_program_installed("nft"); }

// Increases by one with each transaction.
std::uint32_t ruleset_generation();
std::vector<std::string> nft_table_names();

struct NftChain {
  std::string family, table, name;
  bool drops_by_default = false;
};
enum class NftHook : std::uint8_t { kInput = 1, kForward = 2 };
// Lists the base chains of all ip, ip6 and inet tables.
std::vector<NftChain> chains_at(NftHook hook);
// Whether the kernel's form of any rule contains `text`, for example in a comment or a jump.
bool has_rule_with(const NftChain& chain, std::string_view text);

}  // namespace ginnel::daemon
