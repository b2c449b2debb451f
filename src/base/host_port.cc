#include "base/host_port.h"

#include <algorithm>
#include <charconv>

namespace ginnel {
namespace {

constexpr std::string_view kWhiteSpace = " \t\r\n";

std::string_view trim_whitespace(std::string_view text) {
  const std::size_t first = text.find_first_not_of(kWhiteSpace);
  if (first == std::string_view::npos) return {};
  return text.substr(first, text.find_last_not_of(kWhiteSpace) - first + 1);
}

bool is_hostname(std::string_view host) {
  const auto is_valid_char = [](char c) {
    const char lower = static_cast<char>(c | 0x20);
    return (lower >= 'a' && lower <= 'z') || (c >= '0' && c <= '9') || c == '-' || c == '_' ||
           c == '.';
  };
  return !host.empty() && std::ranges::all_of(host, is_valid_char);
}

// `text` must be empty or ":PORT".
bool parse_port_suffix(std::string_view text, std::optional<std::uint16_t>& port) {
  if (text.empty()) return true;
  if (text.front() != ':' || text.size() == 1) return false;
  const char* const end = text.data() + text.size();
  const auto result = std::from_chars(text.data() + 1, end, port.emplace());
  return result.ec == std::errc() && result.ptr == end;
}

}  // namespace

std::optional<HostPort> HostPort::parse(std::string_view text) {
  text = trim_whitespace(text);
  HostPort out;
  if (Address::parse(text)) {  // includes bare IPv6, which has no port
    out.host = text;
    return out;
  }
  const bool bracketed = text.starts_with('[');
  const std::size_t end = bracketed ? text.find(']') : std::min(text.find(':'), text.size());
  if (end == std::string_view::npos) return std::nullopt;
  out.host = bracketed ? text.substr(1, end - 1) : text.substr(0, end);
  const bool is_v6 = out.host.contains(':') && Address::parse(out.host);
  if (bracketed ? !is_v6 : !is_hostname(out.host)) return std::nullopt;
  if (!parse_port_suffix(text.substr(end + (bracketed ? 1 : 0)), out.port)) return std::nullopt;
  return out;
}

std::vector<std::string> split_commas(std::string_view text) {
  std::vector<std::string> out;
  while (!text.empty()) {
    const std::size_t end = std::min(text.find(','), text.size());
    const std::string_view part = trim_whitespace(text.substr(0, end));
    if (!part.empty()) out.emplace_back(part);
    text.remove_prefix(std::min(end + 1, text.size()));
  }
  return out;
}

}  // namespace ginnel
