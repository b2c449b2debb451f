#include "daemon/api/node_selection.h"

#include <gtest/gtest.h>

namespace ginnel::daemon {
namespace {

TEST(SelectNodes, FiltersAndHidesBeforePaging) {
  const std::vector<doc::NodeRow> rows{{.name = "ci-3"},
                                       {.name = "ci-1", .ephemeral = true, .stopped = true},
                                       {.name = "ci-2", .stopped = true},
                                       {.name = "a"}};
  const doc::Nodes page = select_nodes(rows, "/v1/nodes?name=ci-*&hide=stopped&limit=1").value();
  ASSERT_EQ(page.nodes.size(), 1u);
  EXPECT_EQ(page.nodes[0].name, "ci-2");
  EXPECT_EQ(page.hidden, 1u);
  EXPECT_EQ(page.omitted.value().count, 1u);
  EXPECT_EQ(select_nodes(rows, "/v1/nodes")->nodes.size(), rows.size());
}

}  // namespace
}  // namespace ginnel::daemon
