#include "node/paths/hub_client/hub_diagnosis.h"

#include <ginnel/remedy.h>

#include <gtest/gtest.h>

#include "base/problem_ids.h"

namespace ginnel::node {
namespace {

using wire::RejectCode;

Errc code_of(HubSymptoms symptoms) {
  symptoms.hub = "hub-a";
  return diagnose_hub(symptoms).code;
}

TEST(HubDiagnosis, MapsSymptomsToErrorCodes) {
  EXPECT_EQ(code_of({}), Errc::kHubUnreachable);
  EXPECT_EQ(code_of({.has_address = false}), Errc::kHubName);
  EXPECT_EQ(code_of({.responds = true}), Errc::kHandshake);
  EXPECT_EQ(code_of({.rejection = RejectCode::kRevoked, .responds = true}), Errc::kRevoked);
  EXPECT_EQ(code_of({.rejection = RejectCode::kNotAllowed}), Errc::kDenied);
  EXPECT_EQ(code_of({.rejection = RejectCode::kCertificateExpired}), Errc::kCertificate);
  EXPECT_EQ(code_of({.rejection = RejectCode::kDuplicateIdentity}), Errc::kDuplicateIdentity);
  EXPECT_EQ(code_of({.wrong_network = true}), Errc::kWrongNetwork);
}

TEST(HubDiagnosis, PrefersClockSkewAsRootCause) {
  EXPECT_EQ(code_of({.rejection = RejectCode::kCertificateExpired, .clock_ahead = -365 * 86400s}),
            Errc::kClock);
  EXPECT_EQ(code_of({.rejection = RejectCode::kStaleEpoch, .clock_ahead = 3600s}), Errc::kClock);
  EXPECT_EQ(code_of({.responds = true, .clock_ahead = 3600s}), Errc::kClock);
  EXPECT_EQ(code_of({.rejection = RejectCode::kCertificateExpired, .clock_ahead = 1s}),
            Errc::kCertificate);
  EXPECT_EQ(code_of({.rejection = RejectCode::kRevoked, .clock_ahead = 3600s}), Errc::kRevoked);
}

TEST(HubDiagnosis, UsesHubSpecificHint) {
  const HubSymptoms peer{.rejection = RejectCode::kRevoked};
  HubSymptoms hub = peer;
  hub.is_local_hub = true;
  EXPECT_TRUE(diagnose_hub(peer).remedy_arguments.empty());
  EXPECT_EQ(diagnose_hub(hub).remedy, diagnose_hub(peer).remedy);
  EXPECT_EQ(diagnose_hub(hub).remedy_arguments, std::vector<std::string>{"hub"});
}

TEST(HubDiagnosis, SuggestsHubMovedOnlyWithoutOtherHubs) {
  EXPECT_EQ(diagnose_hub({.hub = "hub-a"}).remedy, Remedy::kNone);
  EXPECT_EQ(diagnose_hub({.hub = "hub-a", .no_hub_online = true}).remedy,
            hints::kCheckHubOrItsAddress);
}

TEST(HubDiagnosisTracker, ReportsEachPersistentErrorOnce) {
  HubDiagnosisTracker tracker;
  const Instant start{};
  std::map<std::string, Error> errors{{"hub-a", make_hub_error(Errc::kHubUnreachable, "hub-a")}};
  EXPECT_TRUE(tracker.update(start, errors).empty());
  const auto reported = tracker.update(start + HubDiagnosisTracker::kReportDelay, errors);
  ASSERT_EQ(reported.size(), 1u);
  EXPECT_EQ(reported.front().code, Errc::kHubUnreachable);
  EXPECT_TRUE(tracker.update(start + 60s, errors).empty());
  errors["hub-a"] = make_hub_error(Errc::kRevoked, "hub-a");
  EXPECT_TRUE(tracker.update(start + 61s, errors).empty());
  EXPECT_EQ(tracker.update(start + 64s, errors).size(), 1u);
  EXPECT_TRUE(tracker.update(start + 65s, {}).empty());
  EXPECT_FALSE(tracker.next_check());
}

}  // namespace
}  // namespace ginnel::node
