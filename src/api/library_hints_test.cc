#include "api/library_hints.h"

#include <ginnel/remedy.h>
#include <gtest/gtest.h>

#include "base/remedies.h"

namespace ginnel::api {
namespace {

TEST(LibraryHints, EveryRemedyHasItsOwnNameAndAWording) {
  for (std::uint32_t number = 1; number <= UINT16_MAX; ++number) {
    const auto remedy = static_cast<Remedy>(number);
    const std::string_view name = remedy_name(remedy);
    if (name.empty()) continue;
    EXPECT_EQ(remedy_from_name(name), remedy) << name;
    EXPECT_LT(name.size(), 48u) << "must fit in ginnel_error: " << name;
    const std::string hint = library_hint(remedy, {"a", "b"});
    EXPECT_NE(hint, "") << name;
    EXPECT_EQ(hint.find_first_of("{}?"), hint.npos) << hint;
  }
}

TEST(LibraryHints, RemedyReplacesTheDaemonsWording) {
  Error error{Errc::kUnknownPeer, "no peer named bob", Remedy::kListPeers};
  error.hint = "run `ginnel peers`";
  EXPECT_EQ(library_hint(error), library_hint(Remedy::kListPeers, {}));
}

TEST(LibraryHints, HintStaysWithoutAKnownRemedy) {
  Error error{Errc::kUsage, "text", "advice"};
  EXPECT_EQ(library_hint(error), "advice");
  error.remedy = Remedy{kRemedyNumberLimit};
  EXPECT_EQ(library_hint(error), "advice");
}

TEST(LibraryHints, ArgumentsAreNotInterpreted) {
  EXPECT_EQ(library_hint(Remedy::kChangeSetting, {"{1}", "{"}), "set {1} to { in ginnel.toml");
  EXPECT_EQ(library_hint(Remedy::kChangeSetting, {"a"}), "set a to ? in ginnel.toml");
}

}  // namespace
}  // namespace ginnel::api
