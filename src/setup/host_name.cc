#include "setup/host_name.h"

#include <ginnel/remedy.h>

#include <algorithm>

#include "base/address.h"
#include "base/reserved_name.h"
#include "config/values.h"
#include "io/host.h"

namespace ginnel::setup {

namespace {

// Returns true if sanitizing left a name without letters, which is likely to collide: both "会计3"
// and "销售3" would become "3". An all-digit host name is accepted as is.
bool is_digit_residue(std::string_view name, std::string_view host) {
  const bool has_letter = std::ranges::any_of(name, [](char c) { return c >= 'a' && c <= 'z'; });
  return !has_letter && name != host.substr(0, host.find('.'));
}

// The Linux default when no host name is set.
constexpr std::string_view kNoName = "(none)";

}  // namespace

Result<std::string, Error> derive_node_name(std::string_view host) {
  std::string name = config::node_name_from_host(host);
  const bool is_distinctive = !name.empty() && !is_reserved_name(name) && host != kNoName &&
                              !Address::parse(host) && !is_digit_residue(name, host);
  if (is_distinctive) return name;
  if (host.empty() || host == kNoName)
    return Fail(Error{Errc::kUsage, "this host has no name", Remedy::kSetNodeName});
  return Fail(Error{Errc::kUsage,
                    "the host name " + std::string(host) + " cannot be used as a node name",
                    Remedy::kSetNodeName});
}

Result<std::string, Error> default_node_name() { return derive_node_name(io::host_name()); }

}  // namespace ginnel::setup
