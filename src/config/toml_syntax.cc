#include "config/toml_syntax.h"

#include <algorithm>
#include <string>

namespace ginnel::config {
namespace {

// A name below ip6.arpa has 34 parts.
constexpr int kKeyPartsMax = 40;
constexpr int kBracketsMax = 16;

// Returns the offset after the string that starts at `at`. An invalid one may end anywhere, since
// the library stops at it.
std::size_t skip_string(std::string_view text, std::size_t at) {
  const char quote = text[at];
  const std::string triple(3, quote);
  const std::string_view delimiter = text.substr(at, text.substr(at).starts_with(triple) ? 3 : 1);
  for (at += delimiter.size(); at < text.size(); ++at) {
    if (quote == '"' && text[at] == '\\') {
      ++at;
    } else if (text.substr(at).starts_with(delimiter)) {
      // The last characters of a multi-line string may be quotes too.
      return delimiter.size() == 1 ? at + 1 : text.find_first_not_of(quote, at);
    }
  }
  return text.size();
}

std::string hint_for(std::string_view description) {
  if (description.contains("\\u00A0")) return "replace that no-break space with an ordinary one";
  if (description.contains("utf-8")) return "save the file as UTF-8";
  if (description.contains("parsing string: unescaped control"))
    return "is the closing quote missing?";
  if (description.contains("escape sequence") || description.contains("unicode scalar"))
    return "put text with backslashes in single quotes";
  if (description.contains("parsing boolean"))
    return "write true and false in lower case, and put text in double quotes";
  for (const std::string_view type : {"integer", "floating-point", "value", "date", "time"}) {
    if (description.substr(0, description.find(':')).ends_with(std::string(" ").append(type)))
      return "put text, including durations and addresses, in straight quotes, as in \"45s\"";
  }
  return "";
}

}  // namespace

std::optional<Problem> check_toml_nesting(std::string_view text) {
  int parts = 1;
  int brackets = 0;
  for (std::size_t at = 0; at < text.size();) {
    const char c = text[at];
    parts = c == '\n' || c == ',' || c == '=' ? 1 : parts + (c == '.' ? 1 : 0);
    if (c == '[' || c == '{') ++brackets;
    if (c == ']' || c == '}') --brackets;
    if (parts > kKeyPartsMax || brackets > kBracketsMax) {
      const auto line = static_cast<std::uint32_t>(std::ranges::count(text.substr(0, at), '\n'));
      return Problem{{line + 1, 1},
                     Errc::kConfigSyntax,
                     parts > kKeyPartsMax ? "invalid TOML: a key has more than 40 parts"
                                          : "invalid TOML: more than 16 levels of brackets",
                     ""};
    }
    at = c == '#' ? text.find('\n', at) : c == '"' || c == '\'' ? skip_string(text, at) : at + 1;
  }
  return std::nullopt;
}

Problem toml_problem(Position at, std::string_view description) {
  // The quotes between "expected" and "saw" are the library's own words.
  const std::size_t saw = description.find(", saw ");
  const bool is_comparison =
      saw != description.npos && description.find("expected") < description.find('\'');
  const std::size_t first = description.find('\'', is_comparison ? saw : 0);
  const std::size_t last = description.rfind('\'');
  std::string message(description);
  if (first != description.npos && !description.contains("cannot redefine")) {
    const std::string_view seen = description.substr(first + 1, last - first - 1);
    const bool is_character =
        seen.size() == 1 ||
        (seen.starts_with('\\') && (seen.size() == 2 || (seen.size() == 6 && seen[1] == 'u')));
    if (!is_character) message.replace(first + 1, seen.size(), "…");
  }
  if (const std::string hint = hint_for(description); !hint.empty()) message += "; " + hint;
  return {at, Errc::kConfigSyntax, "invalid TOML: " + message, ""};
}

}  // namespace ginnel::config
