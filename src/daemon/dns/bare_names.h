// Decides which names of the network also work in their short form on this host: `bob` beside
// `bob.home.ginnel.internal`. Other people in the network choose the names, and none of these names
// may replace a name that already has a meaning on this host.
//
//   BareNames names(loop, [&] { write_again(); });
//   names.free_of({{"bob", {address}}});      // asks, and calls the function when it knows more
//
// These names are never free: names with a special meaning (`localhost`, `wpad`), the host's own
// name, and names that the host's resolver already finds without us, such as names in a company's
// DNS. A separate thread asks the resolver, and asks again every kAgain. If no server answers, a
// name counts as free, because it has no other meaning on this host then.
//
// It belongs to the loop's thread, and the loop outlives it.
#pragma once
#include <functional>
#include <memory>
#include <set>
#include <string>
#include <string_view>

#include "base/reserved_name.h"
#include "daemon/dns/name_table.h"
#include "io/event_loop.h"

namespace ginnel::runtime {

enum class Meaning : std::uint8_t {
  kNone,          // no server knows the name, or only as our peer's
  kAnother,       // it means another host
  kOtherNetwork,  // a peer of another ginnel network on this host
  kUnknown,       // no server answers
};
// Asks the servers in /etc/resolv.conf and tries its search domains. It does not read /etc/hosts.
// `own` has the addresses of this name in our network. Blocks for a few seconds at most.
Meaning ask_resolver(const std::string& name, const std::vector<Address>& own);

class BareNames {
 public:
  using Ask = std::function<Meaning(const std::string&, const std::vector<Address>&)>;
  static constexpr Nanoseconds kAgain = 600s;
  static constexpr Nanoseconds kUnknownAgain = 60s;

  // Calls `changed` when free_of() may have a different result.
  BareNames(io::EventLoop& loop, std::function<void()> changed, Ask ask = ask_resolver);
  ~BareNames();
  BareNames(const BareNames&) = delete;

  // The names that have no other meaning, as far as is known. A new name is not free until the
  // resolver was asked.
  std::set<std::string> free_of(const NameTable::Names& names);
  // False: the resolver was not asked yet about this name; empty: about some of the names.
  bool is_settled(std::string_view name = {}) const;
  // The names that another network on this host had first.
  std::set<std::string> elsewhere() const;

 private:
  struct Shared;
  static void run(const std::shared_ptr<Shared>& shared);

  std::shared_ptr<Shared> shared_;  // shared with the thread
};

}  // namespace ginnel::runtime
