#include "daemon/web_ui/feed.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <map>

#include "local_api/http/page.h"

namespace ginnel::web_ui {
namespace {

using local_api::Responder;

struct Viewer : local_api::Exchange {
  bool try_write_line(std::string line) override {
    if (!is_slow) lines.push_back(std::move(line));
    return !is_slow;
  }
  void finish() override { is_closed = true; }
  bool cancelled() const override { return is_closed; }
  bool write_line(std::string) override { return false; }
  void note(std::string) override {}
  void respond(int, std::string, std::string_view) override {}
  void begin() override {}
  void on_cancelled(std::function<void()>) override {}

  auto count_status(const std::string& status) const {
    return std::ranges::count(lines, "event: status\ndata: " + status + "\n");
  }
  std::vector<std::string> lines;
  bool is_slow = false;
  bool is_closed = false;
};

// The fake node responds only to /v1/status.
class FeedTest : public testing::Test {
 protected:
  std::shared_ptr<Viewer> open() {
    const auto viewer = std::make_shared<Viewer>();
    return feed_.add(Responder(viewer)) ? viewer : nullptr;
  }
  void run(Nanoseconds time, bool is_network_large = false) {
    for (auto ticks = time / Feed::kTick; ticks > 0; --ticks) feed_.tick(is_network_large);
  }

  std::string status_ = "1";
  std::map<std::string, int> fetches_;
  Feed feed_{[this](const local_api::Request& request, const Responder& responder) {
    const std::string path(local_api::path_of(request.target));
    ++fetches_[path];
    if (path == "/v1/status") responder.ok(status_);
  }};
};

TEST_F(FeedTest, FetchesOnceAndSendsOnlyChanges) {
  const auto first = open();
  run(1s);
  const auto second = open();
  EXPECT_EQ(second->count_status("1"), 1);
  run(9s);
  EXPECT_EQ(fetches_["/v1/status"], 10);
  EXPECT_EQ(first->count_status("1"), 1);
}

TEST_F(FeedTest, DoesNotRefetchWhilePending) {
  open();
  run(60s);
  EXPECT_EQ(fetches_["/v1/map"], 1);
}

TEST_F(FeedTest, IdlesWithoutViewers) {
  const auto viewer = open();
  run(1s);
  viewer->is_closed = true;
  EXPECT_FALSE(feed_.tick());
  run(10s);
  EXPECT_EQ(fetches_["/v1/status"], 1);
  EXPECT_TRUE(open()->lines.empty());
}

TEST_F(FeedTest, DropsSlowViewer) {
  const auto slow = open(), quick = open();
  for (std::size_t i = 2; i < Feed::kViewersMax; ++i) ASSERT_TRUE(open());
  EXPECT_FALSE(open());
  slow->is_slow = true;
  run(1s);
  EXPECT_TRUE(slow->is_closed);
  EXPECT_EQ(quick->count_status("1"), 1);
  EXPECT_TRUE(open());
}

TEST_F(FeedTest, RefreshesLargeNetworksLessOften) {
  open();
  run(10s, true);
  EXPECT_EQ(fetches_["/v1/status"], 2);
}

}  // namespace
}  // namespace ginnel::web_ui
