// Sends acknowledged messages and verifies that they arrive intact, exactly once and in order.
//
//   GINNEL_TOKEN=… checker check bob alice        GINNEL_TOKEN=… checker send alice bob
//
// usage: checker send|check [--dir DIR] [--count N] [--seed S] [--window W] [--rate R] NAME PEER
//
// Both ends derive each message's size (log-uniform, 1 B to 1 MiB) and content from the seed and
// its sequence number. Test scripts parse this output:
//
//   send    `path KIND` on change, `taken N` every 100 messages, then a summary
//   check   `got N` every 100 messages, then the result
#include <ginnel/ginnel.h>

#include <algorithm>
#include <chrono>
#include <cmath>
#include <cstdio>
#include <cstring>
#include <deque>
#include <future>
#include <mutex>
#include <optional>
#include <string>
#include <thread>

namespace {

using namespace std::chrono_literals;
using Clock = std::chrono::steady_clock;

constexpr std::string_view kChannel = "checked";
constexpr double kSizeBitsMax = 20;  // log2 of 1 MiB
constexpr auto kAckTimeout = 60s;    // longer than any injected fault
constexpr auto kIdleTimeout = 60s;
constexpr auto kDuplicateWait = 2s;  // after the last message
constexpr std::uint64_t kProgressInterval = 100;

struct Arguments {
  bool is_sender = false;
  std::string dir;
  std::string name;
  std::string peer;
  std::uint64_t count = 10'000;
  std::uint64_t seed = 1;
  std::uint64_t window = 32;  // maximum unacknowledged sends
  std::uint64_t rate = 0;     // maximum messages per second; 0 is unlimited
};

std::optional<Arguments> parse_arguments(int argc, char** argv) {
  Arguments out;
  std::vector<std::string> args(argv + 1, argv + argc);
  std::vector<std::string> positional;
  for (std::size_t i = 0; i < args.size(); ++i) {
    const bool last = i + 1 == args.size();
    if (!args[i].starts_with("--")) {
      positional.push_back(args[i]);
      continue;
    }
    if (last) return std::nullopt;
    const std::string& option = args[i];
    const std::string& value = args[++i];
    if (option == "--dir")
      out.dir = value;
    else if (option == "--count")
      out.count = std::strtoull(value.c_str(), nullptr, 0);
    else if (option == "--seed")
      out.seed = std::strtoull(value.c_str(), nullptr, 0);
    else if (option == "--window")
      out.window = std::strtoull(value.c_str(), nullptr, 0);
    else if (option == "--rate")
      out.rate = std::strtoull(value.c_str(), nullptr, 0);
    else
      return std::nullopt;
  }
  if (positional.size() != 3 || (positional[0] != "send" && positional[0] != "check"))
    return std::nullopt;
  if (out.count == 0 || out.window == 0) return std::nullopt;
  out.is_sender = positional[0] == "send";
  out.name = positional[1];
  out.peer = positional[2];
  return out;
}

// SplitMix64.
std::uint64_t next_random(std::uint64_t& state) {
  std::uint64_t z = state += 0x9e3779b97f4a7c15;
  z = (z ^ (z >> 30)) * 0xbf58476d1ce4e5b9;
  z = (z ^ (z >> 27)) * 0x94d049bb133111eb;
  return z ^ (z >> 31);
}

std::vector<std::byte> make_message(std::uint64_t seed, std::uint64_t number) {
  std::uint64_t state = seed;
  state = next_random(state) + number;
  const double unit = static_cast<double>(next_random(state) >> 11) * 0x1p-53;
  std::vector<std::byte> out(static_cast<std::size_t>(std::exp2(kSizeBitsMax * unit)));
  for (std::size_t offset = 0; offset < out.size(); offset += 8) {
    const std::uint64_t word = next_random(state);
    std::memcpy(out.data() + offset, &word, std::min<std::size_t>(8, out.size() - offset));
  }
  return out;
}

double seconds_since(Clock::time_point start) {
  return std::chrono::duration<double>(Clock::now() - start).count();
}

void print_progress(const char* label, const std::string& value) {
  std::printf("%s %s\n", label, value.c_str());
  std::fflush(stdout);
}

int fail(const ginnel::Error& error) {
  std::fprintf(stderr, "checker: %s [%s] %s\n", error.text.c_str(),
               std::string(ginnel::code_name(error.code)).c_str(), error.hint.c_str());
  return 1;
}

// --- send ---

class Sender {
 public:
  Sender(ginnel::Node& node, const Arguments& arguments) : node_(node), arguments_(arguments) {}

  int run() {
    while (acked_ < arguments_.count) {
      while (next_ < arguments_.count && in_flight_.size() < arguments_.window) send_one();
      if (const auto error = await_front()) {
        std::fprintf(stderr, "FAILED message %llu was not acknowledged\n",
                     static_cast<unsigned long long>(acked_));
        return fail(*error);
      }
      if (++acked_ % kProgressInterval == 0) print_progress("taken", std::to_string(acked_));
    }
    const double seconds = seconds_since(start_);
    const double megabytes = static_cast<double>(bytes_) / 1e6;
    std::printf("%llu messages delivered: %.1f MB in %.2f s, %.1f MB/s, max latency %.2f s\n",
                static_cast<unsigned long long>(acked_), megabytes, seconds, megabytes / seconds,
                slowest_);
    return 0;
  }

 private:
  struct PendingSend {
    ginnel::Future<ginnel::AckResult> done;
    Clock::time_point sent_at;
  };

  void send_one() {
    if (arguments_.rate != 0) std::this_thread::sleep_for(1'000'000us / arguments_.rate);
    const auto data = make_message(arguments_.seed, next_++);
    bytes_ += data.size();
    in_flight_.push_back(
        {node_.send_acked({arguments_.peer}, kChannel, data, kAckTimeout), Clock::now()});
  }
  std::optional<ginnel::Error> await_front() {
    const auto failed = in_flight_.front().done.get();
    slowest_ = std::max(slowest_, seconds_since(in_flight_.front().sent_at));
    in_flight_.pop_front();
    if (failed.empty()) return std::nullopt;
    return failed.front().error;
  }

  ginnel::Node& node_;
  const Arguments& arguments_;
  std::deque<PendingSend> in_flight_;
  std::uint64_t next_ = 0;
  std::uint64_t acked_ = 0;
  std::uint64_t bytes_ = 0;
  double slowest_ = 0;  // seconds
  Clock::time_point start_ = Clock::now();
};

int send_all(ginnel::Node& node, const Arguments& arguments) {
  std::string kind;  // accessed only on the handler thread
  const auto path = node.diagnostics().on_path([&](const ginnel::PeerInfo& peer) {
    if (peer.name != arguments.peer) return;
    const std::string now(ginnel::path_kind_name(peer.path.kind));
    if (std::exchange(kind, now) != now) print_progress("path", now);
  });
  return Sender(node, arguments).run();
}

// --- check ---

class Checker {
 public:
  explicit Checker(const Arguments& arguments) : arguments_(arguments) {}

  // Runs on the node's thread.
  void handle_message(const ginnel::Message& message) {
    const std::lock_guard lock(mutex_);
    last_ = Clock::now();
    if (message.from_name() != arguments_.peer || !failure_.empty()) return;
    failure_ = verify(message.data());
    if (++received_ % kProgressInterval == 0) print_progress("got", std::to_string(received_));
  }
  // Returns nullopt while undecided, an empty string on success, or the failure.
  std::optional<std::string> verdict() {
    const std::lock_guard lock(mutex_);
    if (!failure_.empty()) return failure_;
    const auto idle = Clock::now() - last_;
    if (received_ == arguments_.count && idle >= kDuplicateWait) return "";
    if (idle < kIdleTimeout) return std::nullopt;
    return "only " + std::to_string(received_) + " messages received before a 60 s timeout";
  }

 private:
  std::string verify(std::span<const std::byte> data) const {
    if (received_ == arguments_.count) return "duplicate message after the last one";
    const auto expected = make_message(arguments_.seed, received_);
    if (std::ranges::equal(expected, data)) return "";
    return "expected message " + std::to_string(received_) + ", got " + identify(data);
  }
  // Identifies an unexpected message, to distinguish loss, duplication and reordering.
  std::string identify(std::span<const std::byte> data) const {
    for (std::uint64_t number = 0; number < arguments_.count; ++number) {
      if (std::ranges::equal(make_message(arguments_.seed, number), data)) {
        return "message " + std::to_string(number);
      }
    }
    return std::to_string(data.size()) + " unrecognized bytes";
  }

  const Arguments& arguments_;
  std::mutex mutex_;  // guards the members below
  std::uint64_t received_ = 0;
  std::string failure_;
  Clock::time_point last_ = Clock::now();
};

int check_all(ginnel::Node& node, const Arguments& arguments) {
  Checker checker(arguments);
  const auto messages = node.on_message(
      kChannel, [&](const ginnel::Message& message) { checker.handle_message(message); });
  for (;;) {
    std::this_thread::sleep_for(50ms);
    const auto verdict = checker.verdict();
    if (!verdict) continue;
    if (!verdict->empty()) {
      std::fprintf(stderr, "FAILED %s\n", verdict->c_str());
      return 1;
    }
    std::printf("%llu messages, each once and in order\n",
                static_cast<unsigned long long>(arguments.count));
    return 0;
  }
}

}  // namespace

int main(int argc, char** argv) {
  const auto arguments = parse_arguments(argc, argv);
  if (!arguments) {
    std::fputs(
        "usage: checker send|check [--dir DIR] [--count N] [--seed S] [--window W] [--rate R] "
        "NAME PEER\n",
        stderr);
    return 2;
  }
  auto node =
      ginnel::Node::join(
          {.token = ginnel::token_from_env(), .name = arguments->name, .dir = arguments->dir})
          .get();
  if (!node) return fail(node.error());
  return arguments->is_sender ? send_all(*node, *arguments) : check_all(*node, *arguments);
}
