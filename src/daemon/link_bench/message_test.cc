#include "daemon/link_bench/message.h"

#include <gtest/gtest.h>

namespace ginnel::runtime::bench {
namespace {

TEST(BenchMessage, AnEncodedMessageIsReadAsItWas) {
  const Message message{.word = Word::kStop, .detail = 3, .port = 4711, .losses = {1000, 17}};
  EXPECT_EQ(parse_message(encode(message)), message);
}

TEST(BenchMessage, WhatNoNodeSaysIsRefused) {
  const auto good = encode({.word = Word::kDone, .losses = {5, 5}});
  const auto with = [&](std::size_t at, int value) {
    auto bytes = good;
    bytes[at] = std::byte(value);
    return parse_message(bytes);
  };
  EXPECT_TRUE(with(0, 1));
  EXPECT_FALSE(with(0, 0));
  EXPECT_FALSE(with(0, 6));
  EXPECT_FALSE(with(8, 6)) << "more is lost than was sent";
  for (std::size_t size = 0; size < good.size(); ++size) {
    EXPECT_FALSE(parse_message(ConstBytes(good).first(size)));
  }
}

}  // namespace
}  // namespace ginnel::runtime::bench
