#include "daemon/etcd/campaign.h"

#include <gtest/gtest.h>

#include <map>

#include "local_api/doc/json_util.h"

namespace ginnel::etcd {
namespace {

using nlohmann::json;

// Leases expire only on demand. A copy is a snapshot.
class FakeEtcd {
 public:
  std::string call(const Request& request) {
    const json body = json::parse(request.body);
    if (request.path == "/v3/kv/txn") return transact(body).dump();
    if (request.path == "/v3/lease/grant")
      return dump({{"ID", std::to_string(++leases_)}, {"TTL", ttl}});
    const bool is_alive = std::stoi(string_at(body, "ID")) > expired_;
    return dump({{"result", {{"ID", body["ID"]}, {"TTL", is_alive ? ttl : "0"}}}});
  }
  void expire_leases() {
    expired_ = leases_;
    revision += std::erase_if(keys_, [](auto& key) { return key.second["lease"] != "0"; });
  }

  std::uint64_t revision = 1;
  std::string ttl = "3";

 private:
  json transact(const json& body) {
    bool succeeded = true;
    for (const json& condition : body["compare"]) {
      const auto key = keys_.find(string_at(condition, "key"));
      succeeded &= string_at(condition, "mod_revision") ==
                   (key == keys_.end() ? "0" : string_at(key->second, "mod_revision"));
    }
    const std::uint64_t next = revision + 1;
    json responses;
    for (const json& operation : body[succeeded ? "success" : "failure"]) {
      if (json written = child(operation, "request_put"); written.is_object()) {
        written["mod_revision"] = std::to_string(revision = next);
        keys_[string_at(written, "key")] = written;
        continue;
      }
      json& range = responses.emplace_back()["response_range"] = json::object();
      const auto key = keys_.find(string_at(operation["request_range"], "key"));
      if (key != keys_.end()) range["kvs"].push_back(key->second);
    }
    return {{"header", {{"revision", std::to_string(revision)}}},
            {"succeeded", succeeded},
            {"responses", responses}};
  }

  std::map<std::string, json> keys_;
  int leases_ = 0;
  int expired_ = 0;
};

class CampaignTest : public ::testing::Test {
 protected:
  Campaign hub(std::string id, std::uint64_t high_water = 0, std::uint64_t floor = 0) {
    return Campaign({std::move(id), "net/", 3s, high_water, floor,
                     [this](const std::string& other) { return other != revoked_; }});
  }
  // Makes `count` calls, and returns what the last one observed.
  std::optional<Observation> step(Campaign& campaign, int count = 1) {
    std::optional<Observation> last;
    while (count-- > 0) {
      now_ = std::max(now_, campaign.due());
      const std::string response = etcd_.call(campaign.next_request(now_));
      now_ = now_ + 10ms;
      EXPECT_TRUE(campaign.handle_response(now_, response));
      last = campaign.poll_observation();
    }
    return last;
  }
  Observation elect(Campaign& campaign) { return step(campaign, 3).value(); }
  Observation token(Campaign& campaign) {
    campaign.request_token();
    return step(campaign).value();
  }

  Instant now_{1'000'000'000};
  FakeEtcd etcd_;
  std::string revoked_;
  Campaign a_ = hub("a");
  Campaign b_ = hub("b");
};

TEST_F(CampaignTest, OneOfTwoConcurrentCandidatesWins) {
  step(b_, 2);
  const Observation won = elect(a_);
  const Observation lost = step(b_).value();
  EXPECT_EQ(lost.master, "a");
  EXPECT_EQ(lost.fence, won.fence);
  EXPECT_TRUE(a_.resignation());
  EXPECT_FALSE(b_.resignation());
}

TEST_F(CampaignTest, LeadsWithoutGapsAtShortestAndLongestTtl) {
  for (const std::chrono::seconds ttl : {2s, 60s}) {
    etcd_.expire_leases();
    etcd_.ttl = std::to_string(ttl.count());
    Campaign campaign({"a", "net/", ttl, 0, 0, [](const std::string&) { return true; }});
    Instant valid_until = elect(campaign).valid_until;
    for (const Instant end = now_ + 2 * ttl; now_ < end;) {
      const auto seen = step(campaign);
      ASSERT_GT(valid_until, now_);
      if (seen) valid_until = seen->valid_until;
      ASSERT_LT(valid_until, now_ + ttl);
    }
  }
}

TEST_F(CampaignTest, TokensAreRevisions) {
  etcd_.revision = 40;
  EXPECT_EQ(elect(a_).fence, 41u);
  etcd_.revision = 50;
  EXPECT_EQ(token(a_).token, 51u);
  a_.request_confirmation();
  EXPECT_LE(a_.due(), now_);
  EXPECT_EQ(step(a_).value().token, 0u);
  EXPECT_EQ(etcd_.revision, 51u);
}

TEST_F(CampaignTest, KeepAliveCountsFromItsSendTimeAndOnlyAfterARead) {
  elect(a_);
  const Instant sent = a_.due();
  EXPECT_FALSE(step(a_));
  EXPECT_EQ(step(a_).value().valid_until, sent + 2625ms);
}

TEST_F(CampaignTest, DeposedMasterGetsNoToken) {
  const auto first = elect(a_).fence;
  etcd_.expire_leases();
  EXPECT_GT(elect(b_).fence, first);
  const Observation seen = token(a_);
  EXPECT_EQ(seen.master, "b");
  EXPECT_EQ(seen.token, 0u);
}

TEST_F(CampaignTest, StepsDownAndCampaignsAgainWhenTheLeaseExpires) {
  const auto first = elect(a_).fence;
  etcd_.expire_leases();
  const Observation lost = step(a_, 2).value();
  EXPECT_LT(lost.valid_until, now_);
  EXPECT_GT(step(a_, 2).value().fence, first);
}

TEST_F(CampaignTest, LeadsAfterAClaimWhoseResponseWasLost) {
  step(a_, 2);
  etcd_.call(a_.next_request(now_));
  a_.handle_failure(now_);
  EXPECT_GT(step(a_).value().valid_until, now_ + 1s);
}

TEST_F(CampaignTest, DoesNotLeadWithTheKeyOfAnEarlierIncarnation) {
  elect(a_);
  Campaign restarted = hub("a");
  const Observation seen = elect(restarted);
  EXPECT_LT(seen.valid_until, now_);
}

TEST_F(CampaignTest, TokensIncreaseAfterEtcdIsRestoredOrReplaced) {
  elect(a_);
  for (const FakeEtcd& older : {etcd_, FakeEtcd()}) {
    token(a_);
    const auto last = token(a_).token;
    etcd_ = older;
    EXPECT_EQ(token(a_).token, 0u);
    EXPECT_GT(step(a_, 2).value().fence, last);
  }
}

TEST_F(CampaignTest, FloorAppliesOnlyWhenElected) {
  elect(a_);
  Campaign restarted = hub("c", 0, 1000);
  EXPECT_EQ(elect(restarted).master, "a");
  etcd_.expire_leases();
  EXPECT_EQ(elect(restarted).fence, 1001u);
  etcd_.expire_leases();
  EXPECT_GT(elect(b_).fence, 1001u);
}

TEST_F(CampaignTest, ReplacesAMasterWhoseTokensAreTooLow) {
  elect(a_);
  Campaign former_voter = hub("c", 1000);
  EXPECT_GT(elect(former_voter).fence, 1000u);
}

TEST_F(CampaignTest, RevokedHubIsReplacedAndDoesNotCampaign) {
  elect(a_);
  revoked_ = "a";
  EXPECT_EQ(elect(b_).master, "b");
  etcd_.expire_leases();
  const auto revision = etcd_.revision;
  step(a_, 10);
  EXPECT_EQ(etcd_.revision, revision);
}

TEST_F(CampaignTest, MalformedResponseIsRetriedAfterADelay) {
  elect(a_);
  for (const char* body : {"", "[]", "{}", R"({"responses":[1,2]})", R"({"error":{}})"}) {
    a_.next_request(now_ = now_ + 200ms);
    EXPECT_FALSE(a_.handle_response(now_, body));
    a_.request_confirmation();
    EXPECT_GT(a_.due(), now_);
    EXPECT_FALSE(a_.poll_observation());
    EXPECT_TRUE(a_.resignation());
  }
}

}  // namespace
}  // namespace ginnel::etcd
