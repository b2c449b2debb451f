#include "base/assert.h"

#include <gtest/gtest.h>

TEST(AssertDeathTest, PrintsConditionAndLocation) {
  EXPECT_DEATH(GINNEL_ASSERT(1 == 2), "assert_test.cc");
  EXPECT_DEATH(GINNEL_ASSERT(1 == 2), "1 == 2");
}
