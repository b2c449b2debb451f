#include "daemon/dns/hosts_text.h"

#include <algorithm>
#include <format>
#include <map>
#include <optional>

#include "base/peer_spec.h"
#include "proto/wire/dns_settings.h"

namespace ginnel::daemon {
namespace {

constexpr std::string_view kMark = "# ginnel ";
constexpr std::string_view kBegin = " begin";
constexpr std::string_view kEnd = " end\n";

// The first line, with its newline if it has one.
std::string_view first_line(std::string_view text) {
  return text.substr(0, std::min(text.find('\n'), text.size() - 1) + 1);
}

std::optional<HostsBlock> parse_begin(std::string_view line) {
  const std::size_t begin = line.find(kBegin);
  if (!line.starts_with(kMark) || begin == std::string_view::npos || begin < kMark.size())
    return std::nullopt;
  std::string_view rest = line.substr(begin + kBegin.size());
  rest = rest.substr(0, rest.find_last_not_of(" \n") + 1);
  rest.remove_prefix(std::min(rest.find_first_not_of(' '), rest.size()));
  const std::size_t space = rest.find(' ');
  return HostsBlock{.id = line.substr(kMark.size(), begin - kMark.size()),
                    .process = rest.substr(0, space),
                    .device = space == rest.npos ? "" : rest.substr(space + 1)};
}

// The size of the block at the start of `text`. If the end line is missing, only the first line
// counts.
std::size_t block_bytes(std::string_view text, const HostsBlock& block) {
  const std::string end = std::string(kMark) + std::string(block.id) + std::string(kEnd);
  const std::size_t at = text.find(end);
  return at == std::string_view::npos ? first_line(text).size() : at + end.size();
}

// Calls `visit` with the line's address and each of its names.
void for_each_name(std::string_view line,
                   const std::function<void(std::string_view address, std::string_view)>& visit) {
  line = line.substr(0, line.find_first_of("#\n"));
  for (std::string_view address;;) {
    const std::size_t from = line.find_first_not_of(" \t\r");
    if (from == std::string_view::npos) return;
    line.remove_prefix(from);
    const std::string_view word = line.substr(0, line.find_first_of(" \t\r"));
    line.remove_prefix(word.size());
    if (address.empty()) {
      address = word;
    } else {
      visit(address, word);
    }
  }
}

void for_each_line(std::string_view text, const std::function<void(std::string_view)>& visit) {
  for (; !text.empty(); text.remove_prefix(first_line(text).size())) visit(first_line(text));
}

// The short names in the text, with their addresses.
std::map<std::string, std::set<std::string>> parse_short_names(std::string_view text) {
  std::map<std::string, std::set<std::string>> out;
  for_each_line(text, [&](std::string_view line) {
    for_each_name(line, [&](std::string_view address, std::string_view name) {
      if (name.find('.') == name.npos) out[std::string(name)].emplace(address);
    });
  });
  return out;
}

}  // namespace

std::string hosts_lines(const std::string& network,
                        std::vector<std::pair<std::string, std::string>> names,
                        const std::set<std::string>& short_names, FirstName first) {
  std::ranges::sort(names);
  const std::string domain = network_domain(network);
  std::string out;
  for (const auto& [name, address] : names) {
    const std::string full = wire::is_absolute_name(name) ? ' ' + name : ' ' + name + '.' + domain;
    const std::string bare = short_names.contains(name) ? ' ' + name : "";
    out += address + (first == FirstName::kShort ? bare + full : full + bare) + '\n';
  }
  return out;
}

std::string without_blocks(std::string_view text,
                           const std::function<bool(const HostsBlock&)>& should_remove) {
  std::string out;
  while (!text.empty()) {
    const auto block = parse_begin(first_line(text));
    const std::size_t size = block ? block_bytes(text, *block) : first_line(text).size();
    if (!block || !should_remove(*block)) out += text.substr(0, size);
    text.remove_prefix(size);
  }
  return out;
}

std::string hosts_block(const HostsBlock& owner, std::string_view lines) {
  return std::format("{0}{1}{2} {3} {4}\n{5}{0}{1}{6}", kMark, owner.id, kBegin, owner.process,
                     owner.device, lines, kEnd);
}

std::set<std::string> conflicting_short_names(std::string_view text, std::string_view lines) {
  std::set<std::string> out;
  const auto theirs = parse_short_names(text);
  for (const auto& [name, addresses] : parse_short_names(lines)) {
    const auto known = theirs.find(name);
    const auto is_theirs = [&](const std::string& one) { return known->second.contains(one); };
    if (known != theirs.end() && std::ranges::none_of(addresses, is_theirs)) out.insert(name);
  }
  return out;
}

std::string without_names(std::string_view lines, const std::set<std::string>& names) {
  std::string out;
  for_each_line(lines, [&](std::string_view line) {
    out += line.substr(0, line.find(' '));
    for_each_name(line, [&](std::string_view, std::string_view name) {
      if (!names.contains(std::string(name))) out += " " + std::string(name);
    });
    out += '\n';
  });
  return out;
}

std::set<std::string> names_in_hosts(std::string_view text, const std::set<std::string>& names) {
  const std::string others = without_blocks(text, [](const HostsBlock&) { return true; });
  std::set<std::string> out;
  for_each_line(others, [&](std::string_view line) {
    for_each_name(line, [&](std::string_view, std::string_view word) {
      std::string name = wire::canonical_dns_name(word);
      if (names.contains(name)) out.insert(std::move(name));
    });
  });
  return out;
}

}  // namespace ginnel::daemon
