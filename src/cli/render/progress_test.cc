#include "cli/render/progress.h"

#include <gtest/gtest.h>

#include <chrono>

namespace ginnel::cli {
namespace {

using namespace std::chrono_literals;

constexpr Instant kBegin{1'000'000'000};

TEST(Progress, ShowsNamePercentRateAndEta) {
  Progress progress("cat.jpg", 100'000'000);
  progress.update(kBegin, 0);
  progress.update(kBegin + 2s, 25'000'000);
  EXPECT_EQ(progress.line(kBegin + 2s, 80, false), "cat.jpg   25%  100Mbit/s  0:06");
}

TEST(Progress, Reaches100PercentOnlyWhenVerified) {
  Progress progress("a", 1000);
  progress.update(kBegin, 1000);
  EXPECT_NE(progress.line(kBegin, 80, false).find(" 99%"), std::string::npos);
  EXPECT_NE(progress.line(kBegin, 80, true).find("100%"), std::string::npos);
  EXPECT_NE(Progress("empty", 0).line(kBegin, 80, true).find("100%"), std::string::npos);
}

TEST(Progress, RateUsesRecentWindow) {
  Progress progress("a", 1'000'000'000);
  for (int second = 0; second <= 10; ++second)
    progress.update(kBegin + second * 1s, static_cast<std::uint64_t>(second) * 10'000'000);
  for (int second = 11; second <= 20; ++second) progress.update(kBegin + second * 1s, 100'000'000);
  EXPECT_EQ(progress.line(kBegin + 20s, 80, false), "a   10%  0bit/s  -:--");
}

TEST(Progress, CoalescesRapidUpdates) {
  Progress progress("a", 2'000'000);
  for (int i = 0; i <= 1'000'000; ++i)
    progress.update(kBegin + i * 1us, static_cast<std::uint64_t>(i));
  EXPECT_EQ(progress.line(kBegin + 1s, 80, false), "a   50%  8.0Mbit/s  0:01");
}

TEST(Progress, TruncatesAtCharacterBoundary) {
  const Progress progress("ääääääääääääääääääää", 1000);
  for (std::size_t columns = 0; columns < 60; ++columns) {
    const std::string line = progress.line(kBegin, columns, false);
    std::size_t shown = 0;
    for (const char c : line) shown += (static_cast<unsigned char>(c) & 0xc0) != 0x80;
    EXPECT_LE(shown, columns);
    EXPECT_TRUE(line.empty() || (static_cast<unsigned char>(line[0]) & 0xc0) != 0x80);
    EXPECT_EQ(line.find("ä\xc3 "), std::string::npos);
  }
}

TEST(Progress, EscapesControlCharacters) {
  EXPECT_TRUE(Progress("two\nlines\x1b[31m", 1)
                  .line(kBegin, 80, false)
                  .starts_with("two\\nlines\\u001b[31m "));
}

}  // namespace
}  // namespace ginnel::cli
