// Some editors and PowerShell put a byte order mark at the start of a text file.
#pragma once
#include <string_view>

namespace ginnel {

inline constexpr std::string_view kUtf8Mark = "\xef\xbb\xbf";
inline constexpr std::string_view kByteOrderMarkProblem =
    "it starts with a byte order mark; save it as UTF-8 without one";

constexpr bool has_utf16_mark(std::string_view text) {
  return text.starts_with("\xff\xfe") || text.starts_with("\xfe\xff");
}

constexpr bool has_byte_order_mark(std::string_view text) {
  return text.starts_with(kUtf8Mark) || has_utf16_mark(text);
}

}  // namespace ginnel
