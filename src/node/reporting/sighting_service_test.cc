#include "node/reporting/sighting_service.h"
#include "base/problem_ids.h"
#include "node/testing/administered_network.h"

namespace ginnel::node {
namespace {

class SightingServiceTest : public AdministeredNetwork {
 protected:
  SightingService& fetch(const std::string& name) {
    SightingService& service = at(name).sightings();
    EXPECT_TRUE(wire_.run(30s, [&] { return service.refresh(now()); }));
    return service;
  }
  // So long that a page has room for only a few nodes.
  static HealthReports::Problems problems_of(const std::string& name) {
    return {wire::Health::kProblemsMax,
            {HealthCode::kDisk, true, name + std::string(500, 'x'), "node " + name}};
  }
};

TEST_F(SightingServiceTest, AdminSeesEveryNodeThroughAnyHubThatItReaches) {
  for (int i = 0; i < 20; ++i) ASSERT_TRUE(add("n" + std::to_string(i), invite()));
  const auto cut = [&](const std::string& a, const std::string& b) {
    cuts_.insert(
        std::minmax(machines_[a]->host->endpoint.address, machines_[b]->host->endpoint.address));
  };
  wait(5s);
  machines_["n0"]->host->down = true;
  cut("n1", "hub");
  cut("n1", "hub-b");
  wait(120s);
  for (const auto& [name, machine] : machines_) at(name).health().set_problems(problems_of(name));
  wait(2s);
  cut("admin", "hub-b");  // it still appears online
  const SightingService& service = fetch("admin");
  EXPECT_TRUE(service.is_complete(now()));
  for (const auto& [name, machine] : machines_) {
    const auto seen = service.find(now(), id_of(name));
    ASSERT_TRUE(seen) << name;
    EXPECT_EQ(seen->is_online, name != "n0") << name;
    EXPECT_TRUE(name == "n0" ? !seen->problems : seen->problems == problems_of(name)) << name;
  }
  wait(10s);
  EXPECT_FALSE(service.find(now(), id_of("n2"))) << "nothing is pushed, so old results expire";
}

TEST_F(SightingServiceTest, HubsRespondOnlyToAdmins) {
  ASSERT_TRUE(add("bob", invite()));
  appoint("bob");
  EXPECT_TRUE(fetch("bob").find(now(), id_of("hub")));
  wait(10s);
  machines_["bob"]->host->down = true;  // so that it asks before it learns of the removal
  remove_admin("hub", "bob", {.keep_all = true});
  wait(1s);
  ASSERT_FALSE(at("bob").sightings().refresh(now()));
  machines_["bob"]->host->down = false;
  wait(4s);
  EXPECT_FALSE(at("bob").sightings().find(now(), id_of("hub")));
}

}  // namespace
}  // namespace ginnel::node
