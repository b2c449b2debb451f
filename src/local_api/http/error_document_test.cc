#include "local_api/http/error_document.h"

#include <ginnel/remedy.h>

#include <gtest/gtest.h>

#include "base/problem_ids.h"

namespace ginnel::local_api {
namespace {

TEST(ErrorDocument, HasDocumentedKeys) {
  EXPECT_EQ(error_document({Errc::kUnknownPeer, "no peer \"x\"", "ginnel peers"}),
            R"({"v":1,"error":{"code":"E_UNKNOWN_PEER","text":"no peer \"x\"",)"
            R"("hint":"ginnel peers","exit":5}})");
}
TEST(ErrorDocument, RoundTripsAllCodes) {
  for (int i = 0; i <= static_cast<int>(Errc::kInternal); ++i) {
    const Error error{static_cast<Errc>(i), "t", "h"};
    const auto parsed = parse_error_document(error_document(error));
    ASSERT_TRUE(parsed);
    EXPECT_EQ(parsed->code, error.code) << code_name(error.code);
    EXPECT_EQ(parsed->text, "t");
    EXPECT_EQ(parsed->hint, "h");
    EXPECT_GE(http_status(error.code), 400);
  }
}
TEST(ErrorDocument, PreservesNameOfUnknownCode) {
  const auto error = parse_error_document(R"({"v":1,"error":{"code":"E_NEW","text":"t"}})");
  EXPECT_EQ(error->code, Errc::kInternal);
  EXPECT_EQ(error->text, "t (E_NEW)");
}
TEST(ErrorDocument, RejectsOtherJson) {
  for (const char* text : {"", "{", "[]", "7", "{}", R"({"error":7})"})
    EXPECT_FALSE(parse_error_document(text)) << text;
}
TEST(ErrorDocument, ToleratesInvalidUtf8) {
  EXPECT_TRUE(parse_error_document(error_document({Errc::kFile, "a\xff\xfe", ""})));
}

TEST(ErrorDocument, CarriesTheRemedyByNameWithItsWording) {
  const std::string json = error_document({Errc::kTimeout, "t", Remedy::kDiagnosePeer, {"bob"}});
  EXPECT_EQ(json, R"({"v":1,"error":{"code":"E_TIMEOUT","text":"t","hint":"ginnel why bob",)"
                  R"("remedy":"diagnose_peer","remedy_arguments":["bob"],"exit":6}})");
  const Error parsed = parse_error_document(json).value();
  EXPECT_EQ(parsed.remedy, Remedy::kDiagnosePeer);
  EXPECT_EQ(parsed.remedy_arguments, std::vector<std::string>{"bob"});
}

TEST(ErrorDocument, UnknownRemedyKeepsTheHint) {
  const Error parsed =
      parse_error_document(R"({"error":{"code":"E_USAGE","hint":"h","remedy":"later"}})").value();
  EXPECT_EQ(parsed.remedy, Remedy::kNone);
  EXPECT_EQ(parsed.hint, "h");
}

// An attached library needs the name to put the hint into its own words.
TEST(ErrorDocument, CarriesAnInternalHintByName) {
  const std::string json = error_document({Errc::kUsage, "t", hints::kRetire, {"bob"}});
  EXPECT_EQ(json, R"({"v":1,"error":{"code":"E_USAGE","text":"t",)"
                  R"("hint":"ginnel revoke --retire bob",)"
                  R"("remedy":"retire","remedy_arguments":["bob"],"exit":2}})");
  EXPECT_EQ(with_library_hint(parse_error_document(json).value()).hint,
            "retire bob instead; see admin().revoke()");
}

}  // namespace
}  // namespace ginnel::local_api
