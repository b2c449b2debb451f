#include "proto/access/rule.h"

#include <algorithm>
#include <charconv>

#include "proto/control/fields.h"
#include "proto/control/lane.h"

namespace ginnel::access {
namespace {

constexpr std::uint16_t kLastPort = 65'535;
// docs/wire/ginnel.md gives these channels of streams a meaning.
constexpr std::string_view kFilesChannel = "ginnel.files";
constexpr std::string_view kForwardChannel = "tcp:";

template <class Number>
std::optional<Number> number_in(std::string_view text) {
  Number out{};
  const char* const end = text.data() + text.size();
  const auto read = std::from_chars(text.data(), end, out);
  return read.ec == std::errc() && read.ptr == end ? std::optional(out) : std::nullopt;
}

std::optional<What> parse_ports(std::uint8_t protocol, std::string_view text) {
  if (text == "*") return What{What::Kind::kIp, protocol, 0, kLastPort};
  const std::size_t dash = text.find('-');
  const auto first = number_in<std::uint16_t>(text.substr(0, dash));
  const auto last = dash == text.npos ? first : number_in<std::uint16_t>(text.substr(dash + 1));
  if (!first || !last || *first > *last) return std::nullopt;
  return What{What::Kind::kIp, protocol, *first, *last};
}

std::optional<What> parse_protocol(std::string_view text) {
  const auto number = number_in<std::uint8_t>(text);
  if (!number) return std::nullopt;
  if (*number == kTcp || *number == kUdp) return parse_ports(*number, "*");
  return What::ip(*number == kIcmp6 ? kIcmp : *number, 0);
}

std::optional<What> parse_channel(std::string_view name) {
  if (name.empty() || name.size() > control::kChannelBytesMax) return std::nullopt;
  if (!name.ends_with('*')) return What::messages(name);
  name.remove_suffix(1);
  return What{.kind = What::Kind::kChannelPrefix, .channel = std::string(name)};
}

std::string ip_text(const What& what) {
  if (what.protocol == kIcmp) return "icmp";
  if (what.protocol != kTcp && what.protocol != kUdp) return "ip/" + std::to_string(what.protocol);
  const std::string name = what.protocol == kTcp ? "tcp/" : "udp/";
  if (what.first_port == 0 && what.last_port == kLastPort) return name + "*";
  const std::string first = name + std::to_string(what.first_port);
  return what.is_one_use() ? first : first + "-" + std::to_string(what.last_port);
}

bool has_tag(const Party& party, std::string_view tag) {
  const std::size_t equals = tag.find('=');
  return std::ranges::any_of(party.tags, [&](const auto& has) {
    return has.first == tag.substr(0, equals) && has.second == tag.substr(equals + 1);
  });
}

// A rule that opens the internet through an exit node must not open all nodes, too.
bool is_in_range(const Party& party, const Prefix& range) {
  const bool is_default_route = range.length == (range.address.is_v4() ? 96 : 0);
  if (is_default_route && !party.name.empty()) return false;
  const auto is_inside = [&](const Address& address) {
    return address.is_v4() == range.address.is_v4() && range.contains(address);
  };
  return std::ranges::any_of(party.addresses, is_inside) &&
         (party.sponsor.empty() || std::ranges::any_of(party.sponsor, is_inside));
}

}  // namespace

std::string Party::text() const {
  if (!name.empty()) return name;
  return addresses.empty() ? id.text() : addresses.front().text();
}

std::optional<Who> Who::parse(std::string_view word) {
  if (word.size() > kWordBytesMax || word.starts_with('=')) return std::nullopt;
  const std::string written(word);
  if (word == "*") return Who{Kind::kAnybody, written};
  if (word.find('=') != word.npos) return Who{Kind::kTag, written};
  if (const auto node = Id::parse(word)) return Who{Kind::kId, written, *node};
  if (const auto prefix = Prefix::parse(word)) return Who{Kind::kRange, written, {}, *prefix};
  if (control::is_name(word)) return Who{Kind::kName, written};
  return std::nullopt;
}

bool Who::matches(const Party& party) const {
  if (kind == Kind::kTag) return has_tag(party, text);
  if (kind == Kind::kName) return party.name == text;
  if (kind == Kind::kId) return !party.id.is_nil() && party.id == id;
  return kind == Kind::kAnybody || is_in_range(party, range);
}

std::optional<What> What::parse(std::string_view word) {
  if (word == "*") return What{};
  if (word == "icmp") return ip(kIcmp, 0);
  if (word == "files") return What{Kind::kFiles};
  const std::string_view rest = word.substr(word.find('/') + 1);
  if (word.starts_with("tcp/")) return parse_ports(kTcp, rest);
  if (word.starts_with("udp/")) return parse_ports(kUdp, rest);
  if (word.starts_with("ip/")) return parse_protocol(rest);
  if (word.starts_with("channel/")) return parse_channel(rest);
  return std::nullopt;
}

What What::messages(std::string_view name) {
  return {.kind = Kind::kChannel, .channel = std::string(name)};
}

What What::stream(std::string_view name) {
  if (name == kFilesChannel) return {Kind::kFiles};
  if (!name.starts_with(kForwardChannel)) return messages(name);
  const auto port = number_in<std::uint16_t>(name.substr(kForwardChannel.size()));
  return port ? ip(kTcp, *port) : messages(name);
}

bool What::is_one_use() const {
  return kind != Kind::kAnything && kind != Kind::kChannelPrefix && first_port == last_port;
}

bool What::covers(const What& use) const {
  if (kind == Kind::kAnything) return true;
  if (kind == Kind::kChannelPrefix) {
    return use.kind == Kind::kChannel && use.channel.starts_with(channel);
  }
  return kind == use.kind && protocol == use.protocol && first_port <= use.first_port &&
         use.last_port <= last_port && channel == use.channel;
}

std::string What::text() const {
  if (kind == Kind::kAnything) return "*";
  if (kind == Kind::kFiles) return "files";
  if (kind == Kind::kIp) return ip_text(*this);
  return "channel/" + channel + (kind == Kind::kChannelPrefix ? "*" : "");
}

bool any_matches(const std::vector<Who>& words, const Party& party) {
  return std::ranges::any_of(words, [&](const Who& who) { return who.matches(party); });
}

bool Rule::covers(const What& use) const {
  return std::ranges::any_of(what, [&](const What& word) { return word.covers(use); });
}

}  // namespace ginnel::access
