#include "base/problems.h"

#include <ginnel/remedy.h>
#include <gtest/gtest.h>

#include <fstream>
#include <set>

#include "base/problem_ids.h"

namespace ginnel {
namespace {

TEST(ProblemCodes, EachHasItsOwnName) {
  const std::vector<std::string_view> names = problem_code_names();
  EXPECT_EQ(std::set(names.begin(), names.end()).size(), names.size());
  EXPECT_EQ(ProblemCode("E_NO_ROUTER"), HealthCode::kNoRouter);
  EXPECT_EQ(ProblemCode("E_NO_QUORUM").errc(), Errc::kNoQuorum);
  EXPECT_EQ(ProblemCode(HealthCode::kNoRouter).errc(), std::nullopt);
}

TEST(ProblemCodes, ACodeOfALaterReleaseKeepsItsName) {
  const ProblemCode later("E_LATER");
  EXPECT_EQ(later.name(), "E_LATER");
  EXPECT_NE(later, ProblemCode("E_STILL_LATER"));
  EXPECT_EQ(later.errc(), std::nullopt);
  EXPECT_EQ(later.explanation(), "");
}

constexpr Remedy kLaterHint{9999};

TEST(Hints, EachHasItsOwnNameAndTwoCompleteWordings) {
  for (std::uint16_t number = 1; Remedy{number} < kLaterHint; ++number) {
    const Remedy hint{number};
    const std::string_view name = hint_name(hint);
    EXPECT_EQ(hint_from_name(name), name.empty() ? Remedy::kNone : hint) << number;
    for (const std::string& text :
         {command_hint(hint, {"a", "b"}), library_hint(hint, {"a", "b"})}) {
      EXPECT_EQ(text.empty(), name.empty()) << number;
      EXPECT_EQ(text.find_first_of("{}?"), text.npos) << text;
    }
  }
}

// Otherwise, a program and a daemon of different releases would show each other's hints wrongly.
TEST(Hints, KeepTheNumbersAndNamesOfThePreviousReleaseUnlessDeleted) {
  std::ifstream in(GINNEL_TESTDATA "/hints-0.5.0.txt");
  ASSERT_TRUE(in);
  std::uint16_t number = 0;
  for (std::string name; in >> number >> name;) {
    const bool is_deleted = hint_name(Remedy{number}).empty();
    EXPECT_EQ(hint_from_name(name), is_deleted ? Remedy::kNone : Remedy{number}) << name;
  }
}

TEST(Hints, AProgramGetsAPublicRemedyWithItsArguments) {
  const Error error =
      with_library_hint({Errc::kNoSubscriber, "text", Remedy::kSubscribe, {"jobs"}});
  EXPECT_EQ(error.hint, "call on_message() on that node, or run: ginnel sub jobs --consume");
  EXPECT_EQ(remedy_name(error.remedy), "subscribe");
  EXPECT_EQ(error.remedy_arguments, std::vector<std::string>{"jobs"});
}

TEST(Hints, AProgramGetsOnlyTheWordingOfAnInternalHint) {
  Error error{Errc::kUsage, "text", hints::kMoveWgClient, {"phone"}};
  error.hint = "the daemon's wording";
  EXPECT_EQ(remedy_name(error.remedy), "");
  error = with_library_hint(with_library_hint(error));  // an error can pass several edges
  EXPECT_EQ(error.hint, "give phone another gateway");
  EXPECT_EQ(error.remedy, Remedy::kNone);
  EXPECT_TRUE(error.remedy_arguments.empty());
}

TEST(Hints, TheDaemonsWordingStaysIfTheHintIsUnknown) {
  Error error{Errc::kUsage, "text", "advice"};
  EXPECT_EQ(with_library_hint(error).hint, "advice");
  error.remedy = kLaterHint;
  EXPECT_EQ(with_library_hint(error).hint, "advice");
}

TEST(Hints, ArgumentsAreNotInterpreted) {
  EXPECT_EQ(library_hint(hints::kChangeSetting, {"{1}", "{"}), "set {1} to { in ginnel.toml");
  EXPECT_EQ(library_hint(hints::kChangeSetting, {"a"}), "set a to ? in ginnel.toml");
}

TEST(Hints, AHubJoinsAgainAsAHub) {
  Error error{Errc::kRevoked, "text", Remedy::kJoinWithNewIdentity};
  EXPECT_TRUE(command_hint(error).starts_with("ginnel join --new"));
  adapt_remedy_for_hub(error);
  EXPECT_TRUE(command_hint(error).starts_with("ginnel join --hub --new"));

  error.set_remedy(Remedy::kSubscribe, {"jobs"});
  adapt_remedy_for_hub(error);
  EXPECT_EQ(error.remedy_arguments, std::vector<std::string>{"jobs"});
}

}  // namespace
}  // namespace ginnel
