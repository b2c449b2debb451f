// Joins the items of a range into one string.
#pragma once
#include <functional>
#include <string>
#include <string_view>

namespace ginnel {

// `text_of` may be a function or a pointer to a member, such as &Address::text.
template <class Range, class Text = std::identity>
std::string join_text(const Range& items, std::string_view separator, const Text& text_of = {}) {
  std::string out;
  for (const auto& item : items) {
    if (!out.empty()) out += separator;
    out += std::invoke(text_of, item);
  }
  return out;
}

// Such as "a, b and 3 more".
template <class Range, class Text = std::identity>
std::string join_first(const Range& items, std::size_t count_max, const Text& text_of = {}) {
  std::string out;
  std::size_t count = 0;
  for (const auto& item : items) {
    if (count == count_max) return out + " and " + std::to_string(items.size() - count) + " more";
    if (count++ > 0) out += ", ";
    out += std::invoke(text_of, item);
  }
  return out;
}

}  // namespace ginnel
