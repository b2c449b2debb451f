// Parses and edits the contents of /etc/hosts.
//
//   # ginnel Sc9f4… begin 1234.5678901 ginnel0
//   10.66.0.3 bob bob.home.ginnel.internal
//   # ginnel Sc9f4… end
//
// Each node owns one block, tagged with its process and its device. A block that has outlived both
// is stale.
#pragma once
#include <cstdint>
#include <functional>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace ginnel::daemon {

// Formats sorted lines from (name, address) pairs. Each has the FQDN, plus the short name if it is
// in `short_names`. A name with dots is its own FQDN. A reverse lookup returns the first of the
// two.
enum class FirstName : std::uint8_t { kShort, kFull };
std::string hosts_lines(const std::string& network,
                        std::vector<std::pair<std::string, std::string>> names,
                        const std::set<std::string>& short_names, FirstName first);

struct HostsBlock {
  std::string_view id;
  std::string_view process, device;  // empty if the header lacks them
};
// Returns `text` without the selected blocks. For an unterminated block only the header is removed,
// so that unrelated entries survive.
std::string without_blocks(std::string_view text,
                           const std::function<bool(const HostsBlock&)>& should_remove);

std::string hosts_block(const HostsBlock& owner, std::string_view lines);

// Returns the short names in `lines` that `text` maps to entirely different addresses.
std::set<std::string> conflicting_short_names(std::string_view text, std::string_view lines);
std::string without_names(std::string_view lines, const std::set<std::string>& names);

// Returns those of `names` (lowercase) that appear outside ginnel's blocks.
std::set<std::string> names_in_hosts(std::string_view text, const std::set<std::string>& names);

}  // namespace ginnel::daemon
