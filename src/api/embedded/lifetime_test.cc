// Callbacks create, close and destroy random handles, including their own and the node, inside each
// call that runs handlers. Most mistakes show only under AddressSanitizer.
#include <ginnel/memberlist.h>
#include <ginnel/node.h>
#include <gtest/gtest.h>

#include <variant>

#include "base/rng.h"
#include "io/testing/temporary_directory.h"

namespace ginnel {
namespace {

enum class OuterCall { kPoll, kRun, kFlush, kDrain, kFuture, kClose, kCount };

// An application with an external loop. Each handle has an allocation of its own.
class RandomApplication {
 public:
  RandomApplication(Node node, std::uint64_t seed)
      : rng_(Rng::from_seed(seed)), node_(std::make_unique<Node>(std::move(node))) {}

  void run(int callbacks) {
    while (callbacks_ < callbacks) {
      act();
      node_->poll({.until = std::chrono::steady_clock::now() + 200us}).value();
    }
  }
  void destroy_node_inside(OuterCall call) {
    using Reply = Future<Result<Message, Error>>;
    auto reply = std::make_unique<Reply>(
        node_->request("hub", "unserved", "", 1h, {.if_unserved = IfUnserved::kWait}));
    (void)node_->send("hub", "unserved", "keeps flush() waiting");
    node_->post([&] {
      reply.reset();
      node_.reset();
    });
    switch (call) {
      case OuterCall::kPoll:
        (void)node_->poll({.until = std::chrono::steady_clock::now() + 1h});
        break;
      case OuterCall::kRun: node_->run(); break;
      case OuterCall::kFlush: EXPECT_FALSE(node_->flush(1h).get()); break;
      case OuterCall::kDrain: EXPECT_FALSE(node_->drain(1h).get()); break;
      case OuterCall::kFuture: EXPECT_FALSE(reply->get()); break;
      case OuterCall::kClose: EXPECT_TRUE(node_->close().get()); break;
      case OuterCall::kCount: break;
    }
    EXPECT_FALSE(node_);
  }
  // Returns the number of callbacks that the library has not destroyed.
  long destroy_handles() {
    while (!handles_.empty()) end(handles_.begin()->first);
    return capture_.use_count() - 1;
  }

 private:
  using Handle = std::variant<Subscription, Stream, Lock, std::unique_ptr<Inbox>>;
  static constexpr std::size_t kHandlesMax = 24;

  auto handler(int id) {
    return [this, id, capture = capture_](const auto&...) {
      EXPECT_TRUE(handles_.contains(id)) << "the handler of a destroyed handle ran";
      ++callbacks_;
      if (rng_.chance(0.3)) end(id);
      if (rng_.chance(0.5)) act();
      ++*capture;  // the closure must still exist
    };
  }

  void act() {
    if (!handles_.empty() && rng_.chance(0.2))
      end(std::next(handles_.begin(), static_cast<int>(rng_.below(handles_.size())))->first);
    if (!node_) return;
    if (handles_.size() < kHandlesMax) create(++last_id_);
    switch (rng_.below(8)) {
      case 0: (void)node_->send("app", "messages", "x"); break;
      case 1: (void)node_->request("app", "requests", "x", 1s); break;
      case 2: (void)node_->metadata().put("key", std::to_string(callbacks_)).get(); break;
      case 3: (void)node_->send("hub", "open", "x"); break;
      default: break;
    }
  }

  void create(int id) {
    switch (rng_.below(9)) {
      case 0: return add(id, node_->on_message("messages", handler(id)));
      case 1: return add(id, node_->on_request("requests", handler(id)));
      case 2: return add(id, node_->on_connection(handler(id)));
      case 3: return add(id, node_->metadata().watch("", handler(id)));
      case 4: return add(id, node_->kv().watch("", handler(id), {.on_status = handler(id)}));
      case 5:
        return add(id,
                   node_->on_stream("streams", [this, react = handler(id)](const Stream& stream) {
                     react();
                     add_stream(++last_id_, stream);
                   }));
      case 6:
        return node_->open_stream("hub", "streams", 1s)
            .then([this, id](Result<Stream, Error> stream) {
              if (stream) add_stream(id, *std::move(stream));
            });
      case 7:
        // The loss of a lock may be reported before the callback that receives it has run.
        return node_->lock("lock", 0s, {[this, id, capture = capture_](const Error&) { end(id); }})
            .then([this, id](Result<Lock, Error> lock) {
              if (lock) add(id, *std::move(lock));
            });
      default: {
        auto inbox = node_->open_inbox(Inbox::Kind::kMessages, "messages", [react = handler(id)] {
          react();
          return true;
        });
        if (inbox) add(id, *std::move(inbox));
      }
    }
  }
  void add_stream(int id, Stream stream) {
    stream.on_readable(handler(id));
    stream.on_writable(handler(id));
    (void)stream.write(bytes_of("x"));
    add(id, std::move(stream));
  }
  void add(int id, Handle handle) { handles_.emplace(id, std::move(handle)); }

  // Destroys a handle, sometimes after closing it.
  void end(int id) {
    const auto entry = handles_.extract(id);
    if (entry && rng_.chance(0.5))
      std::visit([this](auto& handle) { this->close(handle); }, entry.mapped());
  }
  void close(Subscription& subscription) { subscription.cancel(); }
  void close(Lock& lock) { lock.release(); }
  void close(std::unique_ptr<Inbox>& inbox) {
    (void)inbox->take();
    inbox->cancel();
  }
  void close(Stream& stream) {
    if (rng_.chance(0.5)) stream.on_readable({});
    if (rng_.chance(0.5)) (void)stream.finish();
    if (rng_.chance(0.5)) stream.reset();
  }

  Rng rng_;
  const std::shared_ptr<int> capture_ = std::make_shared<int>();
  std::map<int, Handle> handles_;
  int last_id_ = 0;
  int callbacks_ = 0;
  std::unique_ptr<Node> node_;
};

Options lifetime_options(const io::TemporaryDirectory& parent, const std::string& name) {
  return {.name = name,
          .dir = (parent.path() / name).string(),
          .listen = "127.0.0.1:0",
          .linger = 20ms};
}

class Lifetimes : public ::testing::TestWithParam<int> {};

// The seed fixes the application's choices, but not the timing of the hub.
TEST_P(Lifetimes, CallbacksMayDestroyAnyHandle) {
  const io::TemporaryDirectory directory;
  Node hub = Node::create(lifetime_options(directory, "hub")).value();
  hub.kv().put("key", "value", {}).value();
  const auto greet = [](Stream stream) {
    (void)stream.write(bytes_of("hello"));
    (void)stream.finish();
  };
  const auto accepting = hub.on_stream("streams", greet);
  const auto opening = hub.on_message("open", [&](const Message&) {
    hub.open_stream("app", "streams", 1s).then([greet](Result<Stream, Error> stream) {
      if (stream) greet(*std::move(stream));
    });
  });
  Options options = lifetime_options(directory, "app");
  options.token = hub.admin().invite().value();
  options.loop = Loop::kExternal;
  Node node = Node::join(options).value();
  ASSERT_TRUE(node.wait_online(1min).get());

  RandomApplication application(std::move(node), GetParam());
  application.run(400);
  application.destroy_node_inside(
      static_cast<OuterCall>(GetParam() % static_cast<int>(OuterCall::kCount)));
  EXPECT_EQ(application.destroy_handles(), 0);
}

INSTANTIATE_TEST_SUITE_P(Seeds, Lifetimes,
                         ::testing::Range(0, static_cast<int>(OuterCall::kCount)));

TEST(MemberlistLifetime, NoCallbackFollowsDestructionByLogHandler) {
  std::optional<gossip::Memberlist> member;
  std::future<void> callbacks_destroyed;
  {
    const auto promise = std::make_shared<std::promise<void>>();
    callbacks_destroyed = promise->get_future();
    gossip::MemberlistOptions options{.name = "first", .bind = "127.0.0.1:0"};
    options.log = [&, promise](LogLevel, std::string_view line) {
      if (line.starts_with("second")) member.reset();
    };
    options.delegate.on_join = [](const auto& joined) { EXPECT_NE(joined.name, "second"); };
    member = gossip::Memberlist::create(std::move(options)).value();
  }
  auto second = gossip::Memberlist::create({.name = "second", .bind = "127.0.0.1:0"}).value();
  (void)second.join({member->address()});
  callbacks_destroyed.wait();
}

}  // namespace
}  // namespace ginnel
