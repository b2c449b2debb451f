#include "local_api/doc/codec.h"

#include <gmock/gmock.h>

namespace ginnel::doc {
namespace {

struct Leaf {
  std::string name;
  std::uint8_t weight = 7;
  GINNEL_FIELDS((name, or_null), weight)
};

struct Tree {
  std::vector<Leaf> leaves;
  std::string condition;
  std::optional<int> limit;
  std::optional<Nanoseconds> age;
  std::map<std::string, std::string> tags;
  Id id;
  Payload payload;
  GINNEL_FIELDS(leaves, (condition, omit_empty, "for"), (limit, omit_null), age, tags,
                (id, omit_empty), (payload, flatten))
};

TEST(Codec, EncodesEmptyValuesAsListed) {
  const Tree tree{.leaves = {Leaf()}};
  EXPECT_EQ(encode(tree), R"({"age":null,"leaves":[{"name":null,"weight":7}],"tags":{},"v":1})");
  EXPECT_EQ(encode_output(Tree()), R"({"v":1,"leaves":[],"age":null,"tags":{}})");
}

TEST(Codec, RoundTrips) {
  const std::string text =
      R"({"leaves":[{"name":"a\"\n","weight":255}],"for":"x","limit":0,"age":0.25,)"
      R"("tags":{"k":"v"},"id":"C0190c3f2-6f3a-8c1d-9e2b-0011223344ff","data_b64":"/wB4"})";
  const Tree tree = decode<Tree>(text).value();
  EXPECT_EQ(tree.age, 250ms);
  EXPECT_EQ(tree.payload.bytes, std::string("\xff\x00x", 3));
  EXPECT_EQ(encode_request(tree), text);
  EXPECT_EQ(decode<Payload>(R"({"data":"x"})").value().bytes, "x");
  EXPECT_EQ(decode<Payload>("{}").value().bytes, std::nullopt);
}

// Messages can be 16 MiB, and JSON escapes a control character as six bytes.
TEST(Codec, BoundsExpansionOfLargePayloads) {
  EXPECT_EQ(encode_request(Payload{"grüß dich"}), R"({"data":"grüß dich"})");
  for (const char c : {'\x01', '"', '\n', 'x'}) {
    const std::string data(std::size_t{1} << 20, c);
    const std::string text = encode(Payload{data});
    EXPECT_LT(text.size(), data.size() * 3 / 2);
    EXPECT_TRUE(decode<Payload>(text).value().bytes == data);
  }
}

TEST(Codec, ToleratesMissingAndUnknownKeys) {
  EXPECT_EQ(decode<Leaf>(R"({"name":null,"color":[]})").value().weight, 7);
}

TEST(Codec, NamesTheValueThatHasTheWrongType) {
  const std::pair<const char*, const char*> cases[] = {
      {"nonsense", ": the document must be an object"},
      {"[1]", ": the document must be an object"},
      {R"({"leaves":7})", ": leaves must be an array"},
      {R"({"leaves":[1]})", ": leaves[0] must be an object"},
      {R"({"leaves":[{},{"name":1},{}]})", ": leaves[1].name must be a string"},
      {R"({"leaves":[{"weight":256}]})", "weight must be a smaller integer"},
      {R"({"leaves":[{"weight":-1}]})", "weight must be 0 or more"},
      {R"({"limit":1.5})", ": limit must be an integer"},
      {R"({"limit":18446744073709551615})", ": limit must be a smaller integer"},
      {R"({"age":1e300})", ": age must be a shorter duration"},
      {R"({"tags":{"k":true}})", ": tags.k must be a string"},
      {R"({"id":"C1"})", ": id must be an Id"},
      {R"({"data_b64":"!"})", "valid base64 in data_b64"}};
  for (const auto& [text, problem] : cases) {
    const auto tree = decode<Tree>(text);
    ASSERT_FALSE(tree) << text;
    EXPECT_THAT(tree.error().text, testing::EndsWith(problem));
  }
}

TEST(Codec, EscapesStringsAndKeysForTerminal) {
  const auto tree = decode<Tree>(R"({"tags":{"\u001b":"\u0007"}})", Strings::kPrintable);
  EXPECT_EQ(tree.value().tags.at("\\u001b"), "\\u0007");
}

TEST(Codec, ReplacesInvalidUtf8) {
  EXPECT_EQ(encode_request(Object{{"a", "\xff"}, {"b", Object{{"c", 1}}}}),
            "{\"a\":\"\xef\xbf\xbd\",\"b\":{\"c\":1}}");
}

TEST(Codec, LosslessEncodingRejectsInvalidUtf8InKeysAndValues) {
  using Lists = std::map<std::string, std::vector<std::string>>;
  EXPECT_EQ(encode_lossless(Lists{{"a", {"é"}}}), R"({"a":["é"]})");
  EXPECT_EQ(encode_lossless(Lists{{"a", {"\xff"}}}), std::nullopt);
  EXPECT_EQ(encode_lossless(Lists{{"\xff", {"a"}}}), std::nullopt);
}

}  // namespace
}  // namespace ginnel::doc
