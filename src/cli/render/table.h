// A text table with aligned columns and no trailing whitespace.
#pragma once
#include <algorithm>
#include <string>
#include <string_view>
#include <vector>

namespace ginnel::cli {

// Counts UTF-8 characters, ignoring color escapes.
std::size_t display_width(std::string_view text);

// For a cell without a value.
inline std::string or_dash(const std::string& text) { return text.empty() ? "-" : text; }

class Table {
 public:
  explicit Table(std::vector<std::string> header) { rows_.push_back(std::move(header)); }
  // `row` must have as many cells as the header.
  void add(std::vector<std::string> row) { rows_.push_back(std::move(row)); }
  // Appends a column with one cell per row, unless all cells are empty.
  void add_optional_column(std::string title, const std::vector<std::string>& cells);
  // Does nothing if there is no such column.
  void remove_column(const std::string& title);
  void sort() { std::sort(rows_.begin() + 1, rows_.end()); }
  std::string text() const;

 private:
  std::vector<std::vector<std::string>> rows_;
};

}  // namespace ginnel::cli
