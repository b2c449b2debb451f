// Tests the C API exported by libginnel.so. Two-node tests are in
// tests/integration/test_examples.py.
#include <ginnel/error.h>
#include <ginnel/ginnel_c.h>
#include <ginnel/kv_c.h>
#include <gtest/gtest.h>

#include <array>
#include <cstring>
#include <filesystem>
#include <string>
#include <utility>
#include <vector>

#include "io/testing/temporary_directory.h"

namespace {

constexpr ginnel_request_options kWaitForResponder{sizeof(ginnel_request_options), 1, nullptr};

// Provides an empty temporary state directory.
class CAbiTest : public ::testing::Test {
 protected:
  void SetUp() override { options_.dir = dir_.c_str(); }

  const ginnel::io::TemporaryDirectory temporary_;
  const std::string dir_ = temporary_.path().string();
  ginnel_options options_ = GINNEL_OPTIONS_INIT;
  ginnel_attach_options attach_{sizeof attach_, dir_.c_str(), GINNEL_LOOP_MANAGED, 0, 0};
  ginnel_error error_ = GINNEL_ERROR_INIT;
};

TEST_F(CAbiTest, OpenFailsWithoutIdentity) {
  EXPECT_EQ(ginnel_await_node(ginnel_open(&options_), &error_), nullptr);
  EXPECT_EQ(error_.code, GINNEL_E_NOT_JOINED);
  EXPECT_STREQ(error_.name, "E_NOT_JOINED");
  EXPECT_NE(std::strstr(error_.text, dir_.c_str()), nullptr);
  EXPECT_GT(std::strlen(error_.hint), 0u);
}

TEST_F(CAbiTest, AttachFailsWithoutDaemon) {
  EXPECT_EQ(ginnel_await_node(ginnel_attach(&attach_), &error_), nullptr);
  EXPECT_EQ(error_.code, GINNEL_E_NOT_RUNNING);
}

#ifndef _WIN32  // there is no daemon to wait for
TEST_F(CAbiTest, WaitForTheDaemonCanBeCanceled) {
  attach_.timeout_ms = -1;
  ginnel_future* const attaching = ginnel_attach(&attach_);
  ginnel_future_cancel(attaching);
  EXPECT_EQ(ginnel_await_node(attaching, &error_), nullptr);
  EXPECT_EQ(error_.code, GINNEL_E_CANCELLED);
}
#endif

TEST_F(CAbiTest, ErrorArgumentMayBeNull) {
  EXPECT_EQ(ginnel_await_node(ginnel_open(&options_), nullptr), nullptr);
  EXPECT_EQ(ginnel_await_node(ginnel_attach(&attach_), nullptr), nullptr);
}

// Simulates an older ginnel_options that ends before timeout_ms.
TEST_F(CAbiTest, IgnoresOptionsBeyondStructSize) {
  options_.size = offsetof(ginnel_options, timeout_ms);
  options_.loop = 99;
  EXPECT_EQ(ginnel_await_node(ginnel_open(&options_), &error_), nullptr);
  EXPECT_EQ(error_.code, GINNEL_E_NOT_JOINED);
}

struct NewerOptions {
  ginnel_options known;
  long unknown;
};

TEST_F(CAbiTest, AcceptsLargerOptionsOnlyIfUnknownFieldsAreZero) {
  NewerOptions newer{options_, 0};
  newer.known.size = sizeof newer;
  EXPECT_EQ(ginnel_await_node(ginnel_open(&newer.known), &error_), nullptr);
  EXPECT_EQ(error_.code, GINNEL_E_NOT_JOINED);
  newer.unknown = 1;
  EXPECT_EQ(ginnel_await_node(ginnel_open(&newer.known), &error_), nullptr);
  EXPECT_EQ(error_.code, GINNEL_E_USAGE);
}

// Each struct may be that of an older caller, down to the size alone, or of a newer one.
template <class Struct>
void expect_extensible(const auto& call) {
  struct {
    Struct known;
    long unknown;
  } given{};
  const auto code_with_size = [&](std::size_t size) {
    given.known.size = size;
    return ginnel_await(call(&given.known), nullptr);
  };
  const int expected = ginnel_await(call(nullptr), nullptr);
  EXPECT_NE(expected, GINNEL_E_USAGE);
  EXPECT_EQ(code_with_size(sizeof given), expected);
  std::memset(&given, 0xff, sizeof given);
  EXPECT_EQ(code_with_size(sizeof(std::size_t)), expected);
  EXPECT_EQ(code_with_size(0), GINNEL_E_USAGE);
  given.known = {};
  EXPECT_EQ(code_with_size(sizeof given), GINNEL_E_USAGE);
}

TEST_F(CAbiTest, OptionStructsCanGrow) {
  options_.name = "solo";
  options_.listen = "127.0.0.1:0";
  ginnel_node* node = ginnel_await_node(ginnel_create(&options_), &error_);
  ASSERT_NE(node, nullptr) << error_.text;
  expect_extensible<ginnel_kv_write_options>(
      [&](auto o) { return ginnel_kv_put(node, "k", "", 0, o); });
  expect_extensible<ginnel_kv_read_options>([&](auto o) { return ginnel_kv_get(node, "k", o); });
  expect_extensible<ginnel_kv_list_options>([&](auto o) { return ginnel_kv_list(node, "", o); });
  expect_extensible<ginnel_outbox_options>([&](auto o) { return ginnel_outbox_open(node, o); });
  expect_extensible<ginnel_invitation>([&](auto o) { return ginnel_admin_invite(node, o); });
  expect_extensible<ginnel_admin_options>(
      [&](auto o) { return ginnel_admin_revoke(node, "nobody", o); });
  expect_extensible<ginnel_tag_changes>([&](auto o) { return ginnel_gossip_change_tags(node, o); });
  expect_extensible<ginnel_endpoints_options>(
      [&](auto o) { return ginnel_diagnostics_endpoints(node, "solo", o); });
  expect_extensible<ginnel_lock_options>(
      [&](auto o) { return ginnel_lock_acquire(node, "l", -1, o); });
  ginnel_close(node);
}

TEST_F(CAbiTest, RejectsZeroSizedOptions) {
  options_.size = 0;
  EXPECT_EQ(ginnel_await_node(ginnel_join(&options_), &error_), nullptr);
  EXPECT_EQ(error_.code, GINNEL_E_USAGE);
}

TEST_F(CAbiTest, DoesNotWritePastErrorSize) {
  error_.size = offsetof(ginnel_error, text);
  error_.text[0] = '#';
  EXPECT_EQ(ginnel_await_node(ginnel_open(&options_), &error_), nullptr);
  EXPECT_STREQ(error_.name, "E_NOT_JOINED");
  EXPECT_EQ(error_.text[0], '#');
  EXPECT_EQ(error_.size, offsetof(ginnel_error, text));
}

TEST_F(CAbiTest, DeferredMessageIsConfirmedOnlyWhenCompleted) {
  options_.name = "solo";
  options_.listen = "127.0.0.1:0";
  options_.loop = GINNEL_LOOP_EXTERNAL;
  ginnel_node* node = ginnel_await_node(ginnel_create(&options_), &error_);
  ASSERT_NE(node, nullptr) << error_.text;
  ginnel_delivery* delivery = nullptr;
  const auto defer = [](void* user, const ginnel_message* message) {
    EXPECT_STREQ(message->channel, "tele.wind");
    EXPECT_STREQ(message->id, "");
    *static_cast<ginnel_delivery**>(user) = ginnel_defer(message);
  };
  ginnel_subscription* subscription =
      ginnel_on_message(node, "tele.*", defer, &delivery, nullptr, &error_);
  for (const bool completes : {true, false}) {
    delivery = nullptr;
    ASSERT_EQ(ginnel_send(node, "solo", "tele.wind", "x", 1, nullptr, &error_), GINNEL_OK);
    for (int i = 0; i < 1000 && !delivery; ++i) ginnel_poll(node, 10, &error_);
    EXPECT_EQ(ginnel_await(ginnel_flush(node, 50), &error_), GINNEL_E_TIMEOUT);
    (completes ? ginnel_delivery_complete : ginnel_delivery_decline)(delivery);
    ginnel_delivery_free(delivery);
    EXPECT_EQ(ginnel_await(ginnel_flush(node, 10'000), &error_),
              completes ? GINNEL_OK : GINNEL_E_NO_SUBSCRIBER);
  }
  ginnel_unsubscribe(subscription);
  ginnel_close(node);
}

TEST_F(CAbiTest, RejectedMessageBecomesADeadLetterDespiteAnObserver) {
  options_.name = "solo";
  options_.listen = "127.0.0.1:0";
  options_.loop = GINNEL_LOOP_EXTERNAL;
  ginnel_node* node = ginnel_await_node(ginnel_create(&options_), &error_);
  ASSERT_NE(node, nullptr) << error_.text;
  const auto reject = [](void*, const ginnel_message* message) {
    EXPECT_EQ(message->delivery_count, 1u);
    ginnel_delivery* delivery = ginnel_defer(message);
    ginnel_delivery_reject(delivery);
    ginnel_delivery_free(delivery);
  };
  int observed = 0;
  const auto count = [](void* user, const ginnel_message*) { ++*static_cast<int*>(user); };
  ginnel_subscription* observer = ginnel_observe(node, "jobs", count, &observed, &error_);
  ginnel_subscription* consumer =
      ginnel_on_message(node, "jobs", reject, nullptr, nullptr, &error_);
  ginnel_future* opening = ginnel_outbox_open(node, nullptr);
  ginnel_outbox* outbox = ginnel_future_wait(opening, -1)->outbox;
  ginnel_future_free(opening);
  const ginnel_outbox_send_options with_id{sizeof with_id, 0, "17", nullptr};
  ASSERT_EQ(ginnel_await(ginnel_outbox_send(outbox, "solo", "jobs", "x", 1, &with_id), &error_),
            GINNEL_OK);
  EXPECT_EQ(ginnel_await(ginnel_outbox_flush(outbox, 60'000), &error_), GINNEL_E_REPLY_FAILED);
  ginnel_future* future = ginnel_outbox_dead_letters(outbox, nullptr);
  const ginnel_result* result = ginnel_future_wait(future, 60'000);
  ASSERT_EQ(result->item_count, 1u);
  EXPECT_STREQ(static_cast<const ginnel_dead_letter*>(result->items[0])->id, "17");
  EXPECT_EQ(observed, 1);
  ginnel_future_free(future);
  ginnel_outbox_free(outbox);
  ginnel_unsubscribe(consumer);
  ginnel_unsubscribe(observer);
  ginnel_close(node);
}

TEST_F(CAbiTest, KvDefaultsAndInvalidArguments) {
  options_.name = "solo";
  options_.listen = "127.0.0.1:0";
  ginnel_node* node = ginnel_await_node(ginnel_create(&options_), &error_);
  ASSERT_NE(node, nullptr) << error_.text;
  const auto code_of = [](ginnel_future* future) { return ginnel_await(future, nullptr); };
  ginnel_future* const put = ginnel_kv_put(node, "k", nullptr, 0, nullptr);
  const std::uint64_t revision = ginnel_future_wait(put, -1)->revision;
  ASSERT_EQ(code_of(put), GINNEL_OK);
  EXPECT_EQ(code_of(ginnel_kv_put(node, "k", nullptr, 1, nullptr)), GINNEL_E_USAGE);
  EXPECT_EQ(code_of(ginnel_kv_delete(nullptr, "k", nullptr)), GINNEL_E_USAGE);

  ginnel_kv_write_options write{};
  EXPECT_EQ(code_of(ginnel_kv_delete(node, "k", &write)), GINNEL_E_USAGE);
  write.size = sizeof write;
  write.expected_revision = revision;  // applies without `conditional`
  EXPECT_EQ(code_of(ginnel_kv_put(node, "k", "v", 1, &write)), GINNEL_OK);
  EXPECT_EQ(code_of(ginnel_kv_delete(node, "k", &write)), GINNEL_E_CONFLICT);

  ginnel_future* const list = ginnel_kv_list(node, nullptr, nullptr);
  const ginnel_result* const listed = ginnel_future_wait(list, -1);
  ASSERT_EQ(listed->item_count, 1u);
  EXPECT_STREQ(static_cast<const ginnel_kv_entry*>(listed->items[0])->key, "k");
  ginnel_future_free(list);

  ginnel_kv_cursor* cursor = ginnel_kv_cursor_open(node, nullptr, &error_);
  ginnel_close(node);
  EXPECT_EQ(code_of(ginnel_kv_cursor_next(cursor)), GINNEL_E_CLOSED);
  ginnel_kv_cursor_free(cursor);
}

TEST(CAbi, EveryErrcMapsToUniqueCode) {
  for (int i = 0; i <= static_cast<int>(ginnel::Errc::kInternal); ++i) {
    const std::string expected(ginnel::code_name(static_cast<ginnel::Errc>(i)));
    int found = 0;
    for (int code = 1; code <= GINNEL_E_FENCED; ++code) {
      found += expected == ginnel_code_name(code);
    }
    EXPECT_EQ(found, 1) << expected;
  }
  EXPECT_STREQ(ginnel_code_name(GINNEL_OK), "OK");
  EXPECT_STREQ(ginnel_code_name(GINNEL_E_WOULD_BLOCK), "E_WOULD_BLOCK");
  EXPECT_STREQ(ginnel_code_name(-1), "E_INTERNAL");
}

// A node with an external loop, whose callback frees the handle of the call that runs it.
class CAbiLifetime : public CAbiTest {
 protected:
  void SetUp() override {
    const std::string hub_dir = dir_ + "/hub", node_dir = dir_ + "/app";
    options_.name = "hub";
    options_.dir = hub_dir.c_str();
    options_.listen = "127.0.0.1:0";
    options_.linger_ms = 1;
    hub_ = ginnel_await_node(ginnel_create(&options_), &error_);
    ginnel_future* const invite = ginnel_admin_invite(hub_, nullptr);
    const std::string token = ginnel_future_wait(invite, -1)->text;
    ginnel_future_free(invite);
    options_.name = "app";
    options_.dir = node_dir.c_str();
    options_.token = token.c_str();
    options_.loop = GINNEL_LOOP_EXTERNAL;
    node_ = ginnel_await_node(ginnel_join(&options_), &error_);
    ASSERT_NE(node_, nullptr) << error_.text;
  }
  void TearDown() override {
    ginnel_unsubscribe(subscription_);
    ginnel_close(node_);
    ginnel_close(hub_);
    ginnel_stream_free(accepted_);
  }
  template <class Handle, void (*kFree)(Handle*)>
  void free_in_next_callback(Handle* handle) {
    const auto handler = [](void* user, const ginnel_message*) {
      kFree(static_cast<Handle*>(user));
    };
    subscription_ = ginnel_on_message(node_, "free", handler, handle, nullptr, nullptr);
    ASSERT_EQ(ginnel_send(node_, "app", "free", "x", 1, nullptr, nullptr), GINNEL_OK);
  }

  ginnel_node* hub_ = nullptr;
  ginnel_node* node_ = nullptr;
  ginnel_subscription* subscription_ = nullptr;
  ginnel_stream* accepted_ = nullptr;
};

TEST_F(CAbiLifetime, CallbackFreesStreamDuringRead) {
  const auto keep = [](void* out, ginnel_stream* stream) {
    *static_cast<ginnel_stream**>(out) = stream;
  };
  ginnel_subscription* const listener = ginnel_on_stream(hub_, "logs", keep, &accepted_, nullptr);
  ginnel_future* const opening = ginnel_open_stream(node_, "hub", "logs", 60'000);
  ginnel_stream* const stream = ginnel_future_wait(opening, -1)->stream;
  ginnel_future_free(opening);
  free_in_next_callback<ginnel_stream, ginnel_stream_free>(stream);
  char byte = 0;
  std::size_t count = 0;
  EXPECT_EQ(ginnel_stream_read(stream, &byte, 1, -1, &count, nullptr), GINNEL_E_CLOSED);
  ginnel_unsubscribe(listener);
}

TEST_F(CAbiLifetime, CallbackFreesFutureDuringWait) {
  ginnel_future* const future =
      ginnel_send_request(node_, "hub", "unserved", "", 0, 3'600'000, &kWaitForResponder);
  ASSERT_NE(future, nullptr);
  free_in_next_callback<ginnel_future, ginnel_future_free>(future);
  EXPECT_EQ(ginnel_future_wait(future, -1), nullptr);
}

TEST_F(CAbiLifetime, CallbackOfAFutureRunsOnceAfterCancellationOrClosing) {
  std::vector<int> codes;
  const auto record = [](void* user, const ginnel_result* result) {
    static_cast<std::vector<int>*>(user)->push_back(result->error->code);
  };
  for (const bool cancels : {true, false}) {
    ginnel_future* const future =
        ginnel_send_request(node_, "hub", "unserved", "", 0, -1, &kWaitForResponder);
    ginnel_future_then(future, record, &codes);
    if (cancels) ginnel_future_cancel(future);
    ginnel_future_free(future);
  }
  ginnel_close(std::exchange(node_, nullptr));
  ginnel_future_then(nullptr, record, &codes);
  EXPECT_EQ(codes, (std::vector<int>{GINNEL_E_CANCELLED, GINNEL_E_CLOSED, GINNEL_E_USAGE}));
}

TEST_F(CAbiLifetime, ResultOfAFutureGoesOnlyToItsFirstCallback) {
  std::vector<int> codes;
  const auto record = [](void* user, const ginnel_result* result) {
    static_cast<std::vector<int>*>(user)->push_back(result->error->code);
  };
  ginnel_future* const future =
      ginnel_send_request(node_, "hub", "unserved", "", 0, -1, &kWaitForResponder);
  ginnel_future_then(future, record, &codes);
  ginnel_future_then(future, record, &codes);
  EXPECT_EQ(ginnel_await(future, nullptr), GINNEL_E_USAGE);
  ginnel_close(std::exchange(node_, nullptr));
  EXPECT_EQ(codes, (std::vector<int>{GINNEL_E_USAGE, GINNEL_E_CLOSED}));
}

TEST_F(CAbiLifetime, CallbackClosesNodeDuringShutdown) {
  free_in_next_callback<ginnel_node, ginnel_close>(node_);
  const ginnel_shutdown_options patient{sizeof patient, 60'000, 0};
  EXPECT_EQ(ginnel_await(ginnel_shutdown(node_, &patient), nullptr), GINNEL_OK);
  node_ = nullptr;
}

TEST(CAbi, RejectsNullNode) {
  ginnel_error error = GINNEL_ERROR_INIT;
  EXPECT_EQ(ginnel_send(nullptr, "bob", "chat", "x", 1, nullptr, &error), GINNEL_E_USAGE);
  EXPECT_EQ(ginnel_on_message(nullptr, "chat", nullptr, nullptr, nullptr, &error), nullptr);
  EXPECT_EQ(ginnel_poll(nullptr, 0, &error), GINNEL_E_USAGE);
  EXPECT_EQ(ginnel_fd(nullptr), -1);
  EXPECT_EQ(ginnel_open_stream(nullptr, "bob", "logs", 0), nullptr);
  EXPECT_EQ(ginnel_await(ginnel_diagnostics_hubs(nullptr), &error), GINNEL_E_USAGE);
  EXPECT_EQ(ginnel_await(ginnel_metadata_put(nullptr, "color", "red", 3), &error), GINNEL_E_USAGE);
  EXPECT_EQ(ginnel_await(ginnel_metadata_read(nullptr), &error), GINNEL_E_USAGE);
  EXPECT_EQ(ginnel_await(ginnel_gossip_change_tags(nullptr, nullptr), &error), GINNEL_E_USAGE);
  EXPECT_EQ(ginnel_await(ginnel_get_master(nullptr), &error), GINNEL_E_USAGE);
  EXPECT_EQ(ginnel_lock_acquire(nullptr, "backup", 0, nullptr), nullptr);
  EXPECT_EQ(ginnel_lock_fence(nullptr), 0u);
  ginnel_lock_free(nullptr);
  ginnel_close(nullptr);
  ginnel_unsubscribe(nullptr);
  ginnel_request_free(nullptr);
}

TEST(CAbi, RejectsNullStream) {
  ginnel_error error = GINNEL_ERROR_INIT;
  std::size_t count = 7;
  char buffer[8] = "";
  EXPECT_EQ(ginnel_stream_write(nullptr, "x", 1, -1, &count, &error), GINNEL_E_USAGE);
  EXPECT_EQ(count, 0u);
  EXPECT_EQ(ginnel_stream_read(nullptr, buffer, sizeof buffer, -1, &count, &error), GINNEL_E_USAGE);
  EXPECT_EQ(ginnel_stream_finish(nullptr, &error), GINNEL_E_USAGE);
  EXPECT_EQ(ginnel_stream_unacknowledged(nullptr), 0u);
  ginnel_stream_on_readable(nullptr, nullptr, nullptr);
  ginnel_stream_reset(nullptr);
  ginnel_stream_free(nullptr);
}

TEST(CAbi, AbiVersionMatchesHeader) { EXPECT_EQ(ginnel_abi_version(), GINNEL_ABI_VERSION); }

}  // namespace
