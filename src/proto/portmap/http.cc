#include "proto/portmap/http.h"

#include <algorithm>
#include <charconv>

namespace ginnel::portmap {
namespace {

bool is_word(std::string_view text, std::string_view lower) {
  return std::ranges::equal(text, lower, {},
                            [](char c) { return c >= 'A' && c <= 'Z' ? c - 'A' + 'a' : c; });
}

// Takes the first line off `text`.
std::string_view take_line(std::string_view& text) {
  const std::string_view line = text.substr(0, text.find('\n'));
  text.remove_prefix(std::min(line.size() + 1, text.size()));
  return line;
}

// RFC 9112 section 7.1.
std::optional<std::string> joined_chunks(std::string_view text) {
  std::string out;
  for (;;) {
    const auto size = leading_number(take_line(text), 16);
    if (!size || text.empty() || *size > text.size()) return std::nullopt;
    if (*size == 0) return out;
    out += text.substr(0, *size);
    text.remove_prefix(*size);
    take_line(text);
  }
}

std::optional<std::string> body_of(std::string_view head, std::string_view rest, bool is_closed) {
  if (is_word(header_value(head, "transfer-encoding"), "chunked")) return joined_chunks(rest);
  const auto length = leading_number(header_value(head, "content-length"));
  if (length ? rest.size() < *length : !is_closed) return std::nullopt;
  return std::string(rest.substr(0, length.value_or(rest.size())));
}

}  // namespace

std::string_view trimmed(std::string_view text) {
  constexpr std::string_view kSpace = " \t\r\n";
  text.remove_prefix(std::min(text.find_first_not_of(kSpace), text.size()));
  return text.substr(0, text.find_last_not_of(kSpace) + 1);
}

std::optional<std::size_t> leading_number(std::string_view text, int base) {
  std::size_t out = 0;
  const auto read = std::from_chars(text.data(), text.data() + text.size(), out, base);
  return read.ec == std::errc{} ? std::optional(out) : std::nullopt;
}

std::string_view header_value(std::string_view head, std::string_view name) {
  while (!head.empty()) {
    const std::string_view line = take_line(head);
    const std::size_t colon = line.find(':');
    if (colon != line.npos && is_word(line.substr(0, colon), name)) {
      return trimmed(line.substr(colon + 1));
    }
  }
  return {};
}

std::optional<Url> parse_url(std::string_view text, const Endpoint& base) {
  const auto is_plain = [](char c) { return c > ' ' && c <= '~'; };
  if (text.empty() || !std::ranges::all_of(text, is_plain)) return std::nullopt;
  std::optional<Endpoint> server = base;
  if (constexpr std::string_view kScheme = "http://"; text.starts_with(kScheme)) {
    text.remove_prefix(kScheme.size());
    const std::string host(text.substr(0, text.find('/')));
    text.remove_prefix(host.size());
    server = Endpoint::parse(host.find(':') == host.npos ? host + ":80" : host);
  }
  if (!server || server->port == 0) return std::nullopt;
  return Url{*server, std::string(text.starts_with('/') ? "" : "/").append(text)};
}

std::optional<HttpAnswer> parse_http_answer(std::string_view text, bool is_closed) {
  const std::size_t end = text.find("\r\n\r\n");
  if (end == text.npos || !text.starts_with("HTTP/1.")) return std::nullopt;
  const auto status = leading_number(text.substr(std::string_view("HTTP/1.1 ").size()));
  auto body = body_of(text.substr(0, end), text.substr(end + 4), is_closed);
  if (!status || !body) return std::nullopt;
  return HttpAnswer{*status, *std::move(body)};
}

}  // namespace ginnel::portmap
