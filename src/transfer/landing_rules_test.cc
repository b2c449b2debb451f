#include "transfer/landing_rules.h"

#include <gtest/gtest.h>

namespace ginnel::transfer {
namespace {

std::optional<Why> why(std::string name, std::string folder = "") {
  const auto refusal = refusal_of({.name = std::move(name), .folder = std::move(folder)});
  return refusal ? std::optional(refusal->why) : std::nullopt;
}

TEST(LandingRules, APartLiesBesideItsFileUnderANameOfItsOwn) {
  EXPECT_EQ(part_name("a.txt"), ".a.txt.ginnel-part");
}

// docs/cli.md: "File names travel as bytes, without `/` and control characters."
TEST(LandingRules, AnyBytesButASlashAndControlCharactersAreAName) {
  for (const std::string name : {"a", "-rf", "…", "\xff\xfe", " "})
    EXPECT_EQ(why(name), std::nullopt) << name;
  for (const std::string& name :
       {std::string("a/b"), std::string("/"), std::string("."), std::string(".."),
        std::string("a\0b", 3), std::string("two\nlines"), std::string("\x1b[2J")})
    EXPECT_EQ(why(name), Why::kDenied) << name;
}

// .ssh/authorized_keys, .bashrc, .git/hooks: programs obey the contents of such files.
TEST(LandingRules, ANameThatBeginsWithADotIsTakenOnlyInsideAFolderThatIsSent) {
  EXPECT_EQ(why(".bashrc"), Why::kDenied);
  EXPECT_EQ(why("authorized_keys", ".ssh"), Why::kDenied);
  EXPECT_EQ(why("post-checkout", "project/.git/hooks"), Why::kDenied);
  const auto in_tree = [](std::string name, std::string tree) {
    return refusal_of({.name = std::move(name), .tree = std::move(tree)}).has_value();
  };
  EXPECT_FALSE(in_tree(".gitignore", "project"));
  EXPECT_FALSE(in_tree("HEAD", "project/.git"));
  EXPECT_TRUE(in_tree("authorized_keys", ".ssh"));
  EXPECT_TRUE(in_tree("x", "project/.y.ginnel-part"));
  EXPECT_TRUE(refusal_of({.kind = Kind::kTree, .name = ".ssh"}));
}

TEST(LandingRules, ALinkLeadsToWhatTravelsWithIt) {
  for (const std::string inner : {"file", "folder/file", ".git", "../other", "../b/c", "."})
    EXPECT_TRUE(is_inner_link(inner, "top/a")) << inner;
  // The last one: `b` may be a link itself, so `..` after it may lead anywhere.
  for (const std::string outer : {"/etc/passwd", "../..", "../../x", "", "b/../../../x", "b/.."})
    EXPECT_FALSE(is_inner_link(outer, "top/a")) << outer;
  EXPECT_FALSE(is_inner_link("..", "top"));
  EXPECT_FALSE(is_inner_link("file", ""));
}

TEST(LandingRules, FoldersWithinEachOtherHaveALimit) {
  std::string deep = "a";
  for (std::size_t i = 1; i < kDepthMax; ++i) deep += "/a";
  EXPECT_EQ(why("x", deep), std::nullopt);
  EXPECT_EQ(why("x", deep + "/a"), Why::kDenied);
}

TEST(LandingRules, NobodyElseAddsToAFolderThatIsUnderWay) {
  EXPECT_NE(tree_part_name("a", "alice"), tree_part_name("a", "mallory"));
}

// docs/cli.md: "absolute paths and `..` are refused by the receiver".
TEST(LandingRules, AFolderIsBelowTheReceiversOrRefused) {
  using Names = std::vector<std::string>;
  EXPECT_EQ(folder_names(""), Names());
  EXPECT_EQ(folder_names("."), Names());
  EXPECT_EQ(folder_names("a//b/./c/"), (Names{"a", "b", "c"}));
  EXPECT_EQ(folder_names("..a/b.."), (Names{"..a", "b.."}));
  EXPECT_EQ(folder_names("a\nb"), std::nullopt);
  for (const std::string& folder :
       {std::string("/a"), std::string("/"), std::string(".."), std::string("a/../b"),
        std::string("a/.."), std::string("a\0b", 3)}) {
    EXPECT_EQ(folder_names(folder), std::nullopt) << folder;
    EXPECT_EQ(why("x", folder), Why::kDenied) << folder;
  }
}

TEST(LandingRules, TheNameOfAPartIsNobodysToChoose) {
  EXPECT_EQ(why(".x.ginnel-part"), Why::kDenied);
  EXPECT_EQ(why("x.ginnel-part"), std::nullopt);
}

TEST(LandingRules, ANameWhosePartHasNoNameIsTooLong) {
  const std::size_t longest = kNameBytesMax - part_name("").size();
  EXPECT_EQ(why(std::string(longest, 'x')), std::nullopt);
  EXPECT_EQ(why(std::string(longest + 1, 'x')), Why::kFile);
}

}  // namespace
}  // namespace ginnel::transfer
