#include "daemon/api/wg_choices.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "base/rng.h"

namespace ginnel::daemon {
namespace {

using ::testing::ElementsAre;

doc::WgExport offered_settings(bool uses_exit) {
  doc::WgExport out;
  out.allowed_ips = {"10.66.0.0/16", "192.168.7.0/24"};
  if (uses_exit) out.allowed_ips = {"0.0.0.0/0", "::/0"};
  out.dns = {"10.66.0.1", "home.ginnel.internal"};
  return out;
}

doc::WgExportRequest random_export_request(Rng& rng) {
  const std::vector<std::string> fallbacks[] = {
      {"none"},        {"192.0.2.53"}, {"192.0.2.53", "2001:db8::53"},
      {"192.168.7.1"}, {"127.0.0.1"},  {"dns.example"}};
  doc::WgExportRequest out;
  out.exit = rng.below(4) == 0;
  out.no_exit = rng.below(3) == 0;
  out.no_dns = rng.below(4) == 0;
  if (rng.below(2) == 0) out.fallback_dns = fallbacks[rng.below(std::size(fallbacks))];
  return out;
}

// Each export starts from the settings of the last one that succeeded, as with --replace.
TEST(WgChoices, ResolversAreThoseLastChosenUnlessTheClientUsesAnExitNode) {
  Rng rng = Rng::from_seed(85);
  records::WgChoices stored;
  bool uses_exit = false;
  std::vector<std::string> chosen = offered_settings(false).dns;
  int exports = 0;
  for (int step = 0; step < 2000; ++step) {
    const doc::WgExportRequest request = random_export_request(rng);
    const auto choices = merge_choices(request, stored);
    if (!choices) continue;
    doc::WgExport settings = offered_settings(choices->uses_exit);
    const auto profile = apply_choices(request, *choices, settings);
    if (!profile) continue;
    ++exports;
    stored = profile->choices;

    if (request.exit || request.no_exit) uses_exit = request.exit;
    if (request.no_dns) chosen.clear();
    if (!request.fallback_dns.empty()) {
      chosen = offered_settings(false).dns;
      chosen.insert(chosen.begin() + 1, request.fallback_dns.begin(), request.fallback_dns.end());
      std::erase(chosen, "none");
    }
    ASSERT_EQ(stored.uses_exit, uses_exit) << step;
    ASSERT_EQ(settings.dns, uses_exit ? offered_settings(true).dns : chosen) << step;
    ASSERT_EQ(profile->has_dns, !settings.dns.empty()) << step;
    for (const char* unusable : {"192.168.7.1", "127.0.0.1", "dns.example"})
      ASSERT_EQ(std::ranges::count(settings.dns, unusable), 0) << step;
  }
  EXPECT_GT(exports, 500);
}

TEST(WgChoices, ExitNodeNeedsTheGatewaysResolver) {
  doc::WgExport settings = offered_settings(true);
  settings.dns.clear();
  EXPECT_FALSE(apply_choices({}, {.uses_exit = true}, settings));
}

TEST(WgChoices, NoExitIsNotSilentlyOverriddenByThePolicy) {
  doc::WgExport settings = offered_settings(true);
  doc::WgExportRequest request;
  EXPECT_TRUE(apply_choices(request, {}, settings));
  request.no_exit = true;
  EXPECT_FALSE(apply_choices(request, {}, settings));
}

TEST(WgChoices, GatewayInsideItsOwnTunnelIsPointedOut) {
  for (const bool uses_exit : {false, true}) {
    doc::WgExport settings = offered_settings(uses_exit);
    settings.node.endpoint = "192.168.7.1:7700";
    ASSERT_TRUE(apply_choices({}, {.uses_dns = false}, settings));
    EXPECT_EQ(settings.notes.size(), uses_exit ? 0u : 1u);
  }
}

TEST(WgChoices, MissingFallbackIsPointedOutAndNotFilledIn) {
  doc::WgExport settings = offered_settings(false);
  ASSERT_TRUE(apply_choices({}, {}, settings));
  EXPECT_THAT(settings.dns, ElementsAre("10.66.0.1", "home.ginnel.internal"));
  EXPECT_THAT(settings.notes, ElementsAre(::testing::HasSubstr("--fallback-dns")));
}

}  // namespace
}  // namespace ginnel::daemon
