// The part of a listing that a request selects, as in "/v1/peers?search=db&offset=50&limit=50".
#pragma once
#include <ginnel/error.h>

#include <algorithm>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace ginnel::local_api {

// How many rows the commands and the web UI show by default.
inline constexpr std::size_t kPageRows = 500;

// The request target without its query.
constexpr std::string_view path_of(std::string_view target) {
  return target.substr(0, target.find('?'));
}
// The percent-decoded values of a query parameter, which may be repeated.
std::vector<std::string> query_values(std::string_view target, std::string_view key);
void add_query(std::string& target, std::string_view key, std::string_view value);

struct Page {
  std::vector<std::string> terms{};  // in lowercase
  std::size_t offset = 0;
  std::optional<std::size_t> limit{};
  bool is_by_traffic = false;  // peers only

  // Errors: kUsage.
  static Result<Page, Error> parse(std::string_view target);

  // Keeps the rows of this page, and returns the other matches. A row matches if `text_of(row)`
  // contains any term.
  template <class Row, class Text>
  std::vector<Row> select(std::vector<Row>& rows, const Text& text_of) const {
    if (!terms.empty()) std::erase_if(rows, [&](const Row& row) { return !matches(text_of(row)); });
    const std::size_t first = std::min(offset, rows.size());
    const std::size_t count = std::min(limit.value_or(rows.size()), rows.size() - first);
    const auto begin = rows.begin() + static_cast<std::ptrdiff_t>(first);
    const auto end = begin + static_cast<std::ptrdiff_t>(count);
    std::vector<Row> page(std::make_move_iterator(begin), std::make_move_iterator(end));
    rows.erase(begin, end);
    rows.swap(page);
    return page;
  }
  bool matches(std::string text) const;
};

}  // namespace ginnel::local_api
