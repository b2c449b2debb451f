// A Server with watchers that keep a WatchList, under random operations.
#include <gtest/gtest.h>

#include "base/rng.h"
#include "base/testing/sweep.h"
#include "proto/directory/server.h"
#include "proto/directory/watch_list.h"
#include "proto/wire/channel_set.h"

namespace ginnel::directory {
namespace {

using Mode = WatchList::Mode;

Id id_of(std::size_t number) {
  return {Role::kPeer,
          {static_cast<std::uint8_t>(number >> 8), static_cast<std::uint8_t>(number), 1}};
}

ByteVector profile_with(std::string_view channel) {
  return encode(Profile{
      .channels = wire::make_channel_set({{wire::KcpStreamOpen::Kind::kMessages, channel}})});
}

struct Watcher {
  WatchList list;
  std::map<Id, Entry> entries;
  std::size_t received = 0;
};

class DirectoryTest : public ::testing::Test {
 protected:
  void publish(std::size_t number, std::uint32_t relay_index = 1, std::vector<Key> keys = {}) {
    keys.push_back(id_key(id_of(number)));
    server_.publish(now_, id_of(number), {SharedBytes(ByteVector(800)), {}, relay_index, keys});
  }
  // Delivers one message in each direction. Returns false if there was none.
  bool step(std::size_t number, std::uint32_t limit = 4) {
    Watcher& watcher = watchers_[number];
    const Id id = id_of(number);
    const bool has_sent =
        watcher.list.flush(limit, [&](ConstBytes body) { return server_.handle_watch(id, body); });
    const auto receive = [&](ConstBytes body) {
      const Update update = parse_update(body).value();
      for (const Item& item : update) handle(watcher, item);
      return true;
    };
    return server_.send_next(now_, id, receive) || has_sent;
  }
  static void handle(Watcher& watcher, const Item& item) {
    if (const auto* begin = std::get_if<Begin>(&item)) {
      watcher.list.handle(*begin);
      watcher.entries.clear();
    } else if (const auto* entry = std::get_if<Entry>(&item)) {
      watcher.entries[entry->id] = *entry;
      ++watcher.received;
    } else if (const auto* removal = std::get_if<Removal>(&item)) {
      watcher.entries.erase(removal->id);
    } else if (const auto* overflow = std::get_if<Overflow>(&item)) {
      watcher.list.handle(*overflow);
    } else if (watcher.list.is_current(std::get<Synced>(item))) {
      watcher.list.handle(std::get<Synced>(item));
    }
  }
  Watcher& watch(std::size_t number, Key key, Mode mode = Mode::kUnlimited) {
    Watcher& watcher = watchers_[number];
    if (watcher.list.size() == 0) watcher.list.restart();
    watcher.list.add(key, mode);
    while (step(number)) {
    }
    return watcher;
  }
  // Serves only the watchers that the server reports as due.
  void run_for(Nanoseconds time) {
    const Instant end = now_ + time;
    for (auto next = server_.next_timeout(); next && *next <= end; next = server_.next_timeout()) {
      now_ = std::max(now_, *next);
      for (const Id& id : server_.take_due(now_)) {
        while (step(std::size_t{id.uuid()[0]} << 8 | id.uuid()[1])) {
        }
      }
    }
    now_ = end;
  }

  Instant now_{1'000'000'000};
  WorkBudget work_;
  Server server_{work_};
  std::map<std::size_t, Watcher> watchers_;
};

TEST_F(DirectoryTest, ChangeCostsWorkOnlyForItsWatchers) {
  for (const std::size_t size : {50u, 2000u}) {
    for (std::size_t i = 0; i < size; ++i) {
      publish(i);
      watch(i, id_key(id_of((i + 1) % 50)));
      if (i >= 50) watchers_[i].list.remove(id_key(id_of((i + 1) % 50)));
      step(i);
    }
    run_for(1s);
    const std::uint64_t before = server_.notifications();
    publish(7, 2);
    server_.mark_offline(now_, id_of(7));
    EXPECT_EQ(server_.notifications() - before, 2u) << size;
    EXPECT_EQ(server_.take_due(now_), std::set{id_of(6)}) << size;
  }
}

TEST_F(DirectoryTest, LimitedWatchOverflowsAtOnceOrWhenItGrows) {
  for (std::size_t i = 0; i < 4; ++i) publish(i);
  const Watcher& early = watch(0, kAll, Mode::kLimited);
  EXPECT_TRUE(early.list.is_answered(name_key("anything")));
  EXPECT_EQ(early.entries.size(), 3u);
  publish(4);
  run_for(1s);
  const Watcher& late = watch(4, kAll, Mode::kLimited);
  for (const Watcher* watcher : {&early, &late}) {
    EXPECT_FALSE(watcher->list.mode_of(kAll));
    EXPECT_FALSE(watcher->list.is_answered(name_key("anything")));
  }
  EXPECT_EQ(late.received, 0u);
}

TEST_F(DirectoryTest, RestartedHubExpectsItsFormerSize) {
  server_.expect(5, now_ + 75s);
  publish(0);
  EXPECT_FALSE(watch(0, kAll, Mode::kLimited).list.mode_of(kAll));
  run_for(75s);
  publish(1);
  EXPECT_TRUE(watch(1, kAll, Mode::kLimited).list.mode_of(kAll));
}

TEST_F(DirectoryTest, LargeDirectorySendsCertificatesOnlyOnRequest) {
  for (std::size_t i = 0; i <= kInlineEntriesMax; ++i) publish(i);
  const auto has_certificate = [](const Watcher& watcher, std::size_t number) {
    return std::holds_alternative<ByteVector>(watcher.entries.at(id_of(number)).certificate);
  };
  EXPECT_TRUE(has_certificate(watch(0, id_key(id_of(2)), Mode::kLookup), 2));
  Watcher& bulk = watch(1, kAll);
  EXPECT_FALSE(has_certificate(bulk, 2));
  bulk.list.fetch(id_of(2), kCertificate);
  step(1);
  EXPECT_TRUE(has_certificate(bulk, 2));
}

TEST_F(DirectoryTest, ConstantChangesDoNotPostponeSynced) {
  for (std::size_t i = 0; i < 1000; ++i) publish(i);
  WatchList& list = watchers_[0].list;
  list.restart();
  list.add(kAll, Mode::kUnlimited);
  for (std::uint32_t round = 2; round < 40 && !list.is_synced(); ++round) {
    for (std::size_t i = 1; i < 1000; ++i) publish(i, round);
    step(0);
  }
  EXPECT_TRUE(list.is_synced());
}

TEST_F(DirectoryTest, WatcherPaysForItsFetches) {
  for (std::size_t i = 0; i <= 100; ++i) publish(i);
  Watcher& watcher = watch(0, kRelays);
  while (!work_.is_exhausted(now_, id_of(0), WorkClass::kBulk)) {
    ASSERT_LT(watcher.received, 32'000u);
    for (std::size_t i = 1; i <= 100; ++i) watcher.list.fetch(id_of(i), kBothParts);
    while (step(0)) {
    }
  }
  EXPECT_GT(watcher.received, 20'000u) << "twice the directory of the largest fleet";
}

TEST_F(DirectoryTest, ServerThatAFleetWatchesRestartsWithoutDelayButCannotFlap) {
  for (std::size_t i = 1; i <= 1000; ++i) {
    publish(i);
    watch(i, id_key(id_of(0)));
  }
  const Watcher& watcher = watchers_[1];
  const auto restart = [&](std::uint32_t relay_index) {
    server_.remove(now_, id_of(0), Removal::Reason::kStopped);
    publish(0, relay_index);
    server_.handle_profile(now_, id_of(0), profile_with("news"));
    run_for(kCoalesceInterval);
  };
  for (std::uint32_t index = 1; index <= 4; ++index) {
    restart(index);
    EXPECT_EQ(watcher.entries.at(id_of(0)).relay_index, index);
  }
  for (std::uint32_t index = 5; index <= 600; ++index) restart(index);
  EXPECT_LT(watcher.received, 60u);
  run_for(10s);
  EXPECT_EQ(watcher.entries.at(id_of(0)).relay_index, 600u);
}

TEST_F(DirectoryTest, WatchersLearnThatANodeInDebtHasMovedOrGone) {
  for (const std::size_t number : {0u, 1u, 2u}) publish(number);
  const Watcher& early = watch(1, id_key(id_of(0)));
  work_.charge(now_, id_of(0), WorkClass::kFanOut, 1min);
  publish(0, 2);
  run_for(2s);
  EXPECT_EQ(early.entries.at(id_of(0)).relay_index, 2u);

  publish(0, 3, {tag_key("a=1")});
  const Watcher& late = watch(2, tag_key("a=1"));
  EXPECT_EQ(late.entries.at(id_of(0)).relay_index, 3u) << "a lookup does not wait";
  server_.remove(now_, id_of(0), Removal::Reason::kStopped);
  run_for(2s);
  EXPECT_TRUE(early.entries.empty());
  EXPECT_TRUE(late.entries.empty());
}

TEST_F(DirectoryTest, OverflowsDoNotPileUpForAWatcherThatDoesNotRead) {
  publish(0);
  const Key key = parse_profile(profile_with("news"))->keys().front();
  for (int round = 0; round < 100; ++round) {
    server_.handle_watch(id_of(0), encode(Watch{.is_reset = round == 0, .limited = {key}}));
    server_.handle_profile(now_, id_of(0), profile_with("news"));
    server_.handle_profile(now_, id_of(0), encode(Profile()));
    now_ = now_ + 1s;
  }
  std::size_t items = 0;
  server_.send_next(now_, id_of(0), [&](ConstBytes body) {
    items = parse_update(body)->size();
    return true;
  });
  EXPECT_EQ(items, 3u) << "Begin, Overflow and Synced";
}

TEST_F(DirectoryTest, RejectsTooManyKeys) {
  Watch watch{.is_reset = true};
  while (watch.added.size() < kWatchedKeysMax)
    watch.added.push_back(channel_key(watch.added.size()));
  EXPECT_TRUE(server_.handle_watch(id_of(0), encode(watch)));
  EXPECT_FALSE(server_.handle_watch(id_of(0), encode(Watch{.looked_up = {name_key("bob")}})));
}

// Once nothing changes, each watcher has the current state of every entry that matches its keys.
class RandomDirectoryTest : public DirectoryTest, public ::testing::WithParamInterface<int> {};
TEST_P(RandomDirectoryTest, WatchersConverge) {
  constexpr std::size_t kNodes = 24;
  struct Model {
    bool is_online = false, is_listed = false, is_subscriber = false;
    std::uint32_t relay_index = 0;
    Key tag = 0;
  } model[kNodes];
  Rng rng = Rng::from_seed(static_cast<std::uint64_t>(GetParam()));
  const Key channel = parse_profile(profile_with("news"))->keys().front();
  const Key keys[] = {kAll, tag_key("a=1"), tag_key("a=2"), channel, id_key(id_of(3))};
  for (auto i = kNodes; i-- > 0;) watchers_[i].list.restart();
  for (int operation = 0; operation < 2000; ++operation) {
    const std::size_t number = rng.index(kNodes);
    const Id id = id_of(number);
    Model& node = model[number];
    WatchList& list = watchers_[number].list;
    switch (rng.below(10)) {
      case 0:
      case 1:
        node = {true, true, node.is_subscriber, 1 + rng.u32() % 9, keys[1 + rng.below(2)]};
        publish(number, node.relay_index, {node.tag});
        break;
      case 2:
        server_.mark_offline(now_, id);
        if (std::exchange(node.is_online, false)) node.is_listed = node.is_subscriber;
        break;
      case 3:
        server_.remove(now_, id, Removal::Reason::kStopped);
        node = {};
        list.restart();
        break;
      case 4:
        node.is_subscriber = rng.chance(0.5);
        server_.handle_profile(now_, id,
                               node.is_subscriber ? profile_with("news") : encode(Profile()));
        break;
      case 5:
      case 6: list.add(keys[rng.index(std::size(keys))], Mode(rng.below(3))); break;
      case 7: list.remove(keys[rng.index(std::size(keys))]); break;
      case 8: step(number); break;
      case 9: run_for(rng.between(0ms, 300ms));
    }
  }
  for (std::size_t number = 0; number < kNodes; ++number) {
    while (step(number)) {
    }
  }
  run_for(60s);
  for (std::size_t number = 0; number < kNodes; ++number) {
    if (!model[number].is_online) continue;
    const Watcher& watcher = watchers_[number];
    for (const Key key : watcher.list.keys()) EXPECT_TRUE(watcher.list.is_answered(key));
    for (std::size_t other = 0; other < kNodes; ++other) {
      const Model& node = model[other];
      const auto watches = [&](Key key) { return watcher.list.mode_of(key).has_value(); };
      const bool matches = watches(kAll) || watches(node.tag) || watches(id_key(id_of(other))) ||
                           (node.is_subscriber && watches(channel));
      if (other == number || !node.is_listed || !matches) continue;
      const auto entry = watcher.entries.find(id_of(other));
      ASSERT_NE(entry, watcher.entries.end()) << number << " lacks " << other;
      EXPECT_EQ(entry->second.is_online, node.is_online);
      EXPECT_EQ(entry->second.relay_index, node.is_online ? node.relay_index : 0);
    }
  }
}
INSTANTIATE_TEST_SUITE_P(Seeds, RandomDirectoryTest, ::testing::Range(0, sweep_size(5, 100)));

}  // namespace
}  // namespace ginnel::directory
