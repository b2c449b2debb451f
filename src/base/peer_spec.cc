#include "base/peer_spec.h"

#include <algorithm>

#include "base/printable.h"
#include "base/route_rule.h"

namespace ginnel {

namespace {

char ascii_lower(char c) { return c >= 'A' && c <= 'Z' ? static_cast<char>(c - 'A' + 'a') : c; }

std::string to_lowercase(std::string_view text) {
  std::string out(text);
  std::ranges::transform(out, out.begin(), ascii_lower);
  return out;
}

// Also accepts the trailing dot of an absolute name (RFC 1034 section 3.1).
std::string strip_domain(std::string name, std::string_view network) {
  const std::string domain = "." + network_domain(network);
  for (const std::string& suffix : {domain, domain + "."}) {
    if (!network.empty() && name.size() > suffix.size() && name.ends_with(suffix)) {
      name.resize(name.size() - suffix.size());
      break;
    }
  }
  return name;
}

}  // namespace

std::optional<Error> check_any_target(std::string_view peer) {
  if (!is_any_target(peer) || peer == kAnyAlias) return std::nullopt;
  const std::string_view tag = tag_of_any_target(peer);
  if (is_selector(tag) && std::ranges::count(tag, '=') > 0) return std::nullopt;
  return Error{Errc::kUsage, "invalid target " + printable(peer) + ": expected @any:KEY=VALUE", ""};
}

bool is_same_name(std::string_view a, std::string_view b) {
  return std::ranges::equal(a, b, {}, ascii_lower, ascii_lower);
}

std::string network_domain(std::string_view network) {
  return to_lowercase(network) + ".ginnel.internal";
}

Error foreign_domain_error(std::string_view peer, const std::string& network) {
  return {Errc::kUnknownPeer, std::string(peer) + " is not in network " + network,
          "specify a peer as NAME or NAME." + network_domain(network)};
}

PeerSpec PeerSpec::parse(std::string_view text, std::string_view network) {
  if (const auto id = Id::parse(text)) return {id, {}, {}};
  std::string_view bare = text;
  if (bare.starts_with('[') && bare.ends_with(']')) bare = bare.substr(1, bare.size() - 2);
  if (const auto address = Address::parse(bare)) return {{}, address, {}};
  return {{}, {}, strip_domain(to_lowercase(text), network)};
}

bool PeerSpec::matches(const PeerInfo& peer) const {
  if (id) return peer.id == *id || std::ranges::count(peer.former_ids, *id) > 0;
  if (!address) return !name.empty() && peer.name == name;
  return std::ranges::any_of(
      peer.addresses, [&](const std::string& text) { return Address::parse(text) == address; });
}

}  // namespace ginnel
