// Decides which peers also get a short name on this host (`bob` for `bob.home.ginnel.internal`).
// Peer names are chosen by other people, so they must not shadow an existing name. But a check
// reveals the name to the host's DNS servers, which may be a café's.
//
// Reserved names (`localhost`, `wpad`) and the local hostname are always excluded. Other names
// are checked one at a time on a background thread. If no DNS server responds, a name counts as
// available for the moment.
//
// Event loop thread only. The loop must outlive this object.
#pragma once
#include <functional>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <string_view>

#include "base/reserved_name.h"
#include "daemon/dns/name_table.h"
#include "io/event_loop.h"

namespace ginnel::daemon {

enum class NameStatus : std::uint8_t {
  kUnused,        // unresolved, or resolves to our peer
  kInUse,         // resolves to another host
  kOtherNetwork,  // a peer of another ginnel network on this host
  kUnknown,       // no server responded
};
// Looks `name` up using the servers and search domains in /etc/resolv.conf, except `own_domain`.
// `own` lists its overlay addresses. Blocks for a few seconds at most.
NameStatus query_resolver(const std::string& own_domain, const std::string& name,
                          const std::vector<Address>& own);
// The search domains that query_resolver() would use now, separated by spaces.
std::string read_search_domains();

class ShortNames {
 public:
  using Lookup = std::function<NameStatus(const std::string&, const std::vector<Address>&)>;
  using NameSet = std::set<std::string>;
  // The names that select() has found to be unused under these search domains.
  struct Remembered {
    std::string search_domains;
    NameSet names;
    friend bool operator==(const Remembered&, const Remembered&) = default;
  };
  // How long check() relies on a result, and on the lack of one.
  static constexpr Nanoseconds kRecheckInterval = 600s;
  static constexpr Nanoseconds kRetryInterval = 60s;
  // While more members than this have chosen their own names, select() checks no new ones.
  static constexpr std::size_t kSelfChosenMax = 32;
  // Beyond this, the names of absent members are forgotten.
  static constexpr std::size_t kRememberedMax = 256;

  // `remembered` is that of an earlier run. Calls `changed` when checks have completed.
  ShortNames(io::EventLoop& loop, std::function<void()> changed, Lookup lookup,
             Remembered remembered);
  ~ShortNames();
  ShortNames(const ShortNames&) = delete;

  // For a name that a program is looking up, and thereby sends to the DNS servers anyway. Returns
  // whether it is available, or nullopt while it is being checked.
  std::optional<bool> check(const std::string& name, const std::vector<Address>& own);
  // For /etc/hosts, which needs all names in advance. Trusts those that an admin has assigned. The
  // others are checked once and whenever the search domains change, and excluded until then.
  NameSet select(const NameTable& table, const std::string& search_domains);

  // Returns true while `name` (or any name, if empty) is being checked.
  bool is_pending(std::string_view name = {}) const;
  const Remembered& remembered() const { return remembered_; }
  // The number of names that the last select() has excluded because of kSelfChosenMax.
  std::size_t unchecked() const { return unchecked_; }
  NameSet claimed_by_other_networks() const;

 private:
  struct Checked {
    NameStatus status;
    Instant expires_at;
  };
  struct Shared;
  void start_check(const std::string& name, const std::vector<Address>& own);
  void look_up_next();
  void handle_result(const std::string& name, NameStatus status);
  void recheck(const NameTable& table, const std::string& search_domains);
  bool select_self_chosen(const std::string& name, const std::vector<Address>& own, bool may_check);

  io::EventLoop& loop_;
  Lookup lookup_;
  std::function<void()> changed_;
  std::map<std::string, Checked> checked_;
  NameTable::Names pending_;  // one of them is being looked up
  Remembered remembered_;
  std::size_t unchecked_ = 0;
  std::shared_ptr<Shared> shared_;  // shared with the thread
};

}  // namespace ginnel::daemon
