#include "sim/gossip/spread.h"

#include "proto/swim/unfold.h"

namespace ginnel::sim {
namespace {

using swim::metadata::Key;

constexpr Nanoseconds kNewcomerGap = 10ms;
constexpr Nanoseconds kChangeTime = 30s;  // three exchanges, to count what they repair, too

double gossip_rounds(Nanoseconds time) {
  return static_cast<double>(time.count()) /
         static_cast<double>(swim::Config::lan().gossip_interval.count());
}

// Counts the digests that are sent with pings, and the bytes that they add.
struct Digests {
  void on_message(swim::MessageType type, ConstBytes body) {
    const std::byte start[] = {swim::metadata::kEnvelope,
                               static_cast<std::byte>(swim::metadata::Kind::kRoot)};
    if (type != swim::MessageType::kUser || body.size() < 2 ||
        !std::ranges::equal(body.first(2), start)) {
      return;
    }
    ++count;
    bytes += 1 + body.size() + swim::kCompoundPartBytes;
  }
  void on_drop(swim::Drop) {}

  std::uint64_t count = 0;
  std::uint64_t bytes = 0;
};

swim::AgentConfig sharing_member() {
  swim::AgentConfig out;
  out.app = swim::App::kGinnel;
  out.swim.frame.compress = false;
  return out;
}

Key spread_key(std::uint32_t i) {
  return {swim::metadata::Space::kCommon, "", "service/" + std::to_string(i)};
}

class Spread {
 public:
  explicit Spread(const SpreadOptions& options)
      : options_(options), net_({.seed = options.seed, .loss = options.loss}) {}

  SpreadResult run() {
    grow();
    rest();
    for (std::uint32_t i = 0; i < options_.changes; ++i) change(i);
    return out_;
  }

 private:
  void grow() {
    const ByteVector value(options_.value_bytes, std::byte{'v'});
    net_.add(sharing_member());
    for (std::uint32_t i = 0; i < options_.keys; ++i) {
      net_.with(0, [&](swim::Agent& agent) { (void)agent.put(net_.now(), spread_key(i), value); });
    }
    for (std::uint32_t i = 1; i < options_.members; ++i) {
      net_.run_for(kNewcomerGap);
      const std::uint32_t member = net_.add(sharing_member());
      net_.join(member, static_cast<std::uint32_t>(net_.rng().below(i)));
    }
    net_.run_for(5s);
    out_.all_have_all = true;
    const std::uint64_t root = net_.agent(0).shared().store().root();
    for (std::uint32_t i = 0; i < options_.members; ++i) {
      if (net_.agent(i).shared().store().root() != root) out_.all_have_all = false;
    }
  }

  void rest() {
    net_.run_for(60s);  // the joins' rumors end
    Digests digests;
    net_.on_datagram([&](ConstBytes datagram) { swim::Unfolder(digests).unfold(datagram); });
    const std::uint64_t answered_before = answered();
    net_.run_for(options_.quiet);
    net_.on_datagram(nullptr);
    const double n = static_cast<double>(std::max<std::uint64_t>(digests.count, 1));
    out_.bytes_per_exchange = static_cast<double>(digests.bytes) / n;
    out_.exchanges_per_second =
        n / options_.members / std::chrono::duration<double>(options_.quiet).count();
    out_.differing = answered() - answered_before;
  }

  std::uint64_t answered() const {
    std::uint64_t out = 0;
    for (std::uint32_t i = 0; i < net_.size(); ++i) out += net_.agent(i).shared().differences();
    return out;
  }

  void change(std::uint32_t i) {
    const auto writer = static_cast<std::uint32_t>(net_.rng().below(options_.members));
    const Key key = spread_key(i % std::max(options_.keys, 1u));
    const Instant start = net_.now();
    std::vector<Nanoseconds> heard;
    net_.on_event([&](std::uint32_t, const swim::AgentEvent& event) {
      const auto* changed = std::get_if<swim::metadata::Changed>(&event);
      if (changed != nullptr && changed->key == key) heard.push_back(net_.now() - start);
    });
    const std::string value = "change " + std::to_string(i);
    net_.with(writer,
              [&](swim::Agent& agent) { (void)agent.put(net_.now(), key, bytes_of(value)); });
    net_.run_for(kChangeTime);
    net_.on_event(nullptr);
    const std::size_t most = (std::size_t{options_.members} * 99 + 99) / 100;
    if (heard.size() >= most) out_.rounds_most.push_back(gossip_rounds(heard[most - 1]));
    if (heard.size() == options_.members) out_.rounds_all.push_back(gossip_rounds(heard.back()));
    const Nanoseconds rumor = swim::Config::lan().gossip_interval * 25;  // it is dead by then
    for (const Nanoseconds at : heard) out_.late += at > rumor ? 1 : 0;
    out_.late += options_.members - static_cast<std::uint32_t>(heard.size());
  }

  SpreadOptions options_;
  AgentNet net_;
  SpreadResult out_;
};

}  // namespace

SpreadResult run_spread(const SpreadOptions& options) { return Spread(options).run(); }

}  // namespace ginnel::sim
