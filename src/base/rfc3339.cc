#include "base/rfc3339.h"

#include <cstdio>

namespace ginnel {
namespace {

using std::chrono::days;
using std::chrono::sys_days;
using std::chrono::year_month_day;

constexpr int kFirstYear = 1678;
constexpr int kLastYear = 2261;

bool is_digit(char c) { return c >= '0' && c <= '9'; }

// Consumes text from the front. After one step fails, the scanner stays in the failed state.
class Scanner {
 public:
  explicit Scanner(std::string_view text) : text_(text) {}

  bool is_done() const { return !failed_ && text_.empty(); }
  char take() {
    if (text_.empty()) {
      fail();
      return '\0';
    }
    const char out = text_.front();
    text_.remove_prefix(1);
    return out;
  }
  void expect(std::string_view one_of) {
    if (!one_of.contains(take())) fail();
  }
  // `digits` is at most 4, so this cannot overflow.
  int number(int digits, int max) {
    int out = 0;
    for (int i = 0; i < digits; ++i) {
      const char c = take();
      if (!is_digit(c)) fail();
      out = out * 10 + (c - '0');
    }
    if (out > max) fail();
    return out;
  }
  // Parses optional fractional seconds, truncating to nanoseconds.
  Nanoseconds fraction() {
    if (!text_.starts_with('.')) return {};
    take();
    Nanoseconds out{};
    for (Nanoseconds unit = 100ms; !text_.empty() && is_digit(text_.front()); unit /= 10) {
      out += unit * (take() - '0');
    }
    return out;
  }

 private:
  void fail() { failed_ = true; }

  std::string_view text_;
  bool failed_ = false;
};

// Parses a UTC offset such as "Z" or "+01:00".
Nanoseconds scan_offset(Scanner& scanner) {
  const char sign = scanner.take();
  if (sign == 'Z' || sign == 'z') return {};
  if (sign != '+' && sign != '-') scanner.expect("");
  const std::chrono::hours hours(scanner.number(2, 23));
  scanner.expect(":");
  const Nanoseconds out = hours + std::chrono::minutes(scanner.number(2, 59));
  return sign == '-' ? -out : out;
}

}  // namespace

std::string rfc3339(Wall time) {
  using std::chrono::milliseconds;
  const std::chrono::sys_time<milliseconds> at(
      std::chrono::floor<milliseconds>(Nanoseconds(time.ns)));
  const sys_days day = std::chrono::floor<days>(at);
  const year_month_day date(day);
  const std::chrono::hh_mm_ss clock(at - day);
  char text[64];
  std::snprintf(text, sizeof text, "%04d-%02u-%02uT%02d:%02d:%02d.%03dZ", int{date.year()},
                unsigned{date.month()}, unsigned{date.day()},
                static_cast<int>(clock.hours().count()), static_cast<int>(clock.minutes().count()),
                static_cast<int>(clock.seconds().count()),
                static_cast<int>(clock.subseconds().count()));
  return text;
}

std::string rfc3339(std::chrono::system_clock::time_point time) {
  return rfc3339(Wall{Nanoseconds(time.time_since_epoch()).count()});
}

std::optional<Wall> parse_rfc3339(std::string_view text) {
  Scanner scanner(text);
  const std::chrono::year year(scanner.number(4, kLastYear));
  scanner.expect("-");
  const std::chrono::month month(static_cast<unsigned>(scanner.number(2, 12)));
  scanner.expect("-");
  const std::chrono::day day(static_cast<unsigned>(scanner.number(2, 31)));
  scanner.expect("Tt ");
  Nanoseconds clock = std::chrono::hours(scanner.number(2, 23));
  scanner.expect(":");
  clock += std::chrono::minutes(scanner.number(2, 59));
  scanner.expect(":");
  clock += std::chrono::seconds(scanner.number(2, 60));  // allow a leap second
  clock += scanner.fraction();
  clock -= scan_offset(scanner);
  const year_month_day date(year, month, day);
  if (!scanner.is_done() || !date.ok() || int{year} < kFirstYear) return std::nullopt;
  return Wall{} + (sys_days(date).time_since_epoch() + clock);
}

}  // namespace ginnel
