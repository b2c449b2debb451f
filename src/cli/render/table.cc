#include "cli/render/table.h"

#include <algorithm>

namespace ginnel::cli {

std::size_t display_width(std::string_view text) {
  std::size_t width = 0;
  bool escape = false;  // inside ESC [ … m
  for (const char c : text) {
    if (escape) {
      escape = c != 'm';
    } else if (c == '\x1b') {
      escape = true;
    } else if ((static_cast<unsigned char>(c) & 0xc0) != 0x80) {
      ++width;
    }
  }
  return width;
}

void Table::add_optional_column(std::string title, const std::vector<std::string>& cells) {
  if (std::ranges::all_of(cells, [](const std::string& cell) { return cell.empty(); })) return;
  rows_.front().push_back(std::move(title));
  for (std::size_t i = 0; i < cells.size(); ++i) rows_.at(i + 1).push_back(or_dash(cells[i]));
}

void Table::remove_column(const std::string& title) {
  const auto index = std::ranges::find(rows_.front(), title) - rows_.front().begin();
  if (index == std::ssize(rows_.front())) return;
  for (auto& row : rows_) row.erase(row.begin() + index);
}

std::string Table::text() const {
  std::vector<std::size_t> widths(rows_[0].size());
  for (const auto& row : rows_) {
    for (std::size_t i = 0; i < widths.size(); ++i)
      widths[i] = std::max(widths[i], display_width(row[i]));
  }
  std::string out;
  for (const auto& row : rows_) {
    std::string line;
    for (std::size_t i = 0; i < widths.size(); ++i) {
      line += row[i];
      if (i + 1 < widths.size()) line.append(widths[i] - display_width(row[i]) + 2, ' ');
    }
    line.erase(line.find_last_not_of(' ') + 1);
    out += line + "\n";
  }
  return out;
}

}  // namespace ginnel::cli
