#include "api/library_errors.h"

#include <gtest/gtest.h>

#include "base/hub_errors.h"

namespace ginnel::api {
namespace {

TEST(LibraryErrors, NoCodeKeepsACommand) {
  for (int number = 0; number <= static_cast<int>(Errc::kInternal); ++number) {
    const auto code = static_cast<Errc>(number);
    if (code == Errc::kReplyFailed) continue;
    for (const char* advice : {"ginnel doctor", "sudo ginnel status", "run `ginnel invite`",
                               "add --yes", "wait; or see (ginnel hubs)"}) {
      const Error error = reword_for_library({code, "the cause; run `ginnel revoke x`", advice});
      EXPECT_EQ(error.code, code);
      EXPECT_EQ(error.text, "the cause; see admin().revoke()");
      EXPECT_FALSE(mentions_command(error.hint)) << error.hint;
    }
  }
}

TEST(LibraryErrors, HubDiagnosesKeepTheirCauseAndSomeAdvice) {
  for (const Errc code :
       {Errc::kHubUnreachable, Errc::kHubName, Errc::kClock, Errc::kHandshake, Errc::kCertificate,
        Errc::kRevoked, Errc::kDuplicateIdentity, Errc::kDenied, Errc::kVersion}) {
    const Error original = make_hub_error(code, "hub-a");
    const Error error = reword_for_library(original);
    EXPECT_EQ(error.text, original.text);
    EXPECT_NE(error.hint, "") << original.hint;
    EXPECT_FALSE(mentions_command(error.hint)) << error.hint;
  }
}

TEST(LibraryErrors, OnlyClausesWithCommandsChange) {
  EXPECT_EQ(reword_for_library({Errc::kUnknownPeer, "", "check the name; see `ginnel peers`"}).hint,
            "check the name; peers() lists the known peers");
  for (const char* hint :
       {"install the same version of ginnel on both", "check /var/lib/ginnel first"})
    EXPECT_EQ(reword_for_library({Errc::kVersion, "", hint}).hint, hint);
}

TEST(LibraryErrors, ApplicationTextsAreUntouched) {
  const std::string text = "failed; run `ginnel status`";
  EXPECT_EQ(reword_for_library({Errc::kReplyFailed, text, ""}).text, text);
}

}  // namespace
}  // namespace ginnel::api
