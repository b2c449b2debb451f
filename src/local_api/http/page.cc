#include "local_api/http/page.h"

#include <charconv>
#include <sstream>

#include "local_api/http/percent_encoding.h"

namespace ginnel::local_api {
namespace {

std::string ascii_lowercase(std::string text) {
  for (char& c : text) {
    if (c >= 'A' && c <= 'Z') c = static_cast<char>(c - 'A' + 'a');
  }
  return text;
}

Result<std::optional<std::size_t>, Error> query_number(std::string_view target,
                                                       const std::string& key) {
  std::optional<std::size_t> out;
  for (const std::string& text : query_values(target, key)) {
    const char* const end = text.data() + text.size();
    const auto parsed = std::from_chars(text.data(), end, out.emplace());
    if (parsed.ec != std::errc() || parsed.ptr != end)
      return Fail(Error{Errc::kUsage, key + " must be a number of rows", ""});
  }
  return out;
}

}  // namespace

std::vector<std::string> query_values(std::string_view target, std::string_view key) {
  std::vector<std::string> out;
  const std::string prefix = std::string(key) + "=";
  for (std::size_t at = target.find('?'); at != target.npos; at = target.find('&')) {
    target.remove_prefix(at + 1);
    std::string pair(target.substr(0, target.find('&')));
    std::ranges::replace(pair, '+', ' ');  // as HTML forms encode a space
    if (pair.starts_with(prefix)) out.push_back(percent_decoded(pair.substr(prefix.size())));
  }
  return out;
}

void add_query(std::string& target, std::string_view key, std::string_view value) {
  target += target.find('?') == target.npos ? '?' : '&';
  target.append(key).append("=").append(percent_encoded(value));
}

Result<Page, Error> Page::parse(std::string_view target) {
  constexpr std::size_t kTermsMax = 16;  // each is compared with every row
  const auto offset = query_number(target, "offset"), limit = query_number(target, "limit");
  if (!offset) return Fail(offset.error());
  if (!limit) return Fail(limit.error());
  Page out{.offset = offset->value_or(0), .limit = *limit};
  for (const std::string& search : query_values(target, "search")) {
    std::istringstream words(ascii_lowercase(search));
    for (std::string term; words >> term;) out.terms.push_back(term);
  }
  if (out.terms.size() > kTermsMax) return Fail(Error{Errc::kUsage, "too many search terms", ""});
  out.is_by_traffic = std::ranges::count(query_values(target, "sort"), "traffic") > 0;
  return out;
}

bool Page::matches(std::string text) const {
  text = ascii_lowercase(std::move(text));
  return std::ranges::any_of(terms, [&](const auto& term) { return text.find(term) != text.npos; });
}

}  // namespace ginnel::local_api
