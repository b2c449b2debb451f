#include "tools/link_emulator/script.h"

#include <charconv>
#include <cmath>

namespace ginnel::emulator {
namespace {

constexpr double kSecondsMax = 1e6;

std::string_view take_word(std::string_view& line) {
  line.remove_prefix(std::min(line.size(), line.find_first_not_of(' ')));
  const std::string_view word = line.substr(0, line.find(' '));
  line.remove_prefix(word.size());
  return word;
}

}  // namespace

Result<Step, Error> parse_step(std::string_view line) {
  Step step;
  std::string_view rest = line;
  std::string_view word = take_word(rest);
  if (word == "at") {
    const std::string_view number = take_word(rest);
    double seconds = -1;
    const auto [end, wrong] =
        std::from_chars(number.data(), number.data() + number.size(), seconds);
    if (wrong != std::errc() || end != number.data() + number.size() ||
        !(seconds >= 0 && seconds <= kSecondsMax)) {
      return Fail(Error{Errc::kUsage, "not a number of seconds: " + std::string(number), ""});
    }
    step.after = Nanoseconds{std::llround(seconds * 1e9)};
    line = rest;
    word = take_word(rest);
  }
  if (word == "forth" || word == "back") {
    step.ways = {word == "forth", word == "back"};
    line = rest;
  }
  step.words = line;
  Settings tried;
  if (auto done = tried.set(step.words); !done) return Fail(done.error());
  return step;
}

}  // namespace ginnel::emulator
